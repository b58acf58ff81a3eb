/**
 * Tests the operator with informer caches that lag and lose events until the next list. The cluster
 * must end up as it does with fresh caches, and no safety rule may be violated.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seed as firstSeed, isLong } from "../../budget.test-kit.ts";
import { conditionOf, endState, install, run, runUndisturbed, Stage } from "./scenario.test-kit.ts";
import { scenarios } from "./scenarios.test-kit.ts";

const SEEDS = isLong ? 4 : 1;
/** The maximum cache lag, in observations. That is a few minutes; a real relist takes ten. */
const LATE_BY = 8;

for (const [name, steps] of Object.entries(scenarios)) {
  test(`the scenario "${name}" ends in the same state if the operator's caches are stale`, async () => {
    const wanted = endState((await runUndisturbed(steps)).world);
    for (let seed = firstSeed; seed < firstSeed + SEEDS; seed += 1) {
      const { world } = await run(steps, { lateBy: LATE_BY, seed });
      assert.deepEqual(endState(world), wanted, `seed ${seed}`);
    }
  });
}

test("a settled cluster causes no write at all", async () => {
  const stage = await install();
  const before = stage.writes.length;
  for (let pass = 0; pass < 60; pass += 1) await stage.pass();
  assert.deepEqual(stage.writes.slice(before), []);
});

test("a store is never bootstrapped twice, even if the operator's stale cache doesn't show the first bootstrap", async () => {
  for (let seed = firstSeed; seed < firstSeed + (isLong ? 12 : 2); seed += 1) {
    const stage = new Stage({ lateBy: LATE_BY, seed });
    const { world } = stage;
    world.create();
    while (world.cluster.status?.clusterId === undefined) await stage.pass();
    // Lose all volumes right after the bootstrap, while the operator's cache may not show it.
    world.loseData();
    for (let pass = 0; pass < 30; pass += 1) await stage.pass();
    const { conditions = [], clusterId } = world.cluster.status ?? {};
    const degraded = conditions.find(({ type }) => type === "Degraded");
    assert.deepEqual([degraded?.status, degraded?.reason], ["True", "DataLost"], `seed ${seed}`);
    assert.equal(clusterId, world.store.clusterId);
  }
});

test("a cache that still shows unbound claims during an election doesn't give RecoveryRequired", async () => {
  const stage = new Stage();
  const { world } = stage;
  world.create();
  while (world.kubernetes.claims.length < 3) await stage.pass();
  const capacities = world.kubernetes.claims.map(({ capacity }) => capacity);
  for (const claim of world.kubernetes.claims) claim.capacity = null;
  stage.freeze("claims");
  for (const [at, claim] of world.kubernetes.claims.entries())
    claim.capacity = capacities[at] ?? null;
  await stage.passes(40);
  for (const pod of world.kubernetes.pods) world.kubernetes.deletePod(pod);
  for (let pass = 0; pass < 20; pass += 1) {
    await stage.pass();
    assert.doesNotMatch(conditionOf(stage, "Available").message, /lost its volume/);
    assert.equal(conditionOf(stage, "Stalled").status, "False");
  }
});

test("a cache that still shows replaced pods raises no alarm", async () => {
  const stage = await install();
  const { kubernetes } = stage.world;
  stage.freeze("pods");
  for (const pod of kubernetes.pods) kubernetes.deletePod(pod);
  for (let tick = 0; tick < 20; tick += 1) stage.world.tick();
  for (let pass = 0; pass < 20; pass += 1) {
    await stage.pass();
    const seen = ["Available", "Degraded"].map((type) => conditionOf(stage, type).status);
    assert.deepEqual(seen, ["True", "False"]);
  }
});

test("a cache that still shows a reverted whenDeleted: Delete doesn't make the claims deletable", async () => {
  const stage = await install();
  const { world } = stage;
  const { storage } = world.cluster.spec;
  const retention = { ...storage.retention, whenDeleted: "Delete" } as const;
  world.editSpec({ storage: { ...storage, retention } });
  stage.freeze("clusters");
  world.editSpec({ storage });
  await stage.pass();
  assert.deepEqual(
    world.kubernetes.claims.filter(({ isOwned }) => isOwned),
    [],
  );
});
