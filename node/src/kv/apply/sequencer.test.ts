/** Tests how shard 0 hands out revisions and decides changes, and how other shards follow it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_SIZE, outcomeOf, partOf, ShardedStore } from "../../../testing/mvcc/sharded-store.ts";
import { bytes, commandEntry, ORIGIN, put } from "../../../testing/mvcc/state.ts";
import { TAG_EVENT, tagRange } from "../engine-layout.ts";
import { owns } from "../shard/fence.ts";
import { prefixInterval } from "../shard/intervals.ts";
import { participantOf } from "../shard/ledger.ts";
import type { Command } from "../types.ts";

const leased = (key: string, lease: bigint): Command => ({ ...put(key, "v"), lease }) as Command;

test("writes that alternate between shards get consecutive revisions", () => {
  const store = new ShardedStore("m", "t");
  const first = store.home.revision + 1;
  const revisions = [2, 0, 1, 2, 2, 1, 0].map(
    (shard) => store.write(shard, put("amt".charAt(shard), "v")).revision - first,
  );
  assert.deepEqual(revisions, [0, 1, 2, 3, 4, 5, 6]);
});

test("a reservation takes as many revisions as it asks for, above all that its shard has used", () => {
  const store = new ShardedStore("m");
  const { revision } = store.home;
  assert.equal(store.reserve(1, { count: 0 }).revision, revision);
  assert.equal(store.reserve(1, { count: 5 }).revision, revision + 5);
  assert.equal(store.reserve(1, { count: 2, applied: 1000 }).revision, 1002);
  store.home.restart();
  assert.equal(store.home.revision, 1002);
});

test("a replaced leader gets no revision, unless it has proved the recorded term obsolete", () => {
  const store = new ShardedStore("m");
  const { revision } = store.reserve(1, { term: 5 });
  assert.equal(outcomeOf(store.reserve(1, { term: 4 })), "CONFLICT");
  assert.equal(outcomeOf(store.reserve(1, { term: 2, replacesTerm: 4 })), "CONFLICT");
  assert.equal(store.home.revision, revision);
  assert.equal(store.reserve(1, { term: 2, replacesTerm: 5 }).revision, revision + 1);
});

test("a shard's watermark never drops", () => {
  const store = new ShardedStore("m");
  store.reserve(1, { watermark: 9 });
  store.reserve(1, { watermark: 3, term: 2 });
  assert.equal(participantOf(store.home.machine.summary.settings, 1).watermark, 9);
});

test("a write changes nothing without a stamp, or with one that is old, of another term or ahead of a decision", () => {
  const shard = new ShardedStore("m").shard(1);
  const { revision } = shard;
  const results = [
    shard.append(put("m", "v")),
    shard.stamp(put("m", "v"), { revision }),
    shard.stamp(put("m", "v"), { revision: revision + 9, term: 2 }),
    shard.stamp(put("m", "v"), { revision: revision + 9, after: revision + 1 }),
  ];
  assert.deepEqual(results.map(outcomeOf), Array(4).fill("WRONG_SHARD"));
  assert.deepEqual([shard.revision, shard.machine.summary.keys], [revision, 0]);
});

test("a stamped write that changes nothing reports a revision that covers all earlier writes", () => {
  const store = new ShardedStore("m");
  const { revision } = store.write(0, put("a", "v"));
  const result = store.write(1, { type: "delete", key: bytes("m"), condition: { type: "exists" } });
  assert.deepEqual([outcomeOf(result), result.revision], ["CONDITION_FAILED", revision]);
});

test("a batch of stamped writes that change nothing stores one empty event block, with the last revision", () => {
  const store = new ShardedStore("m");
  const { machine, engine, term, revision } = store.shard(1);
  const countBlocks = (): number => {
    const rows = engine.iterate(tagRange(TAG_EVENT));
    const { length } = rows.next(1000);
    rows.close();
    return length;
  };
  const before = countBlocks();
  const entries = [1, 2, 3].map((at) => {
    const stamp = { term, revision: revision + 10 * at, after: 0 };
    const command = { type: "delete", key: bytes("m"), condition: { type: "none" } } as const;
    const stamped = { type: "stamped", stamp, command } as const;
    return { ...commandEntry(machine.summary.appliedIndex + at, stamped), term };
  });
  const { proposalResults } = machine.apply(entries, ORIGIN);
  assert.deepEqual(
    proposalResults.map(({ result }) => result.revision - revision),
    [9, 19, 29],
  );
  assert.equal(countBlocks(), before + 1);
  store.shard(1).restart();
  assert.equal(store.shard(1).revision, revision + 29);
});

test("a commit writes on all shards at one revision, however late a shard learns of it", () => {
  const store = new ShardedStore("m", "t");
  store.prepare(1, 7, partOf(["m"]));
  store.prepare(2, 7, partOf(["t"]));
  const { revision } = store.commit(7, { part: partOf(["a"]) });
  store.write(0, put("b", "v"));
  store.write(1, put("n", "v"));
  assert.equal(store.modRevision(2, "t"), 0);
  store.deliver(2);
  const revisions = ["a", "m", "t"].map((key, shard) => store.modRevision(shard, key));
  assert.deepEqual(revisions, [revision, revision, revision]);
});

test("a commit fails without effect if a shard may have released its part, or shard 0's guard fails", () => {
  const store = new ShardedStore("m");
  const snapshot = store.home.revision;
  store.prepare(1, 7, partOf(["m"]));
  const range = { start: bytes("a"), end: null };
  const comparison = { range, target: "version", operator: ">", operand: 0 } as const;
  const part = partOf(["b"], { guards: [{ comparison, holds: true }] });
  assert.equal(outcomeOf(store.commit(7, { part })), "CONFLICT");
  store.reserve(1, { count: 0, watermark: snapshot + 1 });
  assert.equal(outcomeOf(store.commit(7, { snapshot, part: partOf(["b"]) })), "CONFLICT");
  assert.deepEqual([store.home.revision, store.deliver(1)], [snapshot, []]);
  assert.equal(outcomeOf(store.commit(7, { snapshot: snapshot + 1 })), "batch");
});

test("a commit fails if a lease of a guarded key has ended, even if its ID was granted again", () => {
  const store = new ShardedStore("m");
  store.grant(1n, 1);
  store.write(1, leased("m", 1n));
  const range = { start: bytes("m"), end: null };
  const comparison = { range, target: "version", operator: "=", operand: 1 } as const;
  store.prepare(1, 7, partOf([], { guards: [{ comparison, holds: true }] }));
  store.home.apply({ type: "revokeLease", lease: 1n });
  assert.equal(outcomeOf(store.commit(7)), "CONFLICT");
  store.grant(1n);
  assert.equal(outcomeOf(store.commit(7)), "CONFLICT");
});

test("a commit doesn't count the keys that a lease's end has deleted since they were locked", () => {
  const store = new ShardedStore("m");
  store.grant(1n, 1);
  for (const command of [leased("m", 1n), put("n", "v")]) store.write(1, command);
  const write = { type: "delete", range: { start: bytes("m"), end: bytes("z") } } as const;
  store.prepare(1, 7, partOf([], { writes: [{ sub: 0, write }] }));
  const count = store.shard(1).reader.preparedPart(7)?.changes ?? 0;
  const { revision } = store.home.apply({ type: "revokeLease", lease: 1n });
  const result = store.commit(7, { result: { type: "deleted", revision, count } });
  assert.deepEqual([count, result], [2, { type: "deleted", revision: revision + 1, count: 1 }]);
  assert.deepEqual(store.deliver(1).map(outcomeOf), ["deleted", "settings"]);
  assert.equal(store.shard(1).machine.summary.keys, 0);
});

test("a lease's end deletes its keys at one revision, and involves only the shards that host it", () => {
  const store = new ShardedStore("m", "t");
  store.grant(1n, 1);
  store.write(0, leased("a", 1n));
  store.write(1, leased("m", 1n));
  assert.equal(outcomeOf(store.write(2, leased("t", 1n))), "LEASE_NOT_FOUND");
  const ended = store.home.apply({ type: "revokeLease", lease: 1n });
  assert.deepEqual([store.deliver(1), store.deliver(2)], [[ended], []]);
  assert.equal(outcomeOf(store.write(1, leased("m", 1n))), "LEASE_NOT_FOUND");
  for (const { machine } of store.shards)
    assert.partialDeepStrictEqual(machine.summary, { keys: 0, leases: 0 });
});

test("shard 0 records the common prefix of a lease's keys on each shard, and skips missing leases", () => {
  const store = new ShardedStore("m");
  store.grant(1n);
  const attach = (lease: bigint, prefix: string) =>
    store.home.step({ type: "attach", shard: 1, leases: [{ lease, prefix }] }).revision;
  attach(1n, "m/a");
  const revision = attach(1n, "m/b");
  assert.equal(attach(2n, "m"), revision);
  assert.deepEqual(store.home.reader.lease(1n)?.hosts, [{ shard: 1, prefix: "m/", revision }]);
});

test("each decision names the previous one of its shard, and stays until it's confirmed", () => {
  const store = new ShardedStore("m", "t");
  const start = store.shard(1).revision;
  const [one = 0, , two = 0] = [1, 2, 1].map(
    (shard) => store.commit(7, { shards: [shard] }).revision,
  );
  const queued = (after: number) =>
    store.home.reader.decisions(1, after, 9).map((each) => [each.after, each.revision]);
  assert.deepEqual(queued(start), [
    [start, one],
    [one, two],
  ]);
  const progress = { clusterId: "1".repeat(32), applied: one };
  store.home.step({ type: "confirm", shard: 1, revisions: [start, one], progress });
  assert.deepEqual(queued(0), [[one, two]]);
});

test("a handover changes a range's owner on both shards at one revision, and only once", () => {
  const store = new ShardedStore("m", "t");
  const move = store.beginMove(prefixInterval("n"), 1, 2);
  store.write(1, { type: "shard", step: { type: "freeze", move } });
  const { revision } = store.handOver(move);
  assert.equal(outcomeOf(store.handOver(move)), "CONFLICT");
  assert.equal(outcomeOf(store.write(1, put("n", "v"))), "WRONG_SHARD");
  assert.equal(outcomeOf(store.write(2, put("n", "v"))), "put");
  const [source, target] = [store.shard(1).state, store.shard(2).state];
  assert.deepEqual([source.past[0]?.until, target.owned[0]?.since], [revision, revision]);
});

test("a handover fails once its source may have thawed the range", () => {
  for (const from of [0, 1]) {
    const store = new ShardedStore("m", "t");
    const move = store.beginMove(prefixInterval(from === 0 ? "a" : "n"), from, 2);
    const { revision } = store.write(from, { type: "shard", step: { type: "freeze", move } });
    if (from === 0) store.home.step({ type: "thaw", revision });
    else store.reserve(from, { watermark: revision + 1 });
    const result = store.home.step({ type: "handover", move, frozenAt: revision, size: NO_SIZE });
    assert.equal(outcomeOf(result), "CONFLICT");
    assert.ok(owns(store.shard(from).state, move));
  }
});

test("while a backup has paused shard 0, nothing takes a revision, but reads can learn the latest one", () => {
  const store = new ShardedStore("m", "t");
  const { home } = store;
  store.grant(1n, 1);
  const move = store.beginMove(prefixInterval("n"), 1, 2);
  store.write(1, { type: "shard", step: { type: "freeze", move } });
  store.prepare(1, 7, partOf(["m"]));
  const attempt = () => [
    store.reserve(1),
    store.commit(7),
    store.handOver(move),
    home.step({ type: "attach", shard: 2, leases: [{ lease: 1n, prefix: "" }] }),
    home.apply(put("a", "v")),
    home.apply({ type: "revokeLease", lease: 1n }),
  ];
  const { revision } = home.step({ type: "pause" });
  assert.deepEqual(attempt().map(outcomeOf), Array(6).fill("WRONG_SHARD"));
  assert.deepEqual(store.reserve(1, { count: 0, term: 1 }), { type: "settings", revision });
  home.step({ type: "resume", revision });
  assert.deepEqual(
    attempt().map((result) => result.revision - revision),
    [1, 2, 3, 4, 5, 6],
  );
});

test("while a backup has paused shard 0, a move copies no keys to it, which the backup's header wouldn't list", () => {
  const store = new ShardedStore("m");
  const { home } = store;
  const { revision } = home.step({ type: "pause" });
  const move = store.beginMove(prefixInterval("n"), 1, 0);
  const { cursor } = home.state.incoming ?? assert.fail();
  const batch = { changes: [], records: [], cursor };
  const copy = () => outcomeOf(home.step({ type: "copy", move: move.id, steps: 0, batch }));
  assert.equal(copy(), "WRONG_SHARD");
  home.step({ type: "resume", revision });
  assert.equal(copy(), "settings");
});
