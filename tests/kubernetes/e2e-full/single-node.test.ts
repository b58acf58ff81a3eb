/** Tests a store of one member whose volume can't grow, or whose pod keeps crashing. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KubeItem } from "../harness/kube.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import { describeStatus } from "../harness/store.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";

const stage = setStage("single-node");
const patience = { withinMs: 180_000 };

/** Returns a copy of the default storage class, whose driver lacks a Secret to expand volumes. */
async function classThatFailsToGrow(name: string): Promise<object> {
  const { kube, namespace } = stage();
  const isDefault = ({ metadata }: KubeItem): boolean =>
    metadata.annotations?.["storageclass.kubernetes.io/is-default-class"] === "true";
  const original = (await kube.list("/apis/storage.k8s.io/v1/storageclasses")).find(isDefault);
  const parameters = {
    "csi.storage.k8s.io/controller-expand-secret-name": "absent",
    "csi.storage.k8s.io/controller-expand-secret-namespace": namespace,
  };
  const kind = { apiVersion: "storage.k8s.io/v1", kind: "StorageClass" };
  return { ...original, ...kind, metadata: { name }, parameters };
}

test("a store whose volume has failed to grow isn't Ready, and says why", {
  timeout: 600_000,
}, async (t) => {
  const { kube, namespace } = stage();
  const storageClassName = `${namespace}-fixed`;
  await kube.apply(await classThatFailsToGrow(storageClassName));
  t.after(() => kube.kubectl(["delete", "storageclass", storageClassName]));
  const store = stage().store("small");
  await store.create({ replicas: 1, storage: { size: "512Mi", storageClassName } });
  await store.settles();
  await store.change({ storage: { size: "1Gi" } });
  const isReported = async (): Promise<true | NotYet> => {
    const [ready, degraded] = [await store.condition("Ready"), await store.condition("Degraded")];
    const namesClaim = degraded?.status === "True" && degraded.message.includes("data-small-0");
    return (
      (ready?.status === "False" && namesClaim) || new NotYet(describeStatus(await store.status()))
    );
  };
  await becomes("the status reports the volume", isReported, patience);
  await store.delete();
});

test("a single node that keeps crashing doesn't block a drain", { timeout: 600_000 }, async (t) => {
  const { kube } = stage();
  const store = stage().store("crashing");
  await store.create({ replicas: 1 });
  await store.settles();
  // The operator's program exits at once in a node's pod, where it lacks its settings.
  await store.change({ image: stage().images.operator });
  const crashing = await becomes(
    "the pod has crashed",
    async () => {
      const [pod] = await store.pods();
      const hasCrashed = (pod?.status.containerStatuses?.[0]?.restartCount ?? 0) > 0;
      return pod !== undefined && hasCrashed ? pod : new NotYet(JSON.stringify(pod?.status));
    },
    patience,
  );
  const node = crashing.spec.nodeName ?? assert.fail("the pod has no machine");
  t.after(() => kube.kubectl(["uncordon", node]));
  const flags = ["--delete-emptydir-data", "--timeout=90s", `--pod-selector=${store.selector}`];
  await kube.kubectl(["drain", node, ...flags]);
  assert.notEqual((await store.uids()).get("crashing-0"), crashing.metadata.uid);
});
