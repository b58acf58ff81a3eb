/**
 * Tests that a corrected spec is never blocked by the problem that it fixes. After any bad edit is
 * reverted, the cluster converges, and the simulation checks that no restart loses the quorum.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isLong, seed } from "../../../../tests/budget.test-kit.ts";
import { planStatefulSetOnly } from "../../../testing/model/plan.ts";
import { begin, condition, createWorld, type Life } from "../../../testing/world/lifecycle.ts";
import { SimOperator } from "../../../testing/world/operator.ts";
import { badImages, breakPods, defects } from "../../../testing/world/outages.ts";
import { createPlanner } from "./plan.ts";

const planner = createPlanner(planStatefulSetOnly);
const PASSES_MAX = 400;

function runFor({ world, operator }: Life, passes: number, unreachable = 0): void {
  for (let pass = 0; pass < passes; pass++) {
    operator.pass({ unreachable });
    world.tick();
  }
}

/** Runs until the cluster is Ready, and asserts that a deploy pipeline never sees Stalled. */
function converge(life: Life, unreachable = 0): void {
  const { world } = life;
  for (let pass = 0; pass < PASSES_MAX; pass++) {
    runFor(life, 1, unreachable);
    assert.equal(condition(life, "Stalled"), "False AsExpected");
    if (condition(life, "Ready") !== "True AsSpecified") continue;
    const { image, replicas } = world.cluster.spec;
    const pods = world.kubernetes.pods.filter((pod) => pod.isReady && pod.image === image);
    if (pods.length === replicas) return;
  }
  assert.fail(`doesn't converge: ${JSON.stringify(world.cluster.status?.conditions, null, 1)}`);
}

function claimsOf({ world }: Life): readonly string[] {
  return world.kubernetes.claims.map(({ uid }) => uid);
}

for (const replicas of [1, 2, 3, 5]) {
  test(`a cluster of ${replicas} converges after any bad edit is reverted`, () => {
    for (const bad of badImages) {
      const life = begin({ replicas, image: "kv:1" });
      const claims = claimsOf(life);
      life.world.editSpec({ image: `${bad}:1` });
      runFor(life, 40);
      if (replicas >= 3) assert.equal(condition(life, "Available"), "True QuorumHealthy", bad);
      life.world.editSpec({ image: "kv:1" });
      assert.doesNotThrow(() => converge(life), bad);
      assert.deepEqual(claimsOf(life), claims, bad);
    }
  });

  test(`a corrected spec is rolled out to a cluster of ${replicas} in which every pod is broken`, () => {
    for (const defect of defects) {
      const life = begin({ replicas, image: "kv:1" });
      breakPods(life.world, life.world.kubernetes.pods, defect);
      runFor(life, 10);
      life.world.editSpec({ image: "kv:2" });
      assert.doesNotThrow(() => converge(life), defect);
    }
  });
}

test("setting any kind of bad image eventually turns the Stalled condition True", () => {
  for (const bad of badImages) {
    const life = begin({ image: "kv:1" });
    life.world.editSpec({ image: `${bad}:1` });
    runFor(life, 20);
    assert.equal(condition(life, "Stalled"), "False AsExpected", bad);
    runFor(life, 80);
    assert.match(condition(life, "Stalled"), /^True/, bad);
    assert.match(condition(life, "Progressing"), /^False/, bad);
  }
});

test("a new cluster with more replicas than can be scheduled starts once spec.replicas is lowered", () => {
  const world = createWorld(1, { replicas: 5, image: "kv:1" });
  const life = { world, operator: new SimOperator(world, planner) };
  world.kubernetes.unschedulableFrom = 3;
  runFor(life, 80);
  assert.equal(condition(life, "Stalled"), "True PodFailing");
  world.editSpec({ replicas: 3 });
  converge(life);
});

test("with no ready pod and one voter down, a fix is rolled out only if a quorum remains", () => {
  for (const replicas of [3, 5]) {
    const life = begin({ replicas, image: "kv:1" });
    const { world } = life;
    world.kubernetes.unschedulableFrom = replicas - 1;
    world.kubernetes.deletePod(world.kubernetes.podAt(replicas - 1) ?? assert.fail());
    breakPods(world, world.kubernetes.pods, "sidecar");
    runFor(life, 10);
    world.editSpec({ image: "kv:2" });
    for (let pass = 0; pass < 80; pass++) {
      runFor(life, 1);
      assert.notEqual(world.store.leader, null);
    }
    const expected = replicas === 5 ? "True QuorumHealthy" : "False NoEndpoints";
    assert.equal(condition(life, "Available"), expected);
  }
});

/** `SEED=132 WORLDS=1 node …` replays one simulation and prints it. */
const worlds = Number(process.env["WORLDS"] || (isLong ? 400 : 14));

test("in random simulations, the cluster converges after bad edits and broken pods", () => {
  for (let one = seed; one < seed + worlds; one++) {
    const world = createWorld(one, { replicas: [3, 1, 3, 5, 2, 4][one % 6] ?? 3, image: "kv:1" });
    const life = { world, operator: new SimOperator(world, planner) };
    const { random, kubernetes } = world;
    try {
      runFor(life, random.pick([0, 8, 50, 50]));
      for (let edit = 0; edit < 3; edit++) {
        const pods = kubernetes.pods.filter(() => random.chance(0.6));
        // Use either unreachable or unready pods in a simulation. Both would stall the rollout.
        const isInWorld = (bad: string): boolean => (bad === "hidden") === (one % 7 === 0);
        if (random.chance(0.4)) breakPods(world, pods, random.pick(defects.filter(isInWorld)));
        else world.editSpec({ image: `${random.pick(badImages.filter(isInWorld))}:${edit}` });
        if (random.chance(0.2)) world.editSpec({ replicas: random.pick([1, 3, 5]) });
        runFor(life, random.below(70), 0.02);
      }
      world.editSpec({ image: "kv:2" });
      converge(life);
    } catch (error) {
      if (worlds === 1) console.log(world.log.slice(-40).join("\n"), world.cluster.status);
      throw new Error(`seed ${one}`, { cause: error });
    }
  }
});
