import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryStore } from "../../testing/archive/memory-store.ts";
import { SampleArchive, segmentOf, timelineAt } from "../../testing/archive/sample-archive.ts";
import type { ArchiveState } from "../kv/index.ts";
import { decide, type LeaderPosition, type RestorePosition, type Tail } from "./history.ts";
import { type Marker, type NamedTimeline, timelineName } from "./names.ts";
import { ArchiveError } from "./ports.ts";
import { begunPromotion, type PromotionRequest, promote } from "./read/promotion.ts";
import { Timelines } from "./read/timelines.ts";

const NOW_MS = 1_800_000_000_000;
const CLOCK = NOW_MS * 1000;
const FENCE: Marker = { type: "promoted", timeMs: 1, id: "west", index: 0 };

/** Returns whether and how a leader at log index 20 may continue an archive that ends at 10. */
function decideLeader(tail: Partial<Tail>, change: Partial<ArchiveState & LeaderPosition> = {}) {
  const archive: ArchiveState = {
    ...{ clusterId: "a", timeline: timelineAt("a", 1), inheritedShards: [], restored: null },
    ...{ index: 5, revision: 5, timeMs: 50, keys: [], inheritedKeys: [] },
    ...{ checkedTerm: 0, isReplaced: false, cancellation: "" },
    writers: [
      { id: "1.w", end: 10 },
      { id: "2.x", end: null },
    ],
    ...change,
  };
  const empty = { timelines: [], markers: [], lastSegment: undefined, lastIndex: 0 };
  const position = { archive, appliedIndex: 20, revision: 20, isDemoted: false, nowMs: NOW_MS };
  return decide(
    { ...empty, isFenced: false, isBranchFenced: false, hasUnknownFence: false, ...tail },
    { type: "leader", hasMatched: false, ...position, ...change },
  );
}

function outcomeOf(decision: { readonly type: string; readonly error?: ArchiveError }): string {
  return decision.error?.code ?? decision.type;
}

function claim(id: string): Marker {
  return { type: "claimed", timeMs: 1, id, index: 0 };
}

/** Adds a timeline with a full backup at `index`, and nine entries after it. */
function begin(
  store: MemoryStore,
  [id, index]: readonly [string, number],
  change: Partial<NamedTimeline> = {},
): SampleArchive {
  const name = timelineName.write(timelineAt(id, index, change));
  return new SampleArchive(id, store)
    .add(`timelines/${name}`)
    .fulls(index)
    .log(index + 1, index + 9);
}

async function decideRestore(store: MemoryStore, change: Partial<RestorePosition> = {}) {
  const position = { timeline: null, target: { type: "latest" }, resuming: null } as const;
  const history = await new Timelines(store).readAll();
  return decide(history, { type: "restore", ...position, nowMs: NOW_MS, ...change });
}

function promoteAs(archive: SampleArchive, standby: string, more: Partial<PromotionRequest> = {}) {
  return promote({
    acceptsLoss: false,
    readEnd: async (store) => store,
    ...{ archive, standby, timeline: null, isForced: false, nowMs: () => NOW_MS },
    wait: (awaited) => Promise.reject(new Error(`waiting for ${awaited}`)),
    check: () => Promise.resolve(),
    ...more,
  });
}

test("a leader continues an archive that is a prefix of its log", () => {
  for (const tail of [
    {},
    { lastSegment: segmentOf(1, 10), markers: [claim("1.w"), claim("2.x")] },
    { lastSegment: { ...segmentOf(11, 20), writer: "2.x" }, lastIndex: 20 },
    // An upload claim by a leader too old for the cluster to remember must not count as a conflict.
    { lastSegment: segmentOf(1, 10), markers: [claim("0.v")] },
  ])
    assert.deepEqual(decideLeader(tail), { type: "continue", revisionMin: 0 });
});

test("a cluster that starts without the archived log stops, and one that a copy joins later branches", () => {
  for (const tail of [
    { lastSegment: { ...segmentOf(11, 12), writer: "2.y" } },
    { markers: [claim("2.y")] },
    { lastIndex: 21 },
  ]) {
    assert.equal(decideLeader(tail).type, "stop");
    const running = decideLeader(tail, { hasMatched: true });
    assert.partialDeepStrictEqual(running, { type: "branch", firstRevision: CLOCK });
  }
});

test("a cluster that lacks archived entries of its own former leader stops, even if a member kept running", () => {
  for (const hasMatched of [false, true])
    assert.equal(decideLeader({ lastSegment: segmentOf(1, 11) }, { hasMatched }).type, "stop");
});

test("an outdated copy of a demoted or replaced primary becomes read-only, and starts no new history in the archive", () => {
  const lastSegment = { ...segmentOf(1, 11), demotedAt: 11 };
  assert.deepEqual(decideLeader({ lastSegment }), { type: "demote", isReplaced: false });
  assert.equal(outcomeOf(decideLeader({ lastSegment }, { isDemoted: true })), "TIMELINE_DEMOTED");
  const fenced = { lastSegment, isFenced: true };
  assert.deepEqual(decideLeader(fenced), { type: "demote", isReplaced: true });
  assert.equal(outcomeOf(decideLeader(fenced, { isReplaced: true })), "TIMELINE_REPLACED");
});

test("an unverifiable record of a standby's takeover makes a cluster read-only only if it's outdated or restored", () => {
  const fenced = { hasUnknownFence: true };
  const begun = (origin: NamedTimeline["origin"]) => ({
    writers: [],
    timeline: timelineAt("b", 20, { parent: "a", origin }),
  });
  for (const [tail, state] of [
    [{ ...fenced, lastSegment: segmentOf(1, 11) }, {}],
    [fenced, begun("snapshot")],
    [fenced, begun("recovery")],
  ] as const) {
    assert.deepEqual(decideLeader(tail, state), { type: "demote", isReplaced: false });
    assert.equal(outcomeOf(decideLeader(tail, { ...state, isDemoted: true })), "TIMELINE_DEMOTED");
  }
  assert.equal(decideLeader(fenced).type, "continue");
  assert.equal(decideLeader(fenced, begun("branch")).type, "continue");
});

test("a cluster whose disk is rolled back a second time becomes read-only if a standby took over since the first", async () => {
  const outdated = { lastSegment: segmentOf(1, 11), isBranchFenced: true };
  assert.deepEqual(decideLeader(outdated), { type: "demote", isReplaced: true });
  assert.equal(decideLeader({ isBranchFenced: true }).type, "continue");
  const { store } = begin(new MemoryStore(), ["a", 1]);
  const first = begin(store, ["b", 20], { parent: "a", origin: "branch" });
  begin(store, ["c", 40], { parent: "a", origin: "branch" });
  assert.partialDeepStrictEqual(await decideRestore(store), { type: "branch", store: { id: "c" } });
  first.mark(FENCE);
  assert.equal((await decideRestore(store)).type, "demote");
});

test("a restored cluster raises its revision above those of the other histories in its archive", () => {
  const timelines = [timelineAt("b", 1, { firstRevision: CLOCK + 5 })];
  const restored = { writers: [], timeline: timelineAt("c", 20, { parent: "a" }) };
  const revisionMin = CLOCK + 5 + 2 ** 32;
  assert.deepEqual(decideLeader({ timelines }, restored), { type: "continue", revisionMin });
});

test("a restored cluster starts at a revision above all those in the archive, ignoring an impossibly high one", async () => {
  const store = new MemoryStore();
  const first = begin(store, ["a", 1]);
  const early = { target: { type: "revision", revision: 3 } } as const;
  assert.partialDeepStrictEqual(await decideRestore(store, early), { firstRevision: CLOCK });
  begin(store, ["b", 20], { parent: "a" }).log(30, 30, { revision: CLOCK + 7 });
  first.log(11, 11, { revision: Number.MAX_SAFE_INTEGER - 1 });
  const decision = await decideRestore(store, { ...early, timeline: "a" });
  assert.partialDeepStrictEqual(decision, { firstRevision: CLOCK + 7 + 2 ** 32 });
});

test("a restored cluster's first revision is derived from the clock, even if a backup's revision is almost as high", async () => {
  const store = new MemoryStore();
  begin(store, ["a", 1]);
  begin(store, ["b", 20], { parent: "a" }).log(30, 30, { revision: CLOCK - 1000 });
  const decision = await decideRestore(store, { timeline: "a" });
  assert.partialDeepStrictEqual(decision, { firstRevision: CLOCK });
});

test("backups of a store that was demoted or replaced are restored only on explicit request, and as read-only", async () => {
  const resuming = { name: "", namespace: "" };
  const archive = begin(new MemoryStore(), ["a", 1]);
  const outcomes = async () =>
    [await decideRestore(archive.store, { resuming }), await decideRestore(archive.store)].map(
      outcomeOf,
    );
  assert.deepEqual(await outcomes(), ["branch", "branch"]);
  archive.log(11, 11, { demotedAt: 11 });
  assert.deepEqual(await outcomes(), ["TIMELINE_DEMOTED", "demote"]);
  archive.log(12, 12).mark(FENCE);
  assert.deepEqual(await outcomes(), ["TIMELINE_REPLACED", "demote"]);
  begin(archive.store, ["b", 20], { parent: "a", origin: "recovery" });
  assert.deepEqual(await outcomes(), ["TIMELINE_REPLACED", "demote"]);
  archive.mark({ ...FENCE, type: "withdrawn" });
  assert.deepEqual(await outcomes(), ["branch", "branch"]);
});

test("after a standby was promoted, the former primary doesn't automatically restore from the new primary's backups", async () => {
  const resume = async (names: readonly string[], name: string, nowMs = NOW_MS) => {
    const [store, [east = "", west = ""]] = [new MemoryStore(), names];
    begin(store, ["a", 1], { name: east }).mark(FENCE);
    begin(store, ["b", 20], { name: west, parent: "a", origin: "promotion" });
    return outcomeOf(await decideRestore(store, { resuming: { name, namespace: "" }, nowMs }));
  };
  assert.equal(await resume(["east", "west"], "east"), "TIMELINE_REPLACED");
  assert.equal(await resume(["east", "west"], "west", 300), "branch");
  assert.equal(await resume(["store", "store"], "store", 300), "TIMELINE_IN_USE");
  assert.equal(await resume(["store", "store"], "store"), "branch");
});

test("a standby's planned promotion keeps waiting if the primary resumes writing before the standby takes over", async () => {
  const archive = begin(new MemoryStore(), ["a", 1]);
  await assert.rejects(promoteAs(archive, "west"), /waiting for `kv demote`/);
  archive.log(11, 11, { demotedAt: 11 });
  const check = async () => archive.log(12, 12);
  await assert.rejects(promoteAs(archive, "west", { check }), /waiting for `kv demote`/);
  archive.log(13, 13, { demotedAt: 13 });
  assert.partialDeepStrictEqual(await promoteAs(archive, "west"), { isLossless: true });
});

test("a standby that can't tell the old primary to stop fails its promotion or, if forced, reports possible loss", async () => {
  const archive = begin(new MemoryStore(), ["a", 1]).log(11, 11, { demotedAt: 11 });
  archive.store.put = () => Promise.reject(new ArchiveError("AccessDenied", "no"));
  await assert.rejects(promoteAs(archive, "west"), { code: "FENCE_FAILED" });
  assert.partialDeepStrictEqual(await promoteAs(archive, "west", { isForced: true }), {
    isLossless: false,
    fenceError: "AccessDenied: no",
  });
});

test("two standbys that are promoted at once both fail, and either can retry", async () => {
  const archive = begin(new MemoryStore(), ["a", 1]).log(11, 11, { demotedAt: 11 });
  const replaced = { code: "TIMELINE_REPLACED" };
  await Promise.all(
    ["west", "north"].map((id) => assert.rejects(promoteAs(archive, id), replaced)),
  );
  for (const nowMs of [NOW_MS + 1, NOW_MS + 2])
    assert.ok((await promoteAs(archive, "north", { nowMs: () => nowMs })).isLossless);
  await assert.rejects(promoteAs(archive, "west", { isForced: true }), replaced);
});

test("a standby's planned promotion fails if the demoted primary has since started a new history in the archive", async () => {
  const archive = begin(new MemoryStore(), ["a", 1]).log(11, 11, { demotedAt: 11 });
  begin(archive.store, ["b", 20], { parent: "a", origin: "recovery" });
  await assert.rejects(promoteAs(archive, "west", { timeline: "a" }), /continued as timeline b/);
});

test("a quorum recovery uses the archive if the archived log is ahead of the surviving member's log", async () => {
  const archive = begin(new MemoryStore(), ["a", 1]).log(11, 12, { term: 2 });
  const recover = async (lastTerm: number, lastIndex: number, revision = 12) => {
    const survivor = { clusterId: "a", timeline: "a", lastTerm, lastIndex, revision };
    const history = await new Timelines(archive.store).readAll();
    const { type, catalog } = decide(history, { type: "recovery", ...survivor, nowMs: NOW_MS });
    return `${type} ${catalog?.directory}`;
  };
  assert.equal(await recover(2, 11), "branch a");
  assert.equal(await recover(1, 99), "branch a");
  assert.equal(await recover(2, 12), "continue a");
  assert.equal(await recover(3, 11), "continue a");
  assert.equal(await recover(3, 11, 9), "branch a", "it was elected after a rollback");
  begin(archive.store, ["b", 20], { parent: "a", origin: "branch" }).log(30, 30, { term: 3 });
  assert.equal(await recover(2, 12), "branch b");
});

test("after a copy of a cluster takes over its archive, the original's late upload of a log segment is ignored", async () => {
  const archive = new SampleArchive().fulls(1).log(2, 10).log(11, 30);
  archive.mark({ type: "confirmed", timeMs: 1, id: "2.x", index: 10 });
  const { ranges } = await archive.log(11, 12, { writer: "2.x" }).catalog();
  assert.partialDeepStrictEqual(ranges, [{ first: 2, last: 12 }]);
});

test("archived log entries aren't reported as restorable while a cloned cluster's pending takeover could discard them", async () => {
  const archive = begin(new MemoryStore(), ["a", 1]).log(11, 30);
  const timelines = new Timelines(archive.store);
  const store = await timelines.select(null, { type: "latest" });
  const endOf = async () => (await timelines.settledPeriods(store)).at(-1)?.to.revision;
  assert.equal(await endOf(), 30);
  archive.mark({ ...claim("2.x"), index: 10 });
  assert.equal(await endOf(), 10);
});

test("if the old primary kept writing during a failover, its data is restored only on request, and as read-only", async () => {
  const { store } = begin(new MemoryStore(), ["a", 1]).mark(FENCE);
  begin(store, ["b", 20], { parent: "a", origin: "promotion" });
  begin(store, ["c", 21], { parent: "a", origin: "resume" });
  assert.equal((await decideRestore(store, { timeline: "c" })).type, "demote");
  assert.partialDeepStrictEqual(await decideRestore(store), { type: "branch", store: { id: "b" } });
});

test("a forced promotion that would drop archived writes fences the primary only if that loss is accepted", async () => {
  const archive = begin(new MemoryStore(), ["a", 1]).log(20, 25);
  const begun = async () => begunPromotion(await new Timelines(archive.store).readAll(), "s");
  await assert.rejects(promoteAs(archive, "s", { isForced: true }), { code: "ARCHIVE_GAP" });
  assert.equal(await begun(), null);
  const { target } = await promoteAs(archive, "s", { isForced: true, acceptsLoss: true });
  assert.deepEqual(target, { type: "revision", revision: 10 });
  assert.deepEqual(await begun(), { standby: "s", isForced: true });
});
