/** Tests unmanaged Secrets and volume claims that have a name which the operator needs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { install, Stage } from "./scenario.test-kit.ts";

function degradedIn({ world }: Stage): string {
  const conditions = world.cluster.status?.conditions ?? [];
  const { status, reason, message } = conditions.find(({ type }) => type === "Degraded") ?? {};
  return `${status} ${reason}: ${message}`;
}

for (const unmanagedObject of ["Secret/demo-auth", "PersistentVolumeClaim/data-demo-1"]) {
  test(`no pod starts while an unmanaged ${unmanagedObject} exists`, async () => {
    const stage = new Stage();
    const { world } = stage;
    world.unmanaged.add(unmanagedObject);
    world.create();
    for (let pass = 0; pass < 10; pass += 1) await stage.pass();
    assert.equal(world.kubernetes.pods.length, 0);
    const [kind, name] = unmanagedObject.split("/");
    const reported = `True Misconfigured: ${kind} ${name} lacks the label of this KVCluster`;
    assert.ok(degradedIn(stage).startsWith(reported), degradedIn(stage));
    world.unmanaged.delete(unmanagedObject);
    await stage.settle("the name is free");
    assert.equal(degradedIn(stage), "False AsExpected: no problems found");
  });
}

test("a store keeps running while an unmanaged claim has the name that a new node needs", async () => {
  const stage = await install();
  const { world } = stage;
  world.unmanaged.add("PersistentVolumeClaim/data-demo-4");
  world.editSpec({ replicas: 5, image: "kv:2" });
  for (let pass = 0; pass < 10; pass += 1) await stage.pass();
  assert.equal(world.view().statefulSet?.replicas, 3);
  assert.match(degradedIn(stage), /PersistentVolumeClaim data-demo-4 lacks the label/);
  assert.equal(world.view().statefulSet?.image, "kv:2", "other changes don't wait");
  world.editSpec({ replicas: 3 });
  await stage.settle("back to three");
  assert.equal(degradedIn(stage), "False AsExpected: no problems found");
});
