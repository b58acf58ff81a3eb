/** A KVCluster or its StatefulSet is deleted, recreated or scaled, and no state is lost. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { at } from "../../../operator/src/kube/client/decode-json.ts";
import { conditionOf, plan } from "../../../operator/src/model/index.ts";
import type { Planner } from "../../../operator/src/reconcile/index.ts";
import { makeSpec } from "../../../operator/testing/model/plan.ts";
import { STATEFUL_SET, type World } from "../../../operator/testing/world/world.ts";
import { install, type Stage } from "./scenario.test-kit.ts";
import { loseVolume } from "./scenarios.test-kit.ts";

const DAY_MS = 86_400_000;
/** Simulated nodes only have plain HTTP addresses. */
const tls = { ...makeSpec().tls, mode: "Operator", acceptPlainHttp: true } as const;

function storage(whenDeleted: "Retain" | "Delete", size = "1Gi") {
  return { size, retention: { whenDeleted, whenScaled: "Delete" } } as const;
}

function publishedCa({ children }: World): unknown {
  return at(children.get("ConfigMap/demo-ca"), "data", "ca.crt");
}

function podUids({ kubernetes }: World): readonly string[] {
  return kubernetes.pods.map(({ uid }) => uid).toSorted();
}

for (const deletion of ["delete", "orphan"] as const) {
  const recreate = async (stage: Stage, spec = stage.world.cluster.spec): Promise<void> => {
    stage.world[deletion]();
    stage.world.create(spec);
    await stage.settle("the recreation");
  };

  test(`a KVCluster that is deleted (${deletion}) and recreated keeps its old and new CAs and its certificates`, async () => {
    const stage = await install({ tls }, { lateBy: 3 });
    const { world } = stage;
    world.tick(2_500 * DAY_MS);
    await stage.settle("the renewal of the CA");
    const before = world.certificates.observe();
    const { spec } = world.cluster;
    assert.equal(publishedCa(world), "ca-2\nca-1\n");
    world[deletion]();
    assert.equal(publishedCa(world), "ca-2\nca-1\n", "applications can still mount it");
    world.create(spec);
    await stage.settle("the recreation");
    assert.deepEqual(world.certificates.observe(), before);
  });

  test(`a KVCluster that is deleted (${deletion}) and recreated keeps its image, even if the operator's default changed`, async () => {
    let image = "kv:1";
    const upgradable: Planner = (observed, defaults) => plan(observed, { ...defaults, image });
    const stage = await install({}, { plan: upgradable });
    const { world } = stage;
    image = "kv:2";
    await recreate(stage);
    world.editSpec({ replicas: 0 });
    await stage.settle("hibernation");
    await recreate(stage);
    world.editSpec({ replicas: 3 });
    await stage.settle("waking up");
    assert.deepEqual(
      world.kubernetes.pods.map((pod) => pod.image),
      ["kv:1", "kv:1", "kv:1"],
    );
  });

  test(`after a KVCluster is deleted (${deletion}) and recreated, earlier member replacements count against the daily limit`, async () => {
    const stage = await install({});
    loseVolume(1)(stage.world);
    await stage.settle("the replacement");
    const before = stage.world.cluster.status?.replacements;
    assert.equal(before?.length, 1);
    await recreate(stage);
    assert.deepEqual(stage.world.cluster.status?.replacements, before);
  });

  test(`recreating a KVCluster (${deletion}) doesn't postpone the next encryption key rotation`, async () => {
    const stage = await install({ encryption: { rotateEvery: "720h" } });
    const { world } = stage;
    const secret = world.secrets.get("demo-keyring") ?? assert.fail("no key ring");
    const keyRing = { active: "b", keys: ["a", "b"], isWrapped: false, createdAt: world.now };
    world.secrets.set(secret.name, { ...secret, keyRing });
    await stage.settle("a rotation");
    const before = world.cluster.status?.encryption;
    assert.equal(before?.activeKey, "b");
    await recreate(stage);
    assert.deepEqual(world.cluster.status?.encryption, before);
  });
}

test("a KVCluster that is recreated after an orphaning delete restarts no pod and keeps its disruption budget", async () => {
  const stage = await install({});
  const { world } = stage;
  world.restartPods();
  await stage.settle("the restart");
  const pods = podUids(world);
  world.webhook = (object) => {
    assert.notEqual(at(object, "spec", "maxUnavailable"), "100%");
    return object;
  };
  world.orphan();
  world.deleteChild(STATEFUL_SET);
  world.create();
  for (let pass = 0; pass < 3; pass += 1) {
    const result = await stage.pass();
    assert.deepEqual(result !== "killed" && result.type === "reconciled" && result.failures, []);
  }
  await stage.settle("the adoption");
  assert.deepEqual(podUids(world), pods);
});

test("the CA's Secrets are kept or deleted according to the latest whenDeleted, even after TLS was disabled", async () => {
  const stage = await install({ tls, storage: storage("Delete") });
  const { world } = stage;
  world.editSpec({ storage: storage("Retain") });
  await stage.settle("Retain");
  assert.deepEqual([...world.certificates.secrets.values()], [false, false, false]);
  world.editSpec({ storage: storage("Delete") });
  await stage.settle("Delete");
  assert.deepEqual([...world.certificates.secrets.values()], [true, true, true]);
  world.editSpec({ storage: storage("Retain"), tls: makeSpec().tls });
  await stage.settle("no TLS");
  world.delete();
  assert.equal(publishedCa(world), "ca-1\n");
});

test("with whenDeleted: Delete, the CA is deleted together with the KVCluster", async () => {
  const { world } = await install({ tls, storage: storage("Delete") });
  world.delete();
  assert.deepEqual([publishedCa(world), world.certificates.secrets.size], [undefined, 0]);
});

test("a KVCluster that is recreated on retained but empty volumes doesn't silently bootstrap a new store", async () => {
  const stage = await install({});
  const { world } = stage;
  world.delete();
  world.loseData();
  world.create();
  await stage.settle("the recreation");
  assert.equal(world.store.bootstraps, 1);
  assert.match(
    conditionOf(world.cluster.status, "Progressing")?.message ?? "",
    /volume claims held cluster c+1.* annotate pvc data-demo-0 .* kvcluster.io\/saved-status-/,
  );
});

const recreations: Readonly<Record<string, (world: World) => void>> = {
  "by the user": (world) => world.deleteChild(STATEFUL_SET),
  "for larger volumes": (world) => world.editSpec({ storage: storage("Retain", "2Gi") }),
};

for (const [how, recreate] of Object.entries(recreations)) {
  test(`a requested rolling restart happens exactly once, even if the StatefulSet is recreated ${how}`, async () => {
    const stage = await install({ updatePolicy: { pause: true } }, { lateBy: 3 });
    const { world } = stage;
    world.restartPods();
    await stage.settle("a paused restart");
    recreate(world);
    await stage.settle("the recreation");
    world.editSpec({ updatePolicy: { pause: false } });
    await stage.settle("the restart");
    assert.equal(world.restartsByUs, 3);
    world.deleteChild(STATEFUL_SET);
    await stage.settle("another recreation");
    assert.equal(world.restartsByUs, 3);
  });
}

for (const replicas of [0, 1, 6]) {
  test(`a StatefulSet that a user scales to ${replicas} is scaled back`, async () => {
    const stage = await install({});
    stage.world.scaleStatefulSet(replicas);
    stage.world.tick();
    await stage.settle("the correction");
    assert.equal(stage.world.kubernetes.statefulSet?.replicas, 3);
    assert.equal(stage.world.kubernetes.pods.filter(({ isReady }) => isReady).length, 3);
  });
}
