/** `spec.storage.storageClassName` changes on a running cluster. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { conditionOf } from "../../../operator/src/model/index.ts";
import { setStorageClass } from "../../../operator/testing/world/faults.ts";
import { install, Stage } from "./scenario.test-kit.ts";
import { loseVolume } from "./scenarios.test-kit.ts";

const PASSES_MAX = 200;

async function until(stage: Stage, isReached: () => boolean): Promise<void> {
  for (let pass = 0; !isReached(); pass += 1) {
    assert.ok(pass < PASSES_MAX, progressOf(stage));
    await stage.pass();
  }
}

function classesOf({ world }: Stage): string {
  return world
    .view()
    .claims.map(({ storageClassName }) => storageClassName)
    .join(" ");
}

function progressOf({ world }: Stage): string {
  const { reason, message } = conditionOf(world.cluster.status, "Progressing") ?? {};
  return `${reason}: ${message}`;
}

function removalsOf({ writes }: Stage): readonly string[] {
  return writes.flatMap((write) => /^removeMember (.*)/.exec(write)?.[1] ?? []);
}

function isBlocked(stage: Stage): boolean {
  return progressOf(stage).startsWith("MoveBlocked");
}

test("members change storage class one at a time, the leader last, with no voter missing", async () => {
  const stage = await install();
  const { world } = stage;
  const { store } = world;
  store.lead(store.voters().find(({ name }) => name === "demo-2")?.id ?? null);
  const { term } = store;
  setStorageClass(world, "fast");
  await until(stage, () => {
    assert.ok(store.voters().length >= 3 && store.leader !== null);
    assert.equal(conditionOf(world.cluster.status, "Degraded")?.status, "False");
    return classesOf(stage) === "fast fast fast";
  });
  await stage.settle("the move");
  assert.deepEqual(removalsOf(stage), ["demo-1", "demo-0", "demo-2", "demo-3"]);
  assert.equal(store.term, term + 1);
  const { replacements, storageMove } = world.cluster.status ?? {};
  assert.deepEqual([replacements, storageMove], [undefined, undefined]);
});

test("a single-node cluster migrates to a new storage class even if automatic repairs are disabled", async () => {
  const repair = { enabled: false, replaceAfterSeconds: 60, replacementsPerDayMax: 1 };
  const stage = await install({ replicas: 1, repair });
  setStorageClass(stage.world, "fast");
  await stage.settle("the move");
  assert.equal(classesOf(stage), "fast");
});

for (const [correction, classes] of [
  ["standard", "standard standard standard"],
  [undefined, "standard standard standard"],
  ["fast", "fast fast fast"],
] as const) {
  test(`a nonexistent storage class removes no member, and setting storageClassName to ${correction} unblocks the cluster`, async () => {
    const stage = await install();
    setStorageClass(stage.world, "missing");
    await until(stage, () => isBlocked(stage));
    assert.match(progressOf(stage), /data-demo-3 has no volume.*storageClassName back/);
    assert.deepEqual(removalsOf(stage), []);
    setStorageClass(stage.world, correction);
    await until(stage, () => classesOf(stage) === classes);
    stage.world.editSpec({ replicas: 4 });
    await stage.settle("a new member gets a volume");
    assert.match(progressOf(stage), /^AsSpecified/);
  });
}

test("a storage class migration stops if the new class can't provide volumes, and reverting the class undoes it", async () => {
  const stage = await install();
  const { world } = stage;
  setStorageClass(world, "fast");
  await until(stage, () => removalsOf(stage).length === 2);
  world.kubernetes.brokenClasses.add("fast");
  await until(stage, () => isBlocked(stage));
  assert.deepEqual([removalsOf(stage).length, world.store.voters().length], [2, 3]);
  setStorageClass(world, "standard");
  await until(stage, () => classesOf(stage) === "standard standard standard");
});

test("a volume that is lost while the spec names a nonexistent storage class is replaced once the spec is corrected", async () => {
  const stage = await install();
  const { world } = stage;
  setStorageClass(world, "missing");
  await until(stage, () => isBlocked(stage));
  loseVolume(1)(world);
  await until(stage, () => classesOf(stage) === "standard missing standard missing");
  setStorageClass(world, undefined);
  await until(stage, () => classesOf(stage) === "standard standard standard");
});

test("if no extra pod can be scheduled, the user can change the storage class by deleting one claim at a time", async () => {
  const stage = await install();
  const { kubernetes, store } = stage.world;
  kubernetes.unschedulableFrom = 3;
  setStorageClass(stage.world, "fast");
  await until(stage, () => isBlocked(stage));
  for (const ordinal of [2, 1, 0]) {
    const claim = kubernetes.claimAt(ordinal) ?? assert.fail("no claim");
    claim.isDeleting = true;
    await until(stage, () => kubernetes.claimAt(ordinal) !== claim && store.voters().length === 3);
  }
  await until(stage, () => classesOf(stage) === "fast fast fast");
});

test("pausing updates keeps a storage class migration from starting, or stops it after the current member", async () => {
  const stage = await install({ updatePolicy: { pause: true } });
  const { world } = stage;
  setStorageClass(world, "fast");
  await stage.settle("the pause");
  assert.match(progressOf(stage), /^RollPaused: moving to storage class fast/);
  assert.equal(classesOf(stage), "standard standard standard");
  world.editSpec({ updatePolicy: { pause: false } });
  await until(stage, () => removalsOf(stage).length === 1);
  world.editSpec({ updatePolicy: { pause: true } });
  await until(stage, () => classesOf(stage) === "standard standard fast fast");
  await until(stage, () => world.store.voters().length === 4);
  await stage.settle("the second pause");
  assert.equal(removalsOf(stage).length, 1);
});

test("a hibernated cluster changes its storage class when it wakes up", async () => {
  const stage = await install();
  const { world } = stage;
  world.editSpec({ replicas: 0 });
  setStorageClass(world, "fast");
  await stage.settle("hibernation");
  assert.deepEqual(world.cluster.status?.storageMove, {
    remaining: ["demo-0", "demo-1", "demo-2"],
  });
  assert.equal(world.kubernetes.pods.length, 0);
  world.editSpec({ replicas: 3 });
  await stage.settle("the move");
  assert.equal(classesOf(stage), "fast fast fast");
});

test("a storage class migration continues after hibernation and after the KVCluster is recreated", async () => {
  const stage = await install({ replicas: 1 });
  const { world } = stage;
  setStorageClass(world, "fast");
  await until(stage, () => removalsOf(stage).length === 1);
  const { spec } = world.cluster;
  world.editSpec({ replicas: 0 });
  await stage.settle("hibernation");
  world.delete();
  world.create(spec);
  await stage.settle("the move");
  assert.equal(classesOf(stage), "fast");
});

test("a webhook that replaces the storage class doesn't make the operator migrate volumes endlessly", async () => {
  const stage = await install({ replicas: 1 });
  stage.world.webhook = (object) =>
    JSON.parse(
      JSON.stringify(object).replace('"storageClassName":"fast"', '"storageClassName":"x"'),
    );
  setStorageClass(stage.world, "fast");
  await stage.settle("the move");
  assert.equal(classesOf(stage), "x");
});

test("a new cluster with a mistyped storage class reports how to recreate its claims", async () => {
  const stage = new Stage();
  const { world } = stage;
  world.create({ replicas: 1 });
  setStorageClass(world, "missing");
  await until(stage, () => classesOf(stage) === "missing");
  setStorageClass(world, "fast");
  await until(stage, () => isBlocked(stage));
  assert.match(progressOf(stage), /kubectl -n test delete pvc\/data-demo-0 pod\/demo-0$/);
});

test("the status reports that nine members leave no room for a migration's extra member", async () => {
  const stage = await install({ replicas: 9 });
  setStorageClass(stage.world, "fast");
  await until(stage, () => isBlocked(stage));
  assert.match(progressOf(stage), /Lower spec.replicas/);
});
