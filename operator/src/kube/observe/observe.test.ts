import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_UID, clusterWith, live } from "../../../testing/kube/kube-fixtures.ts";
import { resources } from "../client/resources.ts";
import { observeClaim } from "./claim.ts";
import { observePod } from "./pod.ts";
import { observeStatefulSet } from "./stateful-set.ts";

const runningStatus = {
  phase: "Running",
  podIP: "10.0.0.7",
  conditions: [
    { type: "PodScheduled", status: "True" },
    { type: "Ready", status: "True", lastTransitionTime: "2026-01-01T00:05:00Z" },
  ],
  containerStatuses: [
    {
      name: "node",
      restartCount: 2,
      state: { running: {} },
      started: true,
    },
  ],
};

function podWith(status: object, metadata: object = {}) {
  return observePod(
    "store",
    live(resources.pod, "store-2", {
      metadata: { labels: { "controller-revision-hash": "store-abc" }, ...metadata },
      spec: {
        nodeName: "worker-1",
        containers: [
          { name: "sidecar", image: "mesh:1" },
          { name: "node", image: "kv:2" },
        ],
      },
      status,
    }),
  );
}

test("a pod with TLS is observed with the Secret of its certificate", () => {
  const volumes = [{ name: "node-tls", secret: { secretName: "store-certificate" } }];
  const annotations = { "kvcluster.io/scheme": "https" };
  const pod = live(resources.pod, "store-0", { metadata: { annotations }, spec: { volumes } });
  const { scheme, certificateSecret } = observePod("store", pod) ?? {};
  assert.deepEqual([scheme, certificateSecret], ["https", "store-certificate"]);
});

test("a running pod is observed with every field that the planner reads", () => {
  assert.deepEqual(podWith(runningStatus), {
    name: "store-2",
    ordinal: 2,
    uid: "uid-store-2",
    revision: "store-abc",
    ip: "10.0.0.7",
    nodeName: "worker-1",
    phase: "Running",
    isReady: true,
    readySince: Date.parse("2026-01-01T00:05:00Z"),
    deletingUntil: null,
    isStarted: true,
    isKubeletSilent: false,
    problem: null,
    image: "kv:2",
    createdAt: Date.parse("2026-01-01T00:00:00Z"),
  });
});

test("a pod that isn't Ready although its containers are is observed as having an unresponsive kubelet", () => {
  const conditions = (ready: string, containers: string): object => ({
    ...runningStatus,
    conditions: [
      { type: "Ready", status: ready },
      { type: "ContainersReady", status: containers },
    ],
  });
  assert.equal(podWith(conditions("False", "True"))?.isKubeletSilent, true);
  assert.equal(podWith(conditions("False", "False"))?.isKubeletSilent, false);
  assert.equal(podWith(conditions("True", "True"))?.isKubeletSilent, false);
});

test("a crashing sidecar is named, and distinguished from a crashing node", () => {
  const state = { waiting: { reason: "CrashLoopBackOff" } };
  const crashing = { state, lastState: { terminated: { exitCode: 1 } }, started: false };
  const seen = (...containerStatuses: readonly object[]): unknown => {
    const pod = podWith({ ...runningStatus, containerStatuses });
    return [pod?.problem, pod?.isSidecarProblem];
  };
  assert.deepEqual(seen({ name: "sidecar", ...crashing }, ...runningStatus.containerStatuses), [
    "CrashLoopBackOff: exit code 1 (container sidecar)",
    true,
  ]);
  assert.deepEqual(seen({ name: "node", ...crashing }), [
    "CrashLoopBackOff: exit code 1",
    undefined,
  ]);
});

test("the operator treats an unbound claim as empty unless it has a source", () => {
  const claimWith = (fields: Record<string, object>) =>
    observeClaim(clusterWith(), live(resources.claim, "data-store-0", fields));
  assert.equal(claimWith({ status: { phase: "Bound" } })?.isUnprovisioned, undefined);
  assert.equal(claimWith({})?.isUnprovisioned, true);
  const spec = { dataSource: { kind: "VolumeSnapshot", name: "monday" } };
  assert.equal(claimWith({ spec })?.isUnprovisioned, undefined);
});

test("a newly created pod has no address and isn't ready", () => {
  const pod = podWith({});
  assert.deepEqual(
    [pod?.phase, pod?.ip, pod?.isReady, pod?.problem],
    ["Unknown", null, false, null],
  );
  assert.equal(pod?.readySince, Date.parse("2026-01-01T00:00:00Z"));
});

test("a terminating pod reports when its grace period ends", () => {
  const pod = podWith(runningStatus, { deletionTimestamp: "2026-01-01T01:00:00Z" });
  assert.equal(pod?.deletingUntil, Date.parse("2026-01-01T01:00:00Z"));
});

test("the description of a pod's problem starts with its reason", () => {
  const waiting = (reason: string, message?: string): object => ({
    phase: "Running",
    containerStatuses: [{ name: "node", state: { waiting: { reason, message } } }],
  });
  const cases: readonly (readonly [object, string | null])[] = [
    [waiting("ContainerCreating"), null],
    [waiting("CrashLoopBackOff", "back-off 10s"), "CrashLoopBackOff: back-off 10s"],
    [waiting("ImagePullBackOff"), "ImagePullBackOff"],
    [
      { initContainerStatuses: [{ state: { waiting: { reason: "ErrImagePull" } } }] },
      "ErrImagePull",
    ],
    [{ initContainerStatuses: [{ state: { terminated: { exitCode: 0 } } }] }, null],
    [
      { containerStatuses: [{ state: { terminated: { exitCode: 137, reason: "OOMKilled" } } }] },
      "OOMKilled: exit code 137",
    ],
    [{ phase: "Failed", reason: "Evicted", message: "disk pressure" }, "Evicted: disk pressure"],
    [
      {
        phase: "Pending",
        conditions: [
          { type: "PodScheduled", status: "False", reason: "Unschedulable", message: "0/3 nodes" },
        ],
      },
      "Unschedulable: 0/3 nodes",
    ],
  ];
  for (const [status, problem] of cases) assert.equal(podWith(status)?.problem, problem);
});

test("a crash loop is described identically during the backoff and during a restart attempt", () => {
  const crashed = (minutes: number, state: object): object => ({
    phase: "Running",
    containerStatuses: [
      {
        name: "node",
        started: false,
        state,
        lastState: {
          terminated: {
            exitCode: 2,
            startedAt: "2026-01-01T00:00:00Z",
            finishedAt: `2026-01-01T00:${String(minutes).padStart(2, "0")}:00Z`,
          },
        },
      },
    ],
  });
  const waiting = { waiting: { reason: "CrashLoopBackOff", message: "back-off 40s" } };
  for (const state of [waiting, { running: {} }, { terminated: { exitCode: 2 } }]) {
    assert.equal(podWith(crashed(9, state))?.problem, "CrashLoopBackOff: exit code 2");
  }
  assert.equal(podWith(crashed(10, { running: {} }))?.problem, null, "it ran for long before");
});

test("pods and claims that have the cluster's labels but not its names are ignored", () => {
  assert.equal(observePod("store", live(resources.pod, "store-debug")), null);
  assert.equal(observePod("store", live(resources.pod, "other-0")), null);
  const cluster = clusterWith();
  for (const name of ["data-store-x", "backup-store-0", "store-0", "data-other-0"]) {
    assert.equal(observeClaim(cluster, live(resources.claim, name)), null, name);
  }
});

test("the operator records a volume claim's requested size, its capacity and whether the KVCluster owns it", () => {
  const spec = { resources: { requests: { storage: "2Gi" } } };
  const status = { phase: "Bound", capacity: { storage: "1Gi" } };
  const owner = { apiVersion: "a/v1", kind: "KVCluster", name: "store", uid: CLUSTER_UID };
  const claim = (metadata: object): ReturnType<typeof observeClaim> =>
    observeClaim(clusterWith(), live(resources.claim, "data-store-1", { metadata, spec, status }));
  const { lacks, ...observed } = claim({ ownerReferences: [owner] }) ?? assert.fail();
  assert.match(lacks?.[0]?.message ?? "", /^metadata.annotations is absent, wanted .*argocd/);
  assert.deepEqual(observed, {
    name: "data-store-1",
    ordinal: 1,
    uid: "uid-data-store-1",
    phase: "Bound",
    requested: "2Gi",
    capacity: "1Gi",
    isDeleting: false,
    isOwned: true,
    hasDeletedOwner: false,
    isForRestore: false,
    generation: 1,
    isSuperseded: false,
    isEmpty: false,
    createdAt: Date.parse("2026-01-01T00:00:00Z"),
  });
  const other = claim({ ownerReferences: [{ ...owner, uid: "uid-of-an-earlier-store" }] });
  assert.deepEqual([other?.isOwned, other?.hasDeletedOwner], [false, true]);
  const backup = claim({ ownerReferences: [{ ...owner, kind: "Backup", uid: "uid-of-b" }] });
  assert.equal(backup?.hasDeletedOwner, false);
  assert.equal(claim({ deletionTimestamp: "2026-01-01T01:00:00Z" })?.isDeleting, true);
});

test("a volume claim's generation is parsed from its name, and its recovery state from its annotations", () => {
  const claim = (name: string, annotations = {}): ReturnType<typeof observeClaim> =>
    observeClaim(clusterWith(), live(resources.claim, name, { metadata: { annotations } }));
  assert.deepEqual(
    [claim("data12-store-3")?.generation, claim("data12-store-3")?.ordinal],
    [12, 3],
  );
  for (const template of ["data0", "data1", "data02", "data2x", "logs", "logs2"]) {
    assert.equal(claim(`${template}-store-0`), null, template);
  }
  const pending = { "kvcluster.io/recovery-subject": "s" };
  assert.deepEqual(claim("data2-store-0", pending)?.salvage, { subject: "s", recovered: null });
  const ids = { "kvcluster.io/recovered-from": "a", "kvcluster.io/recovered-as": "b" };
  const committed = claim("data2-store-0", { ...pending, ...ids });
  assert.deepEqual(committed?.salvage?.recovered, { from: "a", to: "b" });
});

test("a StatefulSet's updateRevision is ignored until its observedGeneration matches its generation", () => {
  const set = (observedGeneration: number): ReturnType<typeof observeStatefulSet> =>
    observeStatefulSet(
      live(resources.statefulSet, "store", {
        metadata: { generation: 4 },
        spec: {
          replicas: 3,
          template: { spec: { containers: [{ name: "node", image: "kv:2" }] } },
          volumeClaimTemplates: [
            {
              metadata: { name: "data" },
              spec: { resources: { requests: { storage: "1Gi" } } },
            },
          ],
        },
        status: { observedGeneration, updateRevision: "store-abc" },
      }),
    );
  assert.deepEqual(set(4), {
    uid: "uid-store",
    replicas: 3,
    generation: 4,
    observedGeneration: 4,
    volumeGeneration: 1,
    updateRevision: "store-abc",
    image: "kv:2",
    claimSize: "1Gi",
    isDeleting: false,
  });
  assert.equal(set(3).updateRevision, null);
});
