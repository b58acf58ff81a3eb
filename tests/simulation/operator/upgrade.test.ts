/** A simulated upgrade of the operator, and StatefulSets that have to be recreated. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { install, type Stage } from "./scenario.test-kit.ts";
import { makeOlder } from "./scenarios.test-kit.ts";

/** Grows the volumes. The StatefulSet must be recreated, as its claim templates are immutable. */
function growVolumes({ world }: Stage): void {
  const retention = { whenDeleted: "Retain", whenScaled: "Delete" } as const;
  world.editSpec({ storage: { size: "2Gi", retention } });
}

function replacements({ writes }: Stage): number {
  return writes.filter((write) => write.startsWith("orphanStatefulSet")).length;
}

test("an upgrade of the operator recreates no StatefulSet, and restarts no pod", async () => {
  const stage = await install();
  const { world } = stage;
  makeOlder(world);
  await stage.settle("the upgrade");
  world.editSpec({ replicas: 5 });
  await stage.settle("more nodes");
  assert.equal(replacements(stage), 0);
  assert.equal(world.restartsByUs, 0);
});

for (const unlabelled of ["Secret/demo-auth", "PersistentVolumeClaim/data-demo-1"]) {
  test(`a StatefulSet is recreated for larger volumes even if the object ${unlabelled} lacks the operator's label`, async () => {
    const stage = await install();
    const { world } = stage;
    const { kubernetes } = world;
    world.unmanaged.add(unlabelled);
    growVolumes(stage);
    await stage.passes(10);
    assert.equal(replacements(stage), 1);
    const [drained] = kubernetes.pods;
    assert.ok(drained !== undefined);
    kubernetes.removePod(drained);
    await stage.passes(10);
    assert.equal(kubernetes.pods.length, 3, "the pod came back");
  });
}

test("a StatefulSet that can't be recreated is still scaled and updated", async () => {
  const stage = await install();
  const { world } = stage;
  world.replacementError = "exceeded quota: count/statefulsets.apps=1";
  growVolumes(stage);
  world.editSpec({ image: "kv:2", replicas: 5 });
  await stage.passes(100);
  assert.deepEqual(
    world.view().pods.map(({ image, isReady }) => `${image} ${isReady}`),
    Array.from({ length: 5 }, () => "kv:2 true"),
  );
  const degraded = world.cluster.status?.conditions?.find(({ type }) => type === "Degraded");
  assert.match(degraded?.message ?? "", /Could not recreate the StatefulSet .*exceeded quota/);
  world.replacementError = null;
  await stage.settle("the quota is raised");
});

test("removing spec.image rolls back an image that never started, but keeps an image that was rolled out", async () => {
  const stage = await install();
  const { world } = stage;
  const images = (): readonly string[] => world.view().pods.map(({ image }) => image);
  const former = images();
  world.editSpec({ image: "broken:1" });
  await stage.passes(30);
  assert.ok(images().includes("broken:1"), "one pod has it");
  world.dropImage();
  await stage.settle("the typo is taken back");
  assert.deepEqual(images(), former);

  world.editSpec({ image: "kv:2" });
  await stage.settle("a new version");
  world.dropImage();
  await stage.settle("the spec names none");
  assert.deepEqual(images(), ["kv:2", "kv:2", "kv:2"]);
});
