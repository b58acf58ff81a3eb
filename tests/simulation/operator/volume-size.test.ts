/** Tests growing, mistyping and correcting `spec.storage.size`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { install, type Stage } from "./scenario.test-kit.ts";

const retention = { whenDeleted: "Retain", whenScaled: "Delete" } as const;

function sized(size: string) {
  return { storage: { size, retention } };
}

function requestsIn({ world }: Stage): readonly string[] {
  return world.view().claims.map(({ requested }) => requested);
}

function degradedIn({ world }: Stage): string {
  const conditions = world.cluster.status?.conditions ?? [];
  const { reason, message } = conditions.find(({ type }) => type === "Degraded") ?? {};
  return `${reason}: ${message}`;
}

test("to grow volumes, the StatefulSet isn't deleted until the API server would accept its replacement", async () => {
  const stage = await install(sized("1Gi"));
  const { world } = stage;
  const { kubernetes } = world;
  world.templateError = "spec.template.spec.affinity: Required value: topologyKey";
  world.editSpec(sized("2Gi"));
  await stage.passes(10);
  assert.match(degradedIn(stage), /Could not recreate the StatefulSet \(invalid\): .*topologyKey/);
  const [drained] = kubernetes.pods;
  assert.ok(drained !== undefined);
  kubernetes.removePod(drained);
  await stage.passes(10);
  assert.equal(kubernetes.pods.length, 3, "the pod came back");
  world.templateError = null;
  await stage.settle("the template is corrected");
  assert.deepEqual(requestsIn(stage), ["2Gi", "2Gi", "2Gi"]);
});

test("a storage size that Kubernetes rounds doesn't cause the StatefulSet to be recreated", async () => {
  const stage = await install(sized("1.8626Ti"));
  // Restarts the operator, so that it has no memory of what it has applied.
  await stage.pass({ write: Number.POSITIVE_INFINITY, moment: "before" });
  await stage.settle("another operator");
  assert.deepEqual(
    stage.writes.filter((write) => write.startsWith("orphanStatefulSet")),
    [],
  );
});

test("a size that the storage class rejects can be reverted", async () => {
  const stage = await install(sized("1Gi"));
  const { world } = stage;
  world.volumeGrowth = "rejected";
  world.editSpec(sized("2Gi"));
  await stage.passes(10);
  assert.match(degradedIn(stage), /Could not grow claim data-demo-0 to 2Gi \(forbidden\)/);
  world.editSpec(sized("1Gi"));
  await stage.settle("the former size");
  assert.equal(degradedIn(stage), "AsExpected: no problems found");
});

test("a mistyped size can be corrected until the volumes have grown", async () => {
  const stage = await install(sized("1Gi"));
  const { world } = stage;
  world.volumeGrowth = "pending";
  world.editSpec(sized("1000Gi"));
  await stage.passes(10);
  assert.deepEqual(requestsIn(stage), ["1000Gi", "1000Gi", "1000Gi"]);
  world.volumeGrowth = "done";
  world.editSpec(sized("100Gi"));
  await stage.settle("the size that was meant");
  assert.deepEqual(requestsIn(stage), ["100Gi", "100Gi", "100Gi"]);
  world.editSpec(sized("10Gi"));
  await stage.settle("less than the volumes have");
  assert.match(
    degradedIn(stage),
    /^Misconfigured: spec.storage.size is 10Gi, but the volume of data-demo-0 has 100Gi/,
  );
  assert.deepEqual(requestsIn(stage), ["100Gi", "100Gi", "100Gi"]);
});
