import assert from "node:assert/strict";
import { test } from "node:test";
import { fullSpec } from "../../../../tests/kubernetes/api/specs.test-kit.ts";
import { childOf, clusterWith, copyOf, inputsWith } from "../../../testing/model/desired.ts";
import { childLabels, childNames, INTENT_ANNOTATION } from "../names.ts";
import { childKey, desiredChildren } from "./children.ts";
import { differsFrom } from "./difference.ts";
import { stableHash } from "./stable-hash.ts";

const withOffers = inputsWith(
  {},
  { capabilities: { serviceMonitor: false, prometheusRule: false } },
);
/** The inputs of an existing cluster, as the last release created it. */
const existing = { ...withOffers, cluster: clusterWith({}, { clusterId: "a" }) };

test("a KVCluster has the expected children, with the pods' dependencies before the StatefulSet", () => {
  assert.deepEqual(desiredChildren(withOffers).map(childKey), [
    "ServiceAccount/store",
    "ConfigMap/store-config",
    "ConfigMap/store-access",
    "Service/store-peers",
    "Service/store",
    "NetworkPolicy/store",
    "PodDisruptionBudget/store",
    "StatefulSet/store",
  ]);
});

test("every child is owned by the KVCluster, and has its labels and the hash of its desired state", () => {
  const inputs = inputsWith(fullSpec);
  for (const child of desiredChildren(inputs)) {
    const { namespace, labels = {}, annotations = {}, ownerReferences } = child.metadata;
    assert.equal(namespace, "shop");
    for (const [name, value] of Object.entries(childLabels("store"))) {
      assert.equal(labels[name], value, `${childKey(child)} ${name}`);
    }
    assert.deepEqual(ownerReferences, [
      {
        apiVersion: "kvcluster.io/v1alpha1",
        kind: "KVCluster",
        name: "store",
        uid: inputs.cluster.metadata.uid,
        controller: true,
        blockOwnerDeletion: true,
      },
    ]);
    assert.match(annotations[INTENT_ANNOTATION] ?? "", /^[0-9a-f]{16}$/);
  }
});

test("children of two clusters in one namespace never get the same name by accident", () => {
  const names = Object.values(childNames("store"));
  assert.ok(names.every((name) => name === "store" || name.startsWith("store-")));
});

test("the desired Kubernetes objects don't depend on the operator's default image or the KVCluster's generation", () => {
  for (const spec of [{}, fullSpec]) {
    const before = inputsWith(spec);
    const after = inputsWith(spec, {
      defaults: { ...before.defaults, image: "kvcluster/node:9.9.9" },
      cluster: {
        ...before.cluster,
        metadata: { ...before.cluster.metadata, resourceVersion: "99", generation: 12 },
        status: { readyReplicas: 3, currentVersion: "9.9.9" },
      },
    });
    assert.deepEqual(desiredChildren(after), desiredChildren(copyOf(before)));
  }
});

/**
 * A change of the pod template restarts every cluster when the operator is upgraded. It must be
 * intentional, and mentioned in the release notes.
 */
test("the pod template of a default cluster is unchanged since the last release", () => {
  const spec = childOf(existing, "StatefulSet/store")["spec"];
  const { template, volumeClaimTemplates } = spec as Record<string, unknown>;
  assert.equal(stableHash({ template, volumeClaimTemplates }), "ec0a67d6c62b1795");
});

test("children that the spec disables aren't created", () => {
  const keys = (spec: object): readonly string[] => desiredChildren(inputsWith(spec)).map(childKey);
  assert.ok(keys({}).includes("NetworkPolicy/store"));
  assert.ok(!keys({ networkPolicy: { enabled: false } }).includes("NetworkPolicy/store"));
});

test("a ServiceMonitor or PrometheusRule is created only if its CRD is installed, but the dashboard needs no CRD", () => {
  const monitors = (spec: object, serviceMonitor: boolean, prometheusRule: boolean): unknown =>
    desiredChildren(inputsWith(spec, { capabilities: { serviceMonitor, prometheusRule } }))
      .map(childKey)
      .slice(8);
  assert.deepEqual(monitors({}, true, true), ["ServiceMonitor/store", "PrometheusRule/store"]);
  assert.deepEqual(monitors({}, false, true), ["PrometheusRule/store"]);
  const off = { serviceMonitor: { enabled: false }, dashboard: { enabled: true } };
  assert.deepEqual(monitors({ monitoring: off }, true, false), ["ConfigMap/store-dashboard"]);
});

test("every relevant field of the spec changes at least one child", () => {
  const changes: readonly object[] = [
    { imagePullPolicy: "Always" },
    { storage: { size: "11Gi" } },
    { storage: { storageClassName: "fast" } },
    { resources: { limits: { memory: "1Gi" } } },
    { auth: { serviceAccountTokens: false } },
    { auth: { audiences: ["x"] } },
    { auth: { policies: fullPolicies } },
    { encryption: { secretName: "mine" } },
    { service: { type: "NodePort" } },
    { service: { annotations: { a: "b" } } },
    { service: { labels: { a: "b" } } },
    { service: { externalTrafficPolicy: "Local" } },
    { service: { nodePort: 30_000 } },
    { serviceAccount: { annotations: { a: "b" } } },
    { networkPolicy: { clients: [{ podSelector: {} }] } },
    { networkPolicy: { egress: [] } },
    { etcd: { enabled: true } },
    { settings: { limits: { keyBytesMax: 100 } } },
    { settings: { storage: { blockCacheBytes: 2_000_000 } } },
    { settings: { compaction: { retentionRevisions: 10 } } },
    { settings: { auth: { tokenLifetimeMaxMs: 3_600_000 } } },
    { raft: { electionTimeoutMs: 900 } },
    { raft: { snapshotCatchupEntries: 900 } },
    { logLevel: "debug" },
    { podTemplate: { labels: { a: "b" } } },
    { podTemplate: { tolerations: [{ operator: "Exists" }] } },
    { podTemplate: { priorityClassName: "high" } },
    { podTemplate: { imagePullSecrets: [{ name: "registry" }] } },
  ];
  const plain = desiredChildren(inputsWith());
  for (const spec of changes) {
    const changed = desiredChildren(inputsWith(spec));
    const differing = changed.filter((child) => {
      const before = plain.find((other) => childKey(other) === childKey(child));
      return before === undefined || differsFrom(child, before) !== null;
    });
    assert.notEqual(differing.length, 0, JSON.stringify(spec));
  }
});

const fullPolicies = clusterWith(fullSpec).spec.auth.policies.map(({ name, grants }) => ({
  name,
  grants,
  serviceAccounts: [{ name: "app" }],
}));
