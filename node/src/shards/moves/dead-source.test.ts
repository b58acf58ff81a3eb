/** Tests moves whose source or target goes down, and what follows when it returns. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NO_SIZE, outcomeOf, ShardedStore } from "../../../testing/mvcc/sharded-store.ts";
import { bytes, put } from "../../../testing/mvcc/state.ts";
import { kindOf, MemoryShards } from "../../../testing/shards/memory-shards.ts";
import { keyInterval, owns } from "../../kv/index.ts";
import { ReplicaError, sleep } from "../../replica/index.ts";
import { Coordinator, isSettled } from "../balancing/coordinator.ts";
import { stateOf } from "../routing/topology.ts";
import { TICK_MS } from "../tasks.ts";
import { nextTargetAction } from "./plan.ts";

function ownStateOf(store: MemoryShards, shard: number) {
  return store.at(shard).replica.status().state.settings.sharding ?? assert.fail();
}

function ownersOf(store: MemoryShards, key: string): readonly number[] {
  return [0, 1, 2].filter((shard) => owns(ownStateOf(store, shard), keyInterval(key)));
}

function until(store: MemoryShards, isReached: () => boolean): Promise<void> {
  return store.run(store.until(isReached, TICK_MS));
}

/** Makes a shard reject one kind of command, until the returned function is called. */
function block(store: MemoryShards, shard: number, kind: string): () => void {
  store.at(shard).onProposal = (command) => {
    if (kindOf(command) === kind) throw new ReplicaError("OVERLOADED", "the test rejects it");
  };
  return () => {
    store.at(shard).onProposal = () => undefined;
  };
}

/** Moves `1/` from shard 1 to shard 2, and stops shard 1 at the handover. */
async function killSourceAtHandover(store: MemoryShards): Promise<void> {
  await store.run(store.write(put("1/k", "v")));
  const source = store.at(1);
  store.at(0).onProposal = (command) => kindOf(command) === "handover" && source.stop();
  await store.run(store.at(0).shards.admin.move(bytes("1/"), 2, store.deadline()));
  await until(store, () => source.isStopped);
  store.at(0).onProposal = () => undefined;
}

test("if a source dies after the handover, other moves go on, and it cleans up when it returns", async () => {
  const store = await MemoryShards.start();
  const { topology } = store.at(0).shards;
  await killSourceAtHandover(store);
  await until(store, () => isSettled(topology.map));
  assert.partialDeepStrictEqual(topology.map.last, { move: { from: 1 }, cancelReason: "" });
  await store.run(store.move("2/", 0));
  await store.run(store.move("1/", 0));
  await store.run(store.write(put("1/k", "v")));
  await store.restart(1);
  await until(store, () => store.at(1).replica.status().state.keys === 0);
  assert.deepEqual(ownersOf(store, "1/k"), [0]);
  await until(store, () => topology.shards[1]?.isDown === false);
  await store.run(store.move("1/", 1));
  assert.equal(await store.run(store.versionOf("1/k")), 2);
});

test("a dead source's moved keys count once toward a quota, also after a later move", async () => {
  const store = await MemoryShards.start();
  const { shards } = store.at(0);
  for (const node of store.nodes)
    node.usage = () => [{ prefix: "1/", keys: node.replica.status().state.keys, bytes: 0 }];
  await killSourceAtHandover(store);
  await until(store, () => isSettled(shards.topology.map));
  await store.run(store.move("2/", 0));
  assert.deepEqual(shards.usage, [{ keys: 1, bytes: 0 }]);
});

test("a write may use a dead shard's last usage only if it doesn't need that shard", async () => {
  const store = await MemoryShards.start();
  const { shards } = store.at(0);
  store.at(1).stop();
  await until(store, () => shards.topology.shards[1]?.isDown === true);
  const refresh = (needed: number) =>
    store.run(
      shards.refreshUsage({
        prefixes: [bytes("")],
        flushes: false,
        shards: needed,
        deadline: store.deadline(),
      }),
    );
  await refresh(0b100);
  for (const needed of [0b010, 0])
    await assert.rejects(refresh(needed), { code: "SHARD_UNAVAILABLE" });
});

test("a read waits for a range's next owner, although a dead former owner still claims it", async () => {
  const store = await MemoryShards.start();
  const { topology, admin } = store.at(0).shards;
  await killSourceAtHandover(store);
  await until(store, () => isSettled(topology.map));
  await store.run(store.move("1/", 0));
  const unblock = block(store, 2, "adopt");
  await store.run(admin.move(bytes("1/"), 2, store.deadline()));
  await until(store, () => !ownersOf(store, "1/k").includes(0));
  store.runtime.after(TICK_MS, unblock);
  assert.equal(await store.run(store.versionOf("1/k")), 1);
});

test("no move starts from a returned source's claim to a range that it has yet to release", async () => {
  const store = await MemoryShards.start();
  const { topology, admin } = store.at(0).shards;
  await killSourceAtHandover(store);
  await until(store, () => isSettled(topology.map));
  await store.restart(1);
  const unblock = block(store, 1, "release");
  await until(store, () => topology.shards[1]?.isDown === false);
  await store.run(admin.move(bytes("1/"), 0, store.deadline()));
  const latestMove = () => topology.map.move ?? topology.map.last?.move;
  await until(store, () => latestMove()?.to === 0);
  assert.equal(latestMove()?.from, 2);
  unblock();
  await until(store, () => isSettled(topology.map) && ownStateOf(store, 1).owned.length === 0);
  assert.deepEqual(ownersOf(store, "1/k"), [0]);
});

test("a coordinator whose replica lags doesn't cancel a move that was handed over", async () => {
  const store = await MemoryShards.start();
  const { options, replica, shards } = store.at(0);
  const lagging = replica.position();
  const unblock = block(store, 2, "adopt");
  await killSourceAtHandover(store);
  await store.run(shards.admin.cancel(store.deadline()));
  await until(store, () => shards.topology.shards[1]?.isDown === true);
  // A new leader can learn the latest map from another shard, before it has applied its own log.
  const driver = () => Object.assign(Object.create(replica), { position: () => lagging });
  await store.run(new Coordinator({ ...options, driver }, shards.topology).step());
  await store.run(sleep(store.runtime, 1000));
  unblock();
  await store.restart(1);
  await until(store, () => isSettled(shards.topology.map) && ownStateOf(store, 1).frozen === null);
  await store.run(sleep(store.runtime, 1000));
  assert.deepEqual(ownersOf(store, "1/k"), [2]);
  assert.equal(await store.run(store.versionOf("1/k")), 1);
  assert.equal(stateOf(shards.topology.home).map.last?.cancelReason, "");
});

/** Moves `1/a` from shard 1 to shard 2, and stops these shards at the handover. */
async function killAtHandover(store: MemoryShards, ...shards: readonly number[]): Promise<void> {
  for (const key of ["1/a", "1/b", "c"]) await store.run(store.write(put(key, "v")));
  store.at(0).onProposal = (command) => {
    if (kindOf(command) === "handover") for (const shard of shards) store.at(shard).stop();
  };
  await store.run(store.at(0).shards.admin.move(bytes("1/a"), 2, store.deadline()));
  await until(store, () => store.at(2).isStopped);
  store.at(0).onProposal = () => undefined;
  await until(store, () => isSettled(store.at(0).shards.topology.map));
}

test("if a target dies after the handover, its source takes part in other moves, and keeps its copy", async () => {
  const store = await MemoryShards.start();
  const keysOnSource = () => store.at(1).replica.status().state.keys;
  await killAtHandover(store, 2);
  const { last } = store.at(0).shards.topology.map;
  assert.partialDeepStrictEqual(last, { move: { to: 2 }, cancelReason: "" });
  await store.run(store.move("1/b", 0));
  await store.run(store.move("c", 1));
  assert.deepEqual([ownersOf(store, "1/b"), ownersOf(store, "c"), keysOnSource()], [[0], [1], 2]);
  await assert.rejects(store.run(store.versionOf("1/a")), { code: "SHARD_UNAVAILABLE" });
  await store.restart(2);
  await until(store, () => keysOnSource() === 1);
  await store.run(store.move("1/a", 1));
  for (const key of ["1/a", "1/b", "c"]) assert.equal(await store.run(store.versionOf(key)), 1);
});

test("a target that returns after its move has ended can't discard the range before it adopts it", async () => {
  const store = await MemoryShards.start();
  await killAtHandover(store, 2);
  await store.run(store.move("1/b", 0));
  await store.restart(2);
  const unblock = block(store, 2, "adopt");
  await store.run(sleep(store.runtime, 1000));
  unblock();
  await until(store, () => ownStateOf(store, 2).incoming === null);
  assert.deepEqual(ownersOf(store, "1/a"), [2]);
  assert.equal(await store.run(store.versionOf("1/a")), 1);
});

test("a move ends if both of its shards die after the handover", async () => {
  const store = await MemoryShards.start();
  await killAtHandover(store, 1, 2);
  for (const shard of [2, 1]) await store.restart(shard);
  await until(store, () => store.at(0).shards.topology.shards.every(({ isDown }) => !isDown));
  await until(store, () => store.at(1).replica.status().state.keys === 1);
  assert.deepEqual(ownersOf(store, "1/a"), [2]);
  assert.equal(await store.run(store.versionOf("1/a")), 1);
});

test("a range can't return to a shard that hasn't purged all of its former copy", () => {
  const store = new ShardedStore("m", "t");
  const move = store.beginMove({ start: "m", end: "n" }, 1, 2);
  store.write(1, { type: "shard", step: { type: "release", move, size: NO_SIZE } });
  const begin = (start: string, end: string) => {
    const next = { ...move, id: move.id + 1, start, end, to: 1 };
    return outcomeOf(store.shard(1).step({ type: "begin", move: next }));
  };
  assert.deepEqual([begin("a", "m0"), begin("a", "m")], ["CONFLICT", "settings"]);
});

/** Starts a move from shard 1, and then another of the same range, as if the first was canceled. */
function startTwoMoves({ isFirstFrozen }: { readonly isFirstFrozen: boolean }) {
  const store = new ShardedStore("m", "t");
  const first = store.beginMove({ start: "m", end: "n" }, 1, 2);
  if (isFirstFrozen) store.write(1, { type: "shard", step: { type: "freeze", move: first } });
  for (const type of ["discard", "purge"] as const)
    store.write(2, { type: "shard", step: { type, move: first.id } });
  const second = store.beginMove({ start: "m", end: "n" }, 1, 2);
  store.shard(1).step({ type: "configure", shard: 1, map: store.home.state.map });
  return { store, first, second };
}

test("a late cancellation of an earlier move doesn't end the freeze of the running one", () => {
  const { store, first, second } = startTwoMoves({ isFirstFrozen: false });
  store.write(1, { type: "shard", step: { type: "freeze", move: second } });
  store.write(1, { type: "shard", step: { type: "cancel", move: first.id } });
  // The handover may be on its way, and would lose this write.
  assert.equal(outcomeOf(store.write(1, put("m", "v"))), "WRONG_SHARD");
});

test("a range isn't handed over under the freeze of an earlier move, which a cancellation ends", () => {
  const { store, first, second: move } = startTwoMoves({ isFirstFrozen: true });
  const states = store.shards.map(({ state }) => state);
  const cursor = { key: move.end, revision: 1000, sub: 0, record: 0, isCaughtUp: true };
  const own = { ...store.shard(2).state, incoming: { move, steps: 1, cursor, ...NO_SIZE } };
  const action = nextTargetAction({ map: store.home.state.map, own, states, mayFreeze: true });
  assert.partialDeepStrictEqual(action, { step: { type: "freeze" } });
  store.write(1, { type: "shard", step: { type: "cancel", move: first.id } });
  assert.equal(outcomeOf(store.write(1, put("m", "v"))), "put");
});
