import assert from "node:assert/strict";
import { test } from "node:test";
import type { RestoreTarget } from "@kvcluster/protocol";
import { begin, SampleArchive, timelineAt } from "../../../testing/archive/sample-archive.ts";
import { UNKNOWN_REVISION } from "../names.ts";
import { isDemoted, pinTarget } from "../store-catalog.ts";
import { Timelines } from "./timelines.ts";

const LATEST = { type: "latest" } as const;

function select({ store }: SampleArchive, target: RestoreTarget = LATEST) {
  return new Timelines(store).select(null, target);
}

test("in an archive with successive cluster histories, a restore selects the history that contains its target", async () => {
  const archive = begin("b", 20, { ...begin("a", 1), parent: "a" });
  assert.equal((await select(archive)).id, "b");
  assert.equal((await select(archive, { type: "time", timeMs: 50 })).id, "a");
  await assert.rejects(select(archive, { type: "time", timeMs: 150 }), { code: "ARCHIVE_GAP" });
  await assert.rejects(select(new SampleArchive()), { code: "ARCHIVE_EMPTY" });
});

test("a restore fails as ambiguous if a second cluster wrote to the archive without being promoted over the first", async () => {
  await assert.rejects(select(begin("b", 20, begin("a", 1))), { code: "TIMELINE_AMBIGUOUS" });
  const real = begin("a", 1);
  await assert.rejects(select(begin("b", 5, { ...real, parent: "a" })), {
    code: "TIMELINE_AMBIGUOUS",
  });
  assert.equal(
    (await select(real.mark({ type: "promoted", timeMs: 50, id: "s", index: 0 }))).id,
    "b",
  );
});

test("a cluster whose backup history has two start records in the archive is still treated as one history", async () => {
  assert.equal((await select(begin("a", 2, begin("a", 1)))).id, "a");
});

test("the latest restorable point is one that all shards have, and never one before a gap", async () => {
  const home = begin("a", 1).sample(1, ["s"]);
  const shard = new SampleArchive("s", home.store).fulls(1).log(2, 4);
  const end = { idleSince: {}, lacking: [], dropped: [] };
  const latest = async () => pinTarget({ ...(await select(home)), end }, LATEST);
  assert.deepEqual(await latest(), { type: "revision", revision: 4 });
  shard.log(12, 15);
  await assert.rejects(latest(), { code: "ARCHIVE_GAP" });
  shard.fulls(13);
  await assert.rejects(latest(), { code: "ARCHIVE_GAP" });
  // Record the shard's removal at index 20, which the archived log (up to 14) hasn't reached.
  home.log(11, 14).sample(20, []);
  assert.deepEqual(await latest(), { type: "revision", revision: 14 });
});

test("the archive shows a store as read-only only once all shards have uploaded their log up to its last demotion", async () => {
  const home = begin("a", 1).sample(1, ["s"]).log(11, 12, { demotedAt: 12 });
  const shard = new SampleArchive("s", home.store).fulls(1).log(2, 4, { demotedAt: 4 });
  assert.equal(isDemoted(await select(home)), false);
  shard.log(5, 12, { demotedAt: 4 });
  assert.equal(isDemoted(await select(home)), true);
});

test("listing the archive again finds a new log segment that a wrong clock has filed under an earlier hour", async () => {
  const archive = begin("a", 1).log(11, 11, { timeMs: 1e7 }).log(12, 12, { timeMs: 2e7 });
  const timelines = new Timelines(archive.store);
  const store = await timelines.select(null, LATEST);
  archive.log(13, 13);
  assert.equal((await timelines.read(store)).periods[0]?.to.revision, 13);
});

test("a sharded store's restorable times end where shard 0 passes the revision of a lagging shard", async () => {
  const home = begin("a", 1).sample(1, ["b"]);
  for (let index = 11; index <= 99; index += 1)
    home.log(index, index, index === 21 ? { revision: UNKNOWN_REVISION } : {});
  const shard = new SampleArchive("b", home.store).fulls(1);
  const end = async () => (await new Timelines(home.store).read(timelineAt("a", 1))).periods[0]?.to;
  shard.log(2, 2, { revision: 20, timeMs: 5000 });
  assert.deepEqual(await end(), { revision: 20, timeMs: 200 });
  shard.log(3, 3, { revision: 99, timeMs: 5000 });
  assert.deepEqual(await end(), { revision: 99, timeMs: 990 });
});

test("a restore names a shard that has never archived anything", async () => {
  const store = await select(begin("a", 1).sample(5, ["s"]));
  assert.throws(() => pinTarget(store, LATEST), /shard 0 reaches revision 10, shard 1 is empty/);
});
