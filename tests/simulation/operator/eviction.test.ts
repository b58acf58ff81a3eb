/** Tests drains. The disruption budget must protect the quorum, but not a store that is down. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { conditionOf, install, Stage } from "./scenario.test-kit.ts";
import { loseVolume } from "./scenarios.test-kit.ts";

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

const REJECTED = { code: "disruptionBudget" };

/** Makes the containers of these pods crash from now on. */
function crash({ world }: Stage, ordinals: readonly number[]): void {
  for (const pod of world.kubernetes.pods.filter(({ ordinal }) => ordinals.includes(ordinal))) {
    Object.assign(pod, { defect: "broken", isUp: false });
  }
}

test("a single node that isn't ready can be evicted at once", async () => {
  const stage = await install({ replicas: 1 });
  crash(stage, [0]);
  stage.world.tick();
  stage.world.evict("demo-0");
});

test("pods that crash before the store exists can be evicted", async () => {
  const stage = new Stage();
  stage.world.create({ image: "broken:1" });
  await stage.passes(5);
  assert.ok(stage.world.kubernetes.podAt(0)?.isRunning);
  stage.world.evict("demo-0");
});

for (const replicas of [2, 3]) {
  test(`pods of a ${replicas}-node store without a quorum can be evicted after two minutes`, async () => {
    const stage = await install({ replicas });
    crash(stage, [1, 2]);
    await stage.passes(12);
    assert.throws(() => stage.world.evict("demo-0"), REJECTED);
    await stage.passes(18);
    stage.world.evict("demo-0");
    await stage.pass();
    assert.throws(() => stage.world.evict("demo-1"), REJECTED, "the first one isn't back yet");
  });
}

test("the member with the last copy of the data can't be evicted", async () => {
  const stage = await install();
  stage.world.mayLoseData = true;
  for (const ordinal of [1, 2]) loseVolume(ordinal)(stage.world);
  await stage.passes(40);
  assert.throws(() => stage.world.evict("demo-0"), REJECTED);
});

test("the last copies can't be evicted while one voter is blank and another one crashes", async () => {
  const stage = await install();
  crash(stage, [1]);
  loseVolume(2)(stage.world);
  await stage.passes(40);
  for (const pod of ["demo-0", "demo-1"]) assert.throws(() => stage.world.evict(pod), REJECTED);
});

test("a store that was down when it hibernated has its budget back as soon as it wakes up", async () => {
  const stage = await install();
  const { world } = stage;
  crash(stage, [1, 2]);
  await stage.passes(30);
  world.annotate({ "kvcluster.io/hibernate": "true" });
  await stage.settle("hibernation");
  world.annotate(undefined);
  for (let pass = 0; pass < 10; pass += 1) {
    await stage.pass();
    assert.partialDeepStrictEqual(world.children.get("PodDisruptionBudget/demo"), {
      spec: { maxUnavailable: 1, unhealthyPodEvictionPolicy: "IfHealthyBudget" },
    });
  }
  world.evict("demo-0");
  assert.throws(() => world.evict("demo-1"), REJECTED);
});

for (const obstacle of ["unschedulableFrom", "podsMax"] as const) {
  test(`new pods that never start (${obstacle}) don't use up the voters' budget`, async () => {
    const stage = await install();
    const { world } = stage;
    world.kubernetes[obstacle] = 3;
    world.editSpec({ replicas: 5 });
    await stage.passes(18);
    world.evict("demo-0");
    assert.throws(() => world.evict("demo-1"), REJECTED);
    world.kubernetes[obstacle] = 5;
    await stage.settle("there is room");
    assert.partialDeepStrictEqual(world.children.get("PodDisruptionBudget/demo"), {
      spec: { maxUnavailable: 2, unhealthyPodEvictionPolicy: "IfHealthyBudget" },
    });
  });
}

for (const replicas of [3, 5]) {
  test(`a budget that stuck pods have raised, and that can't be lowered, never costs ${replicas} replicas their quorum`, async () => {
    const stage = await install();
    const { world } = stage;
    world.kubernetes.unschedulableFrom = 3;
    world.editSpec({ replicas: 5 });
    await stage.passes(18);
    world.forbid = ({ kind }) => (kind === "PodDisruptionBudget" ? "denied by a policy" : null);
    if (replicas === 3) world.editSpec({ replicas });
    else world.kubernetes.unschedulableFrom = 5;
    await stage.passes(20);
    assert.match(conditionOf(stage, "Degraded").message, /denied by a policy/);
    assert.throws(() => {
      for (const { name } of world.store.voters()) {
        world.evict(name);
        assert.ok(2 * awayFrom(stage) < world.store.voters().length, `${name} was needed`);
      }
    }, REJECTED);
    world.forbid = () => null;
    await stage.settle("the policy is gone");
    assert.equal(world.store.voters().length, replicas);
  });
}
