/** Tests edits that no pod can start with: the store keeps serving, and the next edit fixes it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { begin, condition, type Life, run, takeEvents } from "../../../testing/world/lifecycle.ts";

const HALF_AN_HOUR_PASSES = 360;

/** Returns the voters with their IDs, and the uids of their volume claims. */
function identity({ world }: Life): object {
  const members = world.store.voters().map(({ name, id }) => `${name} ${id}`);
  return { members, claims: world.kubernetes.claims.map(({ uid }) => uid) };
}

for (const image of ["huge:1", "broken:1", "mute:1"]) {
  test(`a bad image takes down only one pod and keeps all members and volumes: ${image}`, () => {
    const life = begin();
    const before = identity(life);
    life.world.editSpec({ image });
    for (let pass = 0; pass < HALF_AN_HOUR_PASSES; pass++) {
      run(life, 1);
      assert.ok(life.world.store.leader !== null, `no quorum after ${pass} passes`);
    }
    assert.deepEqual(identity(life), before);
    assert.equal(life.world.restartsByUs, 1);
    assert.equal(condition(life, "Available"), "True QuorumHealthy");
    assert.equal(condition(life, "Progressing"), "False RollFailing");
    assert.equal(condition(life, "Degraded"), "True RollFailing");
    assert.equal(takeEvents(life).filter((text) => text.startsWith("RollFailing:")).length, 1);
    life.world.editSpec({ image: "kv:2" });
    run(life, 80);
    assert.deepEqual(identity(life), before);
    assert.equal(condition(life, "Progressing"), "False AsSpecified");
  });
}

test("an image whose nodes start but never respond can be replaced, even without a quorum or before the bootstrap", () => {
  for (const replicas of [1, 2, 3]) {
    const life = begin({ replicas });
    const before = identity(life);
    for (const image of ["mute:1", "kv:2"]) {
      life.world.editSpec({ image });
      run(life, 80);
    }
    assert.deepEqual(identity(life), before);
    assert.equal(condition(life, "Progressing"), "False AsSpecified", `${replicas} replicas`);
    const young = begin({ replicas, image: "mute:1" });
    assert.equal(condition(young, "Available"), "False NotBootstrapped");
    young.world.editSpec({ image: "kv:2" });
    run(young, 80);
    assert.equal(condition(young, "Progressing"), "False AsSpecified", `${replicas} new nodes`);
  }
});

test("a scale-up that can't be scheduled holds up neither a repair nor a rolling update", () => {
  const life = begin();
  const { world } = life;
  world.kubernetes.unschedulableFrom = 3;
  world.editSpec({ replicas: 5 });
  run(life, 80);
  const claims = world.kubernetes.claims.map(({ uid }) => uid);
  const lost = world.kubernetes.podAt(1) ?? assert.fail();
  world.kubernetes.claims = world.kubernetes.claims.filter(({ ordinal }) => ordinal !== 1);
  world.kubernetes.removePod(lost);
  run(life, 80);
  assert.equal(world.store.voters().length, 3, "the lost volume was replaced");
  world.editSpec({ image: "kv:2" });
  run(life, 80);
  assert.ok(world.kubernetes.pods.every(({ image }) => image === "kv:2"));
  const others = world.kubernetes.claims.filter(({ ordinal }) => ordinal !== 1);
  assert.ok(
    others.every(({ uid }) => claims.includes(uid)),
    "no volume was made again",
  );
  world.kubernetes.unschedulableFrom = 5;
  run(life, 80);
  assert.equal(condition(life, "Progressing"), "False AsSpecified");
});
