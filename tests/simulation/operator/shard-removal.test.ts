/** The operator deletes the shards that have left the store, but none that shard 0 forgot. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { MapState } from "../../../operator/testing/world/shard-map.ts";
import { condition, installed, type ShardedStage, sharded } from "./shards.test-kit.ts";

const small = { ...sharded(2), replicas: 1 };

/** Changes the number of shards, and loses the operator right after it has sent the request. */
async function request(stage: ShardedStage, shards: number): Promise<MapState> {
  const { parent, map } = stage.world;
  const isSent = (): boolean =>
    map.current.shards.filter(({ phase }) => phase !== "draining").length === shards;
  parent.editSpec(sharded(shards));
  for (let round = 0; round < 100; round += 1) {
    const before = map.current;
    await stage.pass(parent);
    if (isSent()) {
      for (let tick = 0; tick < 30; tick += 1) parent.tick();
      return before;
    }
    for (const shard of stage.world.shards.slice(1)) await stage.pass(shard);
    parent.tick();
  }
  return assert.fail(stage.describe());
}

/** Checks that the parent deletes nothing of shard 1, and reports why. */
async function assertKept(stage: ShardedStage, problem: RegExp): Promise<void> {
  const [parent, child] = stage.world.shards;
  const claim = child.kubernetes.claimAt(0) ?? assert.fail();
  const uid = child.findCluster()?.metadata.uid;
  await stage.wait(4);
  assert.equal(claim.isDeleting, false);
  assert.equal(child.findCluster()?.metadata.uid, uid);
  assert.match(condition(parent, "Ready"), /^False/);
  assert.match(condition(parent, "Degraded"), problem);
}

function forgetShards({ world: { map } }: ShardedStage, versions: number): void {
  map.current = { ...map.current, version: map.current.version + versions, shards: [] };
}

test("an active shard is kept if a shard map that lacks it catches up with the recorded version", async () => {
  const stage = await installed(small);
  forgetShards(stage, 1);
  await assertKept(stage, /older shard map/);
});

for (const isRecreated of [false, true]) {
  test(`a draining shard is kept if a rolled-back shard map catches up (recreated parent: ${isRecreated})`, async () => {
    const stage = await installed(small);
    const { parent, map } = stage.world;
    map.isFull = true;
    await request(stage, 1);
    await stage.wait(1);
    if (isRecreated) {
      parent.orphan();
      parent.create({ ...small, ...sharded(1) });
    }
    forgetShards(stage, -2);
    await stage.wait(1);
    forgetShards(stage, 5);
    await assertKept(stage, isRecreated ? /it may have keys/ : /older shard map/);
  });
}

for (const deletion of ["delete", "orphan", null] as const) {
  test(`a shard is kept if shard 0 is rolled back before the operator has seen it join (parent deleted: ${deletion})`, async () => {
    const stage = await installed({ ...small, ...sharded(1) });
    const { parent, map } = stage.world;
    map.rollBack(await request(stage, 2));
    if (deletion === null) parent.editSpec(sharded(1));
    else {
      parent[deletion]();
      for (let tick = 0; tick < 12; tick += 1) parent.tick();
      parent.create(small);
    }
    await assertKept(stage, /it may have keys/);
  });
}

test("a shard is deleted if it's no longer wanted just before it would join", async () => {
  const stage = await installed({ ...small, ...sharded(1) });
  const [parent, child] = stage.world.shards;
  parent.editSpec(sharded(2));
  await stage.until(() => child.findCluster()?.spec.shardOf?.joined === true);
  assert.equal(stage.world.map.names(child), false);
  parent.editSpec(sharded(1));
  await stage.settle();
});

test("a store is resharded although the operator is down from each request until it has been carried out", async () => {
  const stage = await installed({ replicas: 1 });
  for (const shards of [3, 2, 1]) {
    await request(stage, shards);
    assert.equal(stage.world.map.current.shards.length, shards);
    await stage.settle();
  }
});

test("a shard that has left unnoticed starts over if the spec wants it back", async () => {
  const stage = await installed(small);
  await request(stage, 1);
  stage.parent.editSpec(sharded(2));
  await stage.settle();
});

test("a store is resharded by an operator that is killed at random", async () => {
  const stage = await installed({ replicas: 1 }, { lateBy: 2 });
  for (const shards of [3, 2, 1]) {
    stage.parent.editSpec(sharded(shards));
    stage.isErratic = true;
    await stage.until(() => stage.world.map.current.shards.length === shards);
    stage.isErratic = false;
    await stage.settle();
  }
});
