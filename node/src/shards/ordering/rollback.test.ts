/** Tests a shard whose disks have all gone back in time, as after a restore of old snapshots. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { outcomeOf } from "../../../testing/mvcc/sharded-store.ts";
import { bytes, put } from "../../../testing/mvcc/state.ts";
import { DEADLINE_MS, MemoryShards } from "../../../testing/shards/memory-shards.ts";
import { type Command, fingerprintOf } from "../../kv/index.ts";
import { toLogIndex } from "../../raft/index.ts";
import { sleep } from "../../replica/index.ts";
import { stateOf } from "../routing/topology.ts";
import { CLOCK_MS } from "../tasks.ts";

const ROLLED_BACK = {
  code: "SHARD_UNAVAILABLE",
  message: /shard 1 is unavailable: it has lost committed writes.*recover it/,
};

/** Writes a key of shard 1 twice, and returns that shard's log from before the second write. */
async function startWithSnapshot(): Promise<[MemoryShards, readonly Command[]]> {
  const store = await MemoryShards.start();
  await store.run(store.write(put("1/k", "old")));
  const snapshot = [...store.at(1).commands];
  await store.run(store.write(put("1/k", "new")));
  return [store, snapshot];
}

function idle(store: MemoryShards): Promise<void> {
  return store.run(sleep(store.runtime, 3 * CLOCK_MS));
}

function downOn(store: MemoryShards, node: number): readonly boolean[] {
  return store.at(node).shards.topology.shards.map(({ isDown }) => isDown);
}

test("a shard that was rolled back serves nothing, all nodes report it, and the others go on", async () => {
  const [store, snapshot] = await startWithSnapshot();
  await store.run(store.write(put("1/other", "v")));
  await store.restart(1, snapshot);
  await assert.rejects(
    store.run(store.at(1).shards.topology.own.sync(deadlineOf(store))),
    ROLLED_BACK,
  );
  await idle(store);
  await assert.rejects(store.run(store.versionOf("1/k")), ROLLED_BACK);
  await assert.rejects(store.run(store.write(put("1/k", "v"))), ROLLED_BACK);
  for (const node of [0, 1, 2]) {
    assert.deepEqual(downOn(store, node), [false, true, false]);
    const shard = store.at(node).shards.topology.shards[1] ?? assert.fail();
    const staleRead = shard.call("getMany", [bytes("1/k")], deadlineOf(store));
    await assert.rejects(store.run(staleRead), ROLLED_BACK);
  }
  assert.deepEqual(store.at(1).commands, snapshot);
  assert.equal(outcomeOf(await store.run(store.write(put("2/k", "v")))), "put");
});

function addressesOf(store: MemoryShards) {
  return store.nodes.map(({ options: { shard, clusterId } }) => ({
    clusterId,
    members: [{ name: `s${shard}`, peerAddress: `s${shard}` }],
  }));
}

function deadlineOf(store: MemoryShards) {
  return store.at(0).shards.topology.deadline(DEADLINE_MS);
}

test("the loss of an idle store's last write is found, even after a restart of shard 0", async () => {
  const [store, snapshot] = await startWithSnapshot();
  await idle(store);
  await store.restart(1, snapshot);
  await store.restart(0);
  await idle(store);
  await assert.rejects(store.run(store.versionOf("1/k")), ROLLED_BACK);
});

test("a shard that was rolled back serves again with its latest disks", async () => {
  const [store, snapshot] = await startWithSnapshot();
  await idle(store);
  const { commands } = store.at(1);
  await store.restart(1, snapshot);
  await idle(store);
  assert.deepEqual(downOn(store, 0), [false, true, false]);
  await store.restart(1, commands);
  await idle(store);
  assert.equal(await store.run(store.versionOf("1/k")), 2);
});

test("a shard that was rolled back serves again after a recovery, which reports the loss", async () => {
  const [store, snapshot] = await startWithSnapshot();
  await idle(store);
  await store.restart(1, snapshot);
  await idle(store);
  assert.deepEqual(downOn(store, 0), [false, true, false]);
  await store.restart(1, snapshot, "a".repeat(32));
  const { admin, topology } = store.at(0).shards;
  await store.run(admin.recover(addressesOf(store), store.deadline()));
  await idle(store);
  await store.run(store.write(put("1/k", "v")));
  assert.equal(await store.run(store.versionOf("1/k")), 2);
  assert.deepEqual(topology.map.recovery?.losses, [
    { start: "1/", end: "10", lost: "recentWrites" },
  ]);
});

test("a new leader that has yet to apply its log isn't taken for rolled back", async () => {
  const [store, snapshot] = await startWithSnapshot();
  await idle(store);
  const unapplied = store.at(1).commands.slice(snapshot.length);
  await store.restart(1, snapshot);
  const { replica, shards } = store.at(1);
  const readBarrier = replica.readBarrier.bind(replica);
  const applying = sleep(store.runtime, CLOCK_MS).then(async () => {
    for (const command of unapplied) await replica.propose(command, store.deadline());
  });
  replica.readBarrier = (deadline) => applying.then(() => readBarrier(deadline));
  await store.run(shards.topology.own.sync(deadlineOf(store)));
  assert.equal(await store.run(store.versionOf("1/k")), 2);
});

test("shard 0 logs what a shard has applied in the background, and not while the store is idle", async () => {
  const [store] = await startWithSnapshot();
  await idle(store);
  const { log } = store.at(0);
  const { length } = log;
  await idle(store);
  assert.deepEqual(log.slice(length), []);
  for (let count = 0; count < 20; count += 1) await store.run(store.write(put("1/k", "v")));
  assert.ok(log.slice(length).filter((kind) => kind !== "reserve").length <= 1);
});

test("a shard that was rolled back to before it joined takes no write, and doesn't rejoin empty", async () => {
  const store = await MemoryShards.start();
  await store.restart(1, []);
  await store.restart(0);
  await store.run(sleep(store.runtime, CLOCK_MS));
  await assert.rejects(store.run(store.write(put("1/k", "v"), 100)), ROLLED_BACK);
  for (const node of [0, 2]) assert.deepEqual(rolledBackOn(store, node), [1]);
  assert.deepEqual(store.at(1).commands, []);
});

const HOME_ROLLED_BACK = { ...ROLLED_BACK, message: /shard 0 is unavailable: it has lost/ };

function rolledBackOn(store: MemoryShards, node: number): readonly number[] {
  const { shards } = store.at(node).shards.topology;
  return shards.flatMap(({ number, isRolledBack }) => (isRolledBack ? number : []));
}

/** Writes a key of shard 0 twice, and returns that shard's log from before the second write. */
async function startWithHomeSnapshot(): Promise<[MemoryShards, readonly Command[]]> {
  const store = await MemoryShards.start();
  await store.run(store.write(put("k", "old")));
  const snapshot = [...store.at(0).commands];
  await store.run(store.write(put("k", "new")));
  await idle(store);
  return [store, snapshot];
}

test("a shard 0 that was rolled back reuses no revision, all nodes report it, and its latest disks help", async () => {
  const [store, snapshot] = await startWithHomeSnapshot();
  const { commands } = store.at(0);
  await store.restart(0, snapshot);
  await assert.rejects(store.run(store.write(put("k", "v"))), HOME_ROLLED_BACK);
  await idle(store);
  for (const node of [0, 1, 2]) assert.deepEqual(rolledBackOn(store, node), [0]);
  await assert.rejects(store.run(store.versionOf("k")), HOME_ROLLED_BACK);
  await assert.rejects(store.run(store.write(put("1/k", "v"))), HOME_ROLLED_BACK);
  assert.deepEqual(store.at(0).commands, snapshot);
  await store.restart(0, commands);
  await idle(store);
  assert.equal(await store.run(store.versionOf("k")), 2);
  assert.equal(outcomeOf(await store.run(store.write(put("1/k", "v")))), "put");
});

test("a rollback of shard 0 is found when the other shards start after it", async () => {
  const [store, snapshot] = await startWithHomeSnapshot();
  for (const shard of [1, 2]) store.at(shard).stop();
  await store.restart(0, snapshot);
  await idle(store);
  await store.restart(1);
  await idle(store);
  assert.deepEqual(rolledBackOn(store, 1), [0]);
});

for (const isRolledBack of [true, false]) {
  const [what, found] = isRolledBack ? ["a rolled-back", [0]] : ["an intact", []];
  test(`${what} shard 0 that writes past the absent shards' revisions is recognized as such`, async () => {
    const store = await MemoryShards.start();
    const settings = { featureVersion: 2, sealingKey: null };
    const upgrade = {
      type: "changeSettings",
      settings,
      configurationIndex: toLogIndex(2),
    } as const;
    await store.run(store.at(0).replica.propose(upgrade, store.deadline()));
    const snapshot = [...store.at(0).commands];
    await store.run(store.write(put("1/k", "v")));
    for (const shard of [1, 2]) store.at(shard).stop();
    await store.restart(0, isRolledBack ? snapshot : undefined);
    for (let count = 0; count < 20; count += 1) await store.run(store.write(put("k", "v")));
    await store.restart(0);
    await store.restart(1);
    await idle(store);
    assert.deepEqual(rolledBackOn(store, 1), found);
  });
}

test("a rollback of shard 0 to before the store had shards is reported", async () => {
  const [store] = await startWithHomeSnapshot();
  await store.restart(0, []);
  await idle(store);
  for (const node of [0, 1, 2]) assert.deepEqual(rolledBackOn(store, node), [0]);
});

test("after the recovery of a rolled-back shard 0, revisions continue above all that were used", async () => {
  const [store, snapshot] = await startWithHomeSnapshot();
  const { revision } = store.at(0).shards.topology;
  await store.restart(0, snapshot);
  await idle(store);
  await store.restart(0, snapshot, "a".repeat(32));
  await store.run(store.at(1).shards.admin.recover(addressesOf(store), store.deadline()));
  await idle(store);
  for (const key of ["k", "1/k"])
    assert.ok((await store.run(store.write(put(key, "v")))).revision > revision);
});

test("a new leader of shard 0 that has yet to apply its log isn't taken for rolled back", async () => {
  const [store, snapshot] = await startWithHomeSnapshot();
  const unapplied = store.at(0).commands.slice(snapshot.length);
  await store.restart(0, snapshot);
  const { replica } = store.at(0);
  const readBarrier = replica.readBarrier.bind(replica);
  const applying = sleep(store.runtime, CLOCK_MS).then(async () => {
    for (const command of unapplied) await replica.propose(command, store.deadline());
  });
  replica.readBarrier = (deadline) => applying.then(() => readBarrier(deadline));
  await store.run(store.write(put("k", "v")));
  assert.equal(await store.run(store.versionOf("k")), 3);
});

test("a shard that has skipped revisions by itself doesn't make shard 0 look rolled back", async () => {
  const [store] = await startWithHomeSnapshot();
  const state = stateOf(store.at(1).shards.topology.own);
  const [expected, { owned: ranges, map }] = [fingerprintOf(state), state];
  const reset = { expected, ranges, map, revision: 1000, move: map.version, isOrdered: false };
  const command = { type: "shard", step: { type: "reset", ...reset } } as const;
  await store.run(store.at(1).replica.propose(command, store.deadline()));
  await idle(store);
  assert.ok((await store.run(store.write(put("k", "v")))).revision > 1000);
});
