import assert from "node:assert/strict";
import { test } from "node:test";
import { at, node, summaryAt, term } from "../../testing/replica/replica.ts";
import { type Command, toRevision } from "../kv/index.ts";
import type { RaftStatus } from "../raft/index.ts";
import { Housekeeping, type HousekeepingOptions } from "./housekeeping.ts";
import type { StateSummary, StorageStats } from "./ports.ts";

const limits = {
  logEntriesKept: 0,
  logEntriesKeptMax: 100,
  logTrimEntries: 10,
  hashCheckMs: 100,
  diskStallMs: 50,
  historyKeptRevisions: 5,
  historyKeptMs: 0,
  historyCheckMs: 100,
  historyGraceMs: 1000,
};

const configuration = { members: [{ id: node(1), name: "n1", role: "voter" }] };

function createBench(historyKeptMs = 0) {
  const world = {
    nowMs: 0,
    role: "leader",
    stalledMs: 0,
    handOvers: 0,
    hasSpace: true,
    isInstalling: false,
    sizes: { logBytes: 0, stateBytes: 0 },
    progress: [] as object[],
    retained: [] as number[],
    excess: { logIndex: 0, catchUpIndex: 0, historyRevision: 0, removedRevision: 0 },
    state: summaryAt(0) as StateSummary,
    proposed: [] as Command[],
    trims: [] as number[],
    endTrim: () => {},
    endProposal: (_ok: boolean) => {},
  };
  const ports: HousekeepingOptions = {
    storage: {
      compactLog: (index, done) => {
        world.trims.push(index);
        world.endTrim = () => done({ index, term: term(1) });
      },
      stats: () => world.sizes as StorageStats,
      excess: () => world.excess,
      retainHistory: (revision) => void world.retained.push(revision),
      hashAt: (_index, done) => done({ hash: 9, isCopy: false }),
    },
    self: node(1),
    hasSpace: () => world.hasSpace,
    send: () => {},
    differ: () => {},
    monotonicMs: () => world.nowMs,
    status: () =>
      ({
        role: world.role,
        progress: world.progress,
        firstIndex: at(1),
        configuration,
      }) as never as RaftStatus,
    state: () => world.state,
    stalledMs: () => world.stalledMs,
    snapshotInFlight: () => null,
    isInstalling: () => world.isInstalling,
    compacted: () => {},
    propose: (command) => {
      world.proposed.push(command);
      return new Promise((resolve, reject) => {
        world.endProposal = (ok) => (ok ? resolve(null) : reject(new Error("no leader")));
      });
    },
    betterConnected: () => [],
    placementOf: () => undefined,
    onPreferredZone: () => {},
    onZoneMissing: () => {},
    handOver: () => {
      world.handOvers += 1;
      return Promise.resolve();
    },
  };
  return { world, housekeeping: new Housekeeping({ ...limits, historyKeptMs }, ports) };
}

function checkpointAt(index: number): StateSummary {
  return {
    ...summaryAt(0),
    checkpoint: { index: at(index), hash: 9 },
  };
}

test("the log is trimmed on every node, one trim at a time", () => {
  const { world, housekeeping } = createBench();
  world.role = "follower";
  world.state = summaryAt(30);
  housekeeping.tick();
  housekeeping.tick();
  assert.deepEqual(world.trims, [30]);
  world.endTrim();
  housekeeping.tick();
  assert.deepEqual(world.trims, [30, 30]);
});

test("the leader proposes one state hash check for each hash checkpoint, and never runs two checks at once", async () => {
  const { world, housekeeping } = createBench();
  world.state = checkpointAt(64);
  housekeeping.tick();
  assert.deepEqual(world.proposed, [], "not before the interval");
  world.nowMs = 100;
  housekeeping.tick();
  assert.deepEqual(world.proposed, [{ type: "verifyHash", index: 64, hash: 9 }]);
  world.state = checkpointAt(128);
  world.nowMs = 200;
  housekeeping.tick();
  assert.equal(world.proposed.length, 1, "the check before is still under way");
  world.endProposal(false);
  await new Promise(setImmediate);
  housekeeping.tick();
  assert.equal(world.proposed.length, 2);
  assert.equal(housekeeping.failures, 1);
});

test("a leader compacts the history beyond the number of revisions to keep", () => {
  const { world, housekeeping } = createBench();
  world.nowMs = 100;
  world.state = { ...summaryAt(3), revision: 5 as never };
  housekeeping.tick();
  assert.deepEqual(world.proposed, []);
  world.state = { ...summaryAt(3), revision: 8 as never };
  housekeeping.tick();
  assert.deepEqual(world.proposed, [{ type: "compact", revision: 3 }]);
});

test("a leader compacts a history that has too many bytes, even within the revisions to keep", async () => {
  const { world, housekeeping } = createBench();
  world.state = { ...summaryAt(4), revision: 4 as never };
  world.excess = { logIndex: 0, catchUpIndex: 0, historyRevision: 3, removedRevision: 0 };
  world.nowMs = 999;
  housekeeping.tick();
  assert.deepEqual(world.proposed, []);
  world.nowMs = 1000;
  housekeeping.tick();
  assert.deepEqual(world.proposed, [{ type: "compact", revision: 3 }]);
  world.endProposal(true);
  await Promise.resolve();
  world.state = { ...world.state, compactRevision: 3 as never };
  world.nowMs = 3000;
  housekeeping.tick();
  assert.equal(world.proposed.length, 1, "the storage has yet to report its new size");
});

test("a leader with a stalled disk transfers its leadership, but a follower does nothing", () => {
  const { world, housekeeping } = createBench();
  world.nowMs = 50;
  world.stalledMs = 49;
  housekeeping.tick();
  assert.equal(world.handOvers, 0);
  world.stalledMs = 50;
  housekeeping.tick();
  assert.equal(world.handOvers, 1);
  const other = createBench();
  other.world.role = "follower";
  Object.assign(other.world, { nowMs: 1000, stalledMs: 1000, state: checkpointAt(64) });
  other.housekeeping.tick();
  assert.equal(other.world.handOvers, 0);
  assert.deepEqual(other.world.proposed, []);
});

test("compacted history stays for its grace period, unless space is short", () => {
  const { world, housekeeping } = createBench();
  world.role = "follower";
  const retainedAt = (nowMs: number, compacted: number): number | undefined => {
    world.nowMs = nowMs;
    world.state = { ...summaryAt(0), compactRevision: toRevision(compacted) };
    housekeeping.tick();
    return world.retained.at(-1);
  };
  assert.equal(retainedAt(0, 3), 3, "no reader needs history from before the start");
  assert.deepEqual([retainedAt(100, 10), retainedAt(1099, 20), retainedAt(1100, 20)], [3, 3, 10]);
  assert.deepEqual([retainedAt(1150, 20), retainedAt(2150, 20)], [10, 20]);
  world.excess = { ...world.excess, historyRevision: 25 };
  assert.equal(retainedAt(2200, 30), 25);
  world.hasSpace = false;
  assert.equal(retainedAt(2250, 30), 30);
});

test("a running read delays the removal of compacted history, but by at most 24 times the usual grace period", () => {
  const { world, housekeeping } = createBench();
  world.role = "follower";
  housekeeping.tick();
  world.state = { ...summaryAt(0), compactRevision: toRevision(10) };
  for (world.nowMs = 0; world.nowMs <= 24_000; world.nowMs += 500) {
    housekeeping.tick();
    assert.equal(world.retained.at(-1), world.nowMs < 24_000 ? 0 : 10);
    housekeeping.touchHistory(9);
  }
});

test("the log isn't trimmed while a snapshot replaces it", () => {
  const { world, housekeeping } = createBench();
  world.state = summaryAt(30);
  world.isInstalling = true;
  housekeeping.tick();
  assert.deepEqual(world.trims, []);
});

test("the log isn't trimmed past a member that is down until it's so large that sending a snapshot is cheaper", () => {
  const { world, housekeeping } = createBench();
  world.state = summaryAt(5000);
  world.progress = [{ id: node(2), matchIndex: 40, recentActive: false }];
  for (const logBytes of [2e9, 3e9]) {
    world.sizes = { logBytes, stateBytes: 1e10 };
    housekeeping.tick();
    world.endTrim();
  }
  assert.deepEqual(world.trims, [40, 5000]);
});

/** Writes a revision per millisecond, and returns the age of each compaction's revision. */
async function writeUntil(
  { world, housekeeping }: ReturnType<typeof createBench>,
  endMs: number,
): Promise<readonly number[]> {
  const ages: number[] = [];
  for (; world.nowMs < endMs; world.nowMs += 50) {
    world.state = { ...world.state, revision: toRevision(1000 + world.nowMs) };
    housekeeping.tick();
    const command = world.proposed.pop();
    if (command?.type !== "compact") continue;
    ages.push(world.state.revision - command.revision);
    world.state = { ...world.state, compactRevision: command.revision };
    world.endProposal(true);
    await new Promise(setImmediate);
  }
  return ages;
}

test("a leader keeps the history of the retention period, even right after its start", async () => {
  const bench = createBench(6400);
  assert.deepEqual(await writeUntil(bench, 6400), []);
  assert.deepEqual(new Set(await writeUntil(bench, 20_000)), new Set([6400]));
});

test("a new leader knows the age of the revisions that it applied as a follower", async () => {
  const bench = createBench(6400);
  bench.world.role = "follower";
  assert.deepEqual(await writeUntil(bench, 10_000), []);
  bench.world.role = "leader";
  assert.deepEqual(await writeUntil(bench, 10_050), [6400]);
});

test("the retention period doesn't apply if the history is too large or the disk is full", async () => {
  const bench = createBench(6400);
  bench.world.excess.historyRevision = 1500;
  assert.deepEqual(await writeUntil(bench, 1050), [500]);
  bench.world.hasSpace = false;
  assert.deepEqual(await writeUntil(bench, 1100), [limits.historyKeptRevisions]);
});
