/** Tests each reason of each status condition with a scenario that causes it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { makeSpec, planStatefulSetOnly } from "../../../../testing/model/plan.ts";
import { CLUSTER_ID, NOW, observe, type Scene } from "../../../../testing/model/scene.ts";
import type { Condition, KVClusterStatus } from "../../api/types.ts";
import { createPlanner } from "../plan.ts";
import { conditionReasons } from "./reasons.ts";

const defaults = { image: "kv:1", operatorNamespace: "system", operatorLabels: {} };
const planner = createPlanner(planStatefulSetOnly);
const faultyPlanner = createPlanner(() => ({
  actions: [],
  mutated: [],
  errors: ["Secret demo-auth is gone"],
}));

function conditionsOf(scene: Scene, plan = planner): readonly Condition[] {
  return plan(observe(scene), defaults).status.conditions ?? [];
}

function given(type: Condition["type"], reason: string, status: Condition["status"]): Condition {
  const lastTransitionTime = "2026-01-01T00:00:00Z";
  return { type, status, reason, message: "", observedGeneration: 1, lastTransitionTime };
}

function before(condition: Condition): KVClusterStatus {
  return {
    clusterId: CLUSTER_ID,
    conditions: [condition],
  };
}

function all(what: "blank" | "unreachable" | "starting"): NonNullable<Scene["nodes"]> {
  return {
    0: what,
    1: what,
    2: what,
  };
}

const members = [0, 1, 2].map(
  (i) => ({ name: `demo-${i}`, nodeId: 10 + i, role: "voter", health: "healthy" }) as const,
);
const remembered = { clusterId: CLUSTER_ID, members };
const notReady = { isReady: false };
const noPodReady = { 0: notReady, 1: notReady, 2: notReady };
const ready = { 0: { isReady: true }, 1: { isReady: true }, 2: { isReady: true } };
const old = { revision: "old" };
const crashing = { ...notReady, problem: "CrashLoopBackOff" };
const retained = { spec: { repair: { ...makeSpec().repair, enabled: false } } };

const lost: Scene = { status: remembered, nodes: all("unreachable"), podChanges: noPodReady };
const foreign: Scene = { status: {}, clusterIds: { 1: "b".repeat(32) } };
const failingRoll: Scene = { nodes: { 2: "unreachable" }, podChanges: { 0: old, 2: crashing } };

const blankMajority: Scene = {
  status: remembered,
  leader: null,
  nodes: { 1: "blank", 2: "blank" },
};
const fullLeader: Scene = { alarms: { 0: "DISK_FULL" } };

const available: Readonly<Record<string, Scene>> = {
  QuorumHealthy: {},
  QuorumLost: lost,
  RecoveryRequired: blankMajority,
  NoEndpoints: { podChanges: noPodReady },
  WritesRejected: fullLeader,
  NoLeader: { leader: null },
  StoreUnreachable: { status: remembered, nodes: all("unreachable"), podChanges: ready },
  NotBootstrapped: { status: {}, nodes: all("blank") },
  WaitingForNodes: {
    ...lost,
    status: { ...remembered, ...before(given("Available", "Hibernated", "False")) },
  },
  Hibernated: { spec: { replicas: 0 }, pods: 0, claims: 3 },
  DataLost: { status: remembered, nodes: all("blank") },
  ForeignData: foreign,
};

const backup = { persistentVolumeClaim: { claimName: "backups", path: "a" }, timeoutSeconds: 60 };
const beforeRestore: Scene = {
  ...{ spec: { bootstrap: { restore: backup } }, status: {} },
  ...{ pods: 0, claims: 0, statefulSet: null },
};

const fastStorage = { ...makeSpec().storage, storageClassName: "fast" };

const progressing: Readonly<Record<string, Scene>> = {
  AsSpecified: {},
  Paused: { spec: { paused: true } },
  Hibernated: { spec: { replicas: 0 }, pods: 0, claims: 3 },
  Restoring: beforeRestore,
  RestoreFailed: { ...beforeRestore, claims: 3 },
  Bootstrapping: { status: {}, nodes: all("blank") },
  ScalingUp: { voters: [0, 1], nodes: { 2: "blank" } },
  ScalingDown: { spec: { replicas: 1 }, pods: 3 },
  ScaleDownBlocked: { spec: { replicas: 2 }, pods: 3, nodes: { 1: "starting" } },
  Rolling: { podChanges: { 2: old } },
  GrowingVolumes: { claimChanges: { 2: { capacity: "1Mi" } } },
  MovingVolumes: { spec: { storage: fastStorage } },
  MoveBlocked: {
    spec: { replicas: 9, storage: fastStorage },
    statefulSet: { requestedClass: "fast" },
  },
  RollPaused: { spec: { updatePolicy: { pause: true } }, podChanges: { 2: old } },
  RollFailing: failingRoll,
  Replacing: { nodes: { 2: "blank" } },
  Repairing: { statefulSet: { image: "kv:0" }, spec: { image: "kv:1" } },
  WaitingForNodes: { nodes: { 2: "starting" } },
  MemberRolledBack: { nodes: { 2: "rolledBack" } },
  RecoveryRequired: blankMajority,
};

const degraded: Readonly<Record<string, Scene>> = {
  AsExpected: {},
  DataLost: { status: remembered, nodes: all("blank") },
  ForeignData: foreign,
  QuorumLost: lost,
  RestoreFailed: { ...beforeRestore, claims: 3 },
  MemberRolledBack: { nodes: { 2: "rolledBack" } },
  DataKept: {
    claims: 4,
    status: {
      ...remembered,
      history: { index: 0, term: 0, volumes: [] },
      symptoms: [{ name: "DataKept/demo-3", since: "2026-01-01T00:00:00Z" }],
    },
  },
  ClaimDeleted: { claimChanges: { 2: { isDeleting: true } } },
  MemberCorrupt: { nodes: { 2: "corrupt" } },
  MemberIncompatible: { nodes: { 2: "incompatible" } },
  MemberLost: { nodes: { 2: "blank" } },
  ReplacementBlocked: { ...retained, nodes: { 2: "blank" } },
  RollFailing: failingRoll,
  PodFailing: { nodes: { 2: "unreachable" }, podChanges: { 2: crashing } },
  MemberUnhealthy: { nodes: { 2: "starting" } },
  RecoveryRequired: blankMajority,
  DiskFull: fullLeader,
  WritesFailing: { alarms: { 1: "WRITES_FAILING" } },
  VolumeFailing: { claimChanges: { 1: { phase: "Lost" } } },
};

/** This reason is tested in tests/simulation/operator/recovery.test.ts. */
const RECOVERING = "Recovering";
/** These reasons are covered by the tests of shards and of archives. */
const ofFeatures = {
  available: ["ShardUnavailable", "Standby"],
  progressing: ["Resharding", "UpdatingShards", "Standby"],
  degraded: ["ShardDegraded", "ReshardingBlocked", "StandbyBehind", "Replaced", "Demoted"],
};

test("every reason of the Available condition has a test scenario that produces it", () => {
  assert.deepEqual(
    [...Object.keys(available), ...ofFeatures.available, RECOVERING].sort(),
    [...conditionReasons.Available].sort(),
  );
  for (const [reason, scene] of Object.entries(available)) {
    assert.equal(conditionsOf(scene)[0]?.reason, reason);
  }
});

test("each reason of the condition Progressing is reported in its scenario", () => {
  assert.deepEqual(
    [...Object.keys(progressing), ...ofFeatures.progressing, RECOVERING].sort(),
    [...conditionReasons.Progressing].sort(),
  );
  for (const [reason, scene] of Object.entries(progressing)) {
    assert.equal(conditionsOf(scene)[1]?.reason, reason);
  }
});

test("each reason of the condition Degraded is reported in its scenario", () => {
  // These reasons are tested elsewhere, because the planner's scenarios here can't cause them.
  const elsewhere = ["Misconfigured", "ObjectFailing", "ActionFailed"];
  const known = [...Object.keys(degraded), ...elsewhere, ...ofFeatures.degraded, RECOVERING];
  assert.deepEqual(known.sort(), [...conditionReasons.Degraded].sort());
  for (const [reason, scene] of Object.entries(degraded)) {
    assert.equal(conditionsOf(scene)[2]?.reason, reason);
  }
  const faulty = conditionsOf({}, faultyPlanner)[2];
  assert.deepEqual(
    [faulty?.reason, faulty?.message],
    ["Misconfigured", "Secret demo-auth is gone"],
  );
});

test("Ready is True when the store serves as specified, or when the user has paused changes", () => {
  const ready = (scene: Scene): unknown => {
    const [, , , { type, status, reason } = {}] = conditionsOf(scene);
    return [type, status, reason];
  };
  assert.deepEqual(ready({}), ["Ready", "True", "AsSpecified"]);
  for (const [reason, scene] of Object.entries(available)) {
    const isReady = reason === "QuorumHealthy" || reason === "Hibernated";
    assert.equal(conditionsOf(scene)[3]?.status === "True", isReady, reason);
  }
  for (const reason of ["Rolling", "ScalingUp", "Replacing", "Repairing", "WaitingForNodes"]) {
    assert.deepEqual(ready(progressing[reason] ?? {}), ["Ready", "False", reason]);
  }
  for (const reason of ["RollFailing", "ScaleDownBlocked"]) {
    assert.equal(conditionsOf(progressing[reason] ?? {})[3]?.status, "False", reason);
  }
  for (const reason of ["Paused", "RollPaused"]) {
    assert.deepEqual(ready(progressing[reason] ?? {}), ["Ready", "True", reason]);
  }
});

test("a member replacement is counted even if the cluster is hibernated right after it", () => {
  const status = { clusterId: CLUSTER_ID, members };
  const scene = { spec: { replicas: 0 }, pods: 3, status, voters: [0, 1] };
  const planned = planner(observe(scene), defaults);
  assert.equal(planned.status.replacements?.length, 1);
});

test("Ready waits until Kubernetes has seen a changed pod template", () => {
  const statefulSet = { generation: 2, observedGeneration: 1 };
  const ready = conditionsOf({ statefulSet })[3];
  assert.deepEqual([ready?.status, ready?.reason], ["False", "Repairing"]);
});

test("a lost quorum is reported with the voter counts, the unavailable members and a command", () => {
  assert.equal(
    conditionsOf(lost)[0]?.message,
    "0 of 3 voters respond, 2 are needed; demo-0 does not respond; demo-1 does not respond; " +
      "demo-2 does not respond. See: kubectl -n test get pods -o wide -l " +
      "app.kubernetes.io/name=kvcluster,app.kubernetes.io/instance=demo",
  );
});

test("the status reports whether a lost quorum can return without an intervention", () => {
  const verdict = (changes: Scene): readonly string[] => {
    const [available, progressing, , , stalled] = conditionsOf({ ...blankMajority, ...changes });
    return [
      `${available?.reason} ${progressing?.status} ${stalled?.status}`,
      `${stalled?.message}`,
    ];
  };
  const down = { 1: "unreachable", 2: "unreachable" } as const;
  const terminating = { phase: "Pending", isUnprovisioned: true, isDeleting: true } as const;
  const waiting: readonly Scene[] = [
    { nodes: down },
    { nodes: { 1: "blank", 2: "unreachable" } },
    { nodes: { 1: "incompatible", 2: "incompatible" } },
    { nodes: { 1: "blank", 2: "removed" } },
  ];
  // The status lists demo-2 as a learner, but it has been promoted since.
  const learner = { name: "demo-2", nodeId: 12, role: "learner", health: "healthy" } as const;
  const status = { ...remembered, members: [...members.slice(0, 2), learner] };
  assert.equal(verdict({ status, nodes: { 1: "blank" } })[0], "QuorumLost True False");
  const stillLearner = { status, learners: [2], nodes: { 1: "blank" } } as const;
  assert.equal(verdict(stillLearner)[0], "RecoveryRequired False True");
  for (const scene of waiting) assert.equal(verdict(scene)[0], "QuorumLost True False");
  const hopeless: readonly Scene[] = [
    {},
    { nodes: { 1: "blank", 2: "corrupt" } },
    { nodes: { 0: "unreachable", 1: "blank", 2: "blank" } },
    { nodes: down, claimChanges: { 1: { phase: "Lost" }, 2: { phase: "Lost" } } },
    { nodes: down, claimChanges: { 1: { phase: "Lost" }, 2: terminating } },
  ];
  for (const scene of hopeless) {
    const [summary, message = ""] = verdict(scene);
    assert.equal(summary, "RecoveryRequired False True");
    assert.match(message, /volumes of demo-0\. .* kubectl kv recover demo -n test$/);
  }
  const [, message = ""] = verdict({ nodes: { 0: "corrupt", 1: "blank", 2: "blank" } });
  assert.match(message, /No member has usable data: restore a backup.* Keep the volumes of demo-0/);
  const [, corrupt = ""] = verdict({ nodes: { 1: "blank", 2: "corrupt" } });
  assert.match(corrupt, /Keep the volumes of demo-2, .* Don't delete the volumes of demo-0\./);
  assert.equal(verdict({ nodes: all("blank") })[0], "DataLost False True");
});

test("a member's volume counts as lost a minute after its claim is first seen unbound, however old the claim is", () => {
  const unbound = { phase: "Pending", isUnprovisioned: true, createdAt: NOW - 3_600_000 } as const;
  const nodes = { 1: "unreachable", 2: "unreachable" } as const;
  const scene = { ...blankMajority, nodes, claimChanges: { 1: unbound, 2: unbound } };
  const statusAt = (now: number, status: KVClusterStatus): KVClusterStatus =>
    planner({ ...observe({ ...scene, status }), now }, defaults).status;
  const first = statusAt(NOW, remembered);
  const reasons = [0, 59_000, 60_000].map(
    (ms) => statusAt(NOW + ms, first).conditions?.[0]?.reason,
  );
  assert.deepEqual(reasons, ["QuorumLost", "QuorumLost", "RecoveryRequired"]);
});

test("an unready pod is reported as failing after 60 s, even across operator restarts or a clock that was ahead", () => {
  const scene = { podChanges: { 2: notReady } };
  const statusAt = (now: number, status: KVClusterStatus): KVClusterStatus =>
    planner({ ...observe({ ...scene, status }), now }, defaults).status;
  const ahead = statusAt(NOW + 3_600_000, remembered);
  const first = statusAt(NOW, ahead);
  assert.deepEqual(statusAt(NOW + 59_000, first), first);
  assert.equal(statusAt(NOW + 60_000, first).conditions?.[2]?.reason, "PodFailing");
});

test("the cluster is reported as Stalled if the operator repeats the same action for ten minutes without effect", () => {
  // A finalizer keeps the removed member's pod, so every reconcile tries to delete it again.
  const stuck = (uid: string): Scene => ({
    voters: [0, 1],
    nodes: { 2: "unreachable" },
    podChanges: { 2: { uid, deletingUntil: NOW - 1 } },
    claimChanges: { 2: { isDeleting: true } },
  });
  const statusAt = (now: number, scene: Scene, status: KVClusterStatus): KVClusterStatus =>
    planner({ ...observe({ ...scene, status }), now }, defaults).status;
  const stalledOf = ({ conditions }: KVClusterStatus): string =>
    `${conditions?.[4]?.status} ${conditions?.[4]?.reason}`;
  const first = statusAt(NOW, stuck("a"), remembered);
  assert.equal(stalledOf(statusAt(NOW + 599_000, stuck("a"), first)), "False AsExpected");
  const stalled = statusAt(NOW + 600_000, stuck("a"), first);
  assert.equal(stalledOf(stalled), "True Replacing");
  assert.match(stalled.conditions?.[4]?.message ?? "", /demo-2.* no effect for 10 minutes/);
  // Deleting the pod's successor is no progress, but another kind of action is.
  assert.equal(stalledOf(statusAt(NOW + 601_000, stuck("b"), stalled)), "True Replacing");
  const next = statusAt(NOW + 601_000, { voters: [0, 1], nodes: { 2: "blank" } }, stalled);
  assert.equal(stalledOf(next), "False AsExpected");
});

test("a recreated KVCluster inherits the status that is saved on its volume claims only if the cluster ID matches", () => {
  const saved = { image: "kv:0", recoveredFrom: "older", replacements: ["2026-01-01T23:00:00Z"] };
  const statusAfter = (status: KVClusterStatus, scene: Scene, clusterId?: string) => {
    const claim = clusterId === undefined ? {} : { savedStatus: { ...saved, clusterId } };
    return planner(observe({ ...scene, status, claimChanges: { 0: claim } }), defaults).status;
  };
  const inheritedBy = ({ image, recoveredFrom, replacements }: KVClusterStatus) => ({
    ...{ image, recoveredFrom, replacements },
  });
  const nothing = { image: "kv:0", recoveredFrom: undefined, replacements: undefined };
  // The status is first written before any node has responded.
  const starting = statusAfter({}, { nodes: all("starting") }, "earlier");
  assert.deepEqual(inheritedBy(statusAfter(starting, {}, CLUSTER_ID)), saved);
  assert.deepEqual(inheritedBy(statusAfter(starting, {}, "earlier")), nothing);
  // If all nodes are empty, the new KVCluster doesn't inherit the old one's recovery status.
  assert.equal(statusAfter(starting, { nodes: all("blank") }).recoveredFrom, undefined);
});

test("a node that restarts does not make the cluster Degraded", () => {
  const podChanges = { 2: { ...notReady, readySince: NOW - 59_000 } };
  const [, , condition] = conditionsOf({ nodes: { 2: "unreachable" }, podChanges });
  assert.equal(condition?.reason, "AsExpected");
});

test("members keep their last known version, and unreachable members are reported as such", () => {
  const known = members.map((member) => ({ ...member, version: "0.9.0" }));
  const status = { clusterId: CLUSTER_ID, members: known };
  const planned = planner(observe({ status, nodes: { 2: "unreachable" } }), defaults).status;
  assert.deepEqual(
    planned.members?.map(({ name, role, health, version }) => [name, role, health, version]),
    [
      ["demo-0", "leader", "healthy", "1.0.0"],
      ["demo-1", "voter", "healthy", "1.0.0"],
      ["demo-2", "voter", "unreachable", "0.9.0"],
    ],
  );
});

test("the cluster's version is reported once all nodes run the same version", () => {
  const status = { clusterId: CLUSTER_ID, currentVersion: "0.9.0" };
  const observed = observe({ status });
  assert.equal(planner(observed, defaults).status.currentVersion, "1.0.0");
  const nodes = observed.nodes.map((node, i) =>
    i === 0 && node.type === "responded" ? { ...node, version: "1.1.0" } : node,
  );
  assert.equal(planner({ ...observed, nodes }, defaults).status.currentVersion, "0.9.0");
});

test("a problem in the status is also reported once as an Event", () => {
  for (const reason of ["ForeignData", "MemberCorrupt", "MemberIncompatible", "PodFailing"]) {
    const scene = degraded[reason] ?? {};
    const first = planner(observe(scene), defaults);
    const isReported = first.statusEvents.some(
      (one) => one.reason === reason && one.type === "Warning",
    );
    assert.ok(isReported, reason);
    const again = planner(observe({ ...scene, status: first.status }), defaults);
    assert.equal(
      again.statusEvents.some((one) => one.reason === reason),
      false,
      reason,
    );
  }
});
