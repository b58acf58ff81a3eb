/** Tests growing, mistyping and correcting `spec.storage.size`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { conditionOf, install, type Stage } from "./scenario.test-kit.ts";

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

function statusesIn(stage: Stage): readonly string[] {
  return ["Ready", "Degraded", "Stalled"].map((type) => conditionOf(stage, type).status);
}

/** Each way in which growth ends early, and the seconds until it's Degraded and Stalled. */
const failures = [
  [{ stage: "infeasible", error: "too large" }, /can't grow .*: too large/, 0, 60],
  [{ stage: "volume", error: "no Secret" }, /hasn't grown from 1Gi to 2Gi: no Secret/, 60, 360],
  [{ stage: "volume" }, /the storage provider/, 300, 600],
  [{ stage: "fileSystem" }, /restart the pod/, 300, 600],
  ["pending", /no controller/, 300, 600],
] as const;

for (const [growth, message, degradedSeconds, stalledSeconds] of failures) {
  test(`a store isn't Ready while a volume doesn't grow, and says why: ${JSON.stringify(growth)}`, async () => {
    const stage = await install({ ...sized("1Gi"), replicas: 1 });
    const { world } = stage;
    world.volumeGrowth = growth;
    world.editSpec(sized("2Gi"));
    await stage.passes(6);
    assert.equal(conditionOf(stage, "Ready").status, "False");
    assert.match(conditionOf(stage, "Ready").message, message);
    assert.equal(conditionOf(stage, "Degraded").status, degradedSeconds === 0 ? "True" : "False");
    world.tick(degradedSeconds * 1000);
    await stage.pass();
    assert.deepEqual(statusesIn(stage), ["False", "True", "False"]);
    assert.match(degradedIn(stage), message);
    world.tick((stalledSeconds - degradedSeconds) * 1000);
    await stage.pass();
    assert.deepEqual(statusesIn(stage), ["False", "True", "True"]);
    Object.assign(world.kubernetes.claimAt(0) ?? {}, { capacity: "2Gi", resize: undefined });
    await stage.settle("the volume has grown");
    assert.deepEqual(statusesIn(stage), ["True", "False", "False"]);
  });
}

test("after a failed growth, the former size makes the store Ready, but the claim is still reported", async () => {
  const stage = await install({ ...sized("1Gi"), replicas: 1 });
  stage.world.volumeGrowth = { stage: "infeasible", error: "too large" };
  stage.world.editSpec(sized("2Gi"));
  await stage.passes(6);
  stage.world.editSpec(sized("1Gi"));
  await stage.settle("the former size");
  assert.deepEqual(statusesIn(stage), ["True", "True", "False"]);
});
