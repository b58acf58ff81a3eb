/** Values that the planner's tests start from. */
import type { KVCluster, KVClusterSpec } from "../../src/model/api/types.ts";
import { requestedClassOf } from "../../src/model/desired/stateful-set.ts";
import { CLASS_ANNOTATION } from "../../src/model/names.ts";
import type { OperatorDefaults } from "../../src/model/observed.ts";
import type { KubeAction } from "../../src/model/plan/action.ts";
import type { ChildrenPlanner } from "../../src/model/plan/children/children.ts";

export const defaults: OperatorDefaults = {
  image: "kv:1",
  operatorNamespace: "kvcluster-system",
  operatorLabels: {},
};

export function makeSpec(changes: Partial<KVClusterSpec> = {}): KVClusterSpec {
  const none = { enabled: false, labels: {} };
  return {
    replicas: 3,
    imagePullPolicy: "IfNotPresent",
    bootstrap: {},
    storage: { size: "1Gi", retention: { whenDeleted: "Retain", whenScaled: "Delete" } },
    resources: {},
    auth: {
      serviceAccountTokens: true,
      audiences: [],
      issuers: [],
      users: [],
      policies: [],
      quotas: [],
    },
    encryption: {},
    tls: {
      mode: "Disabled",
      acceptPlainHttp: false,
      hosts: [],
      certificateLifetime: "2160h",
    },
    service: { type: "ClusterIP", allowPlainHttp: false, annotations: {}, labels: {} },
    serviceAccount: { annotations: {} },
    monitoring: {
      serviceMonitor: { ...none, interval: "30s" },
      prometheusRule: none,
      dashboard: none,
    },
    etcd: { enabled: false },
    networkPolicy: { enabled: false, clients: [] },
    raft: { electionTimeoutMs: 1000, heartbeatIntervalMs: 100, snapshotCatchupEntries: 10_000 },
    repair: { enabled: true, replaceAfterSeconds: 60, replacementsPerDayMax: 3 },
    logLevel: "info",
    podTemplate: { labels: {}, annotations: {} },
    updatePolicy: { pause: false },
    paused: false,
    ...changes,
  };
}

export function makeCluster(
  spec: Partial<KVClusterSpec> = {},
  status?: KVCluster["status"],
): KVCluster {
  return {
    metadata: {
      name: "demo",
      namespace: "test",
      uid: "uid-demo",
      generation: 1,
      resourceVersion: "1",
      creationTimestamp: "2026-01-01T00:00:00Z",
    },
    spec: makeSpec(spec),
    ...(status === undefined ? {} : { status }),
  };
}

/** A test planner that updates only the StatefulSet, when its replicas, image or class change. */
export const planStatefulSetOnly: ChildrenPlanner = ({ statefulSet, cluster }, _, wants) => {
  const requestedClass = requestedClassOf(cluster);
  const hasClass = (statefulSet?.requestedClass ?? requestedClass) === requestedClass;
  const isCurrent =
    statefulSet?.replicas === wants.replicas && statefulSet.image === wants.image && hasClass;
  if (isCurrent) return { actions: [], errors: [], mutated: [] };
  const { name, namespace } = cluster.metadata;
  const template = { spec: { containers: [{ image: wants.image }] } };
  const claim = {
    metadata: { annotations: { [CLASS_ANNOTATION]: requestedClass } },
    spec: { storageClassName: cluster.spec.storage.storageClassName },
  };
  const spec = { replicas: wants.replicas, template, volumeClaimTemplates: [claim] };
  const object = {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { name, namespace },
    spec,
  };
  const action: KubeAction =
    statefulSet === null || hasClass
      ? { type: "apply", object, why: "test" }
      : { type: "orphanStatefulSet", uid: statefulSet.uid, object, why: "test" };
  return { actions: [action], errors: [], mutated: [] };
};
