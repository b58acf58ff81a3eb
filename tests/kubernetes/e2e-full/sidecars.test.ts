/** A sidecar crashes in every pod: the quorum is healthy, and the Service has no endpoints. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Condition } from "../../../operator/src/model/index.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import { describeStatus, type Store } from "../harness/store.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";

const SCRIPT = 'trap "exit 0" TERM; while [ "$(cat /c/state)" = good ]; do sleep 2; done; exit 1';
const podTemplate = {
  volumes: [{ name: "shipper", configMap: { name: "shipper" } }],
  containers: [
    {
      name: "log-shipper",
      image: "docker.io/library/busybox:1",
      command: ["sh", "-c", SCRIPT],
      // The probe keeps the crashing sidecar from being briefly ready after each restart.
      readinessProbe: { exec: { command: ["grep", "-q", "good", "/c/state"] }, periodSeconds: 2 },
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
      volumeMounts: [{ name: "shipper", mountPath: "/c" }],
    },
  ],
};

let store: Store;
setStage("sidecars", {
  prepare: async (it) => {
    store = it.store("kv");
    await setSidecarState("good");
    await store.create({ podTemplate });
    await store.settles();
  },
});

async function setSidecarState(state: "good" | "bad"): Promise<void> {
  const metadata = { name: "shipper", namespace: store.namespace };
  await store.kube.apply({ apiVersion: "v1", kind: "ConfigMap", metadata, data: { state } });
}

function conditionBecomes(type: Condition["type"], expected: string): Promise<Condition> {
  return becomes(
    `${type} is ${expected}`,
    async () => {
      const status = await store.status();
      const condition = status.conditions?.find((one) => one.type === type);
      if (condition !== undefined && `${condition.status} ${condition.reason}` === expected) {
        return condition;
      }
      return new NotYet(describeStatus(status));
    },
    { withinMs: 360_000, everyMs: 1_000 },
  );
}

test("the status reports an outage from a crashing sidecar, and names the container", {
  timeout: 720_000,
}, async () => {
  await setSidecarState("bad");
  await conditionBecomes("Available", "False NoEndpoints");
  await conditionBecomes("Degraded", "True PodFailing");
  const { message } = await conditionBecomes("Stalled", "True PodFailing");
  assert.match(message, /container log-shipper/);
});

test("removing a crashing sidecar from the spec makes the store Ready again", {
  timeout: 420_000,
}, async () => {
  const claims = (await store.claims()).map(({ metadata }) => metadata.uid);
  await store.change({ podTemplate: { containers: null } });
  const seen = await becomes(
    "the correction is rolled out",
    async () => {
      const { metadata, status } = await store.resource();
      const holds = (type: Condition["type"]): boolean =>
        status?.observedGeneration === metadata.generation &&
        status.conditions?.find((one) => one.type === type)?.status === "True";
      if (holds("Stalled")) return describeStatus(status);
      return holds("Ready") ? "Ready" : new NotYet(describeStatus(status));
    },
    { withinMs: 300_000, everyMs: 500 },
  );
  assert.equal(seen, "Ready", "Helm would fail the upgrade that carries the correction");
  await store.settles();
  assert.deepEqual(
    (await store.claims()).map(({ metadata }) => metadata.uid),
    claims,
  );
});
