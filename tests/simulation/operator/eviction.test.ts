/** Tests a rolling update during a drain. The disruption budget must allow only one voter down. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { conditionOf, install, type Stage } from "./scenario.test-kit.ts";

function awayFrom({ world }: Stage): number {
  return (
    world.store.voters().length -
    world.view().pods.filter(({ isReady, deletingUntil }) => isReady && deletingUntil === null)
      .length
  );
}

test("if the disruption budget blocks a pod's restart during a node drain, the operator retries it later", async () => {
  const stage = await install();
  const { world } = stage;
  world.beforeEviction = () => {
    world.beforeEviction = null;
    world.evict("demo-0");
  };
  world.editSpec({ image: "kv:2" });
  let mostAway = 0;
  let rejection = "";
  for (let passes = 0; passes < 60 && rejection === ""; passes += 1) {
    const result = await stage.pass();
    assert.ok(result !== "killed" && result.type === "reconciled");
    mostAway = Math.max(mostAway, awayFrom(stage));
    rejection = result.failures.find(({ code }) => code === "disruptionBudget")?.message ?? "";
  }
  assert.match(conditionOf(stage, "Progressing").message, /Could not evict pod demo-\d \(/);
  assert.equal(conditionOf(stage, "Degraded").status, "False");
  assert.equal(mostAway, 1, "the drained one");
  await stage.settle("the roll");
  assert.deepEqual(
    world.view().pods.map(({ image }) => image),
    ["kv:2", "kv:2", "kv:2"],
  );
  const evictions = stage.writes.filter((write) => write.startsWith("evictPod"));
  assert.ok(evictions.length >= 3, evictions.join());
});

for (const replicas of [1, 2, 3, 5]) {
  test(`the disruption budget of a ${replicas}-node cluster allows a rolling update by evictions`, async () => {
    const stage = await install({ replicas });
    const before = stage.writes.length;
    stage.world.editSpec({ image: "kv:2" });
    await stage.settle("the roll");
    const writes = stage.writes.slice(before);
    assert.deepEqual(
      writes.filter((write) => write.startsWith("deletePod")),
      [],
    );
    assert.equal(writes.filter((write) => write.startsWith("evictPod")).length, replicas);
    assert.ok(stage.world.view().pods.every(({ image }) => image === "kv:2"));
  });
}
