import assert from "node:assert/strict";
import { test } from "node:test";
import {
  addMember,
  always,
  apply,
  clusterWith,
  codeError,
  deleteClaim,
  deletePod,
  evictPod,
  key,
  OPERATOR_CLASS,
  type Planned,
  Ports,
  partsOf,
  podAt,
  run,
} from "../../testing/reconcile/reconcile.ts";
import type { Action, NodeView, ObservedStatefulSet, Plan } from "../model/index.ts";
import { reconcile } from "./reconcile.ts";

const removal: Action = {
  type: "removeMember",
  member: "demo-1",
  nodeId: 7,
  why: "",
  isReplacement: true,
};

test("Kubernetes objects are repaired before the store is queried, even if it doesn't respond", async () => {
  const ports = new Ports();
  const silent = Promise.withResolvers<readonly NodeView[]>();
  ports.queryNodes = () => {
    ports.calls.push("query nodes");
    return silent.promise;
  };
  const pass = run(ports, always(apply("Service"), apply("ConfigMap")));
  await new Promise((resolve) => setImmediate(resolve));
  assert.deepEqual(ports.calls, [
    "observe cached",
    "apply Service",
    "apply ConfigMap",
    "secret",
    "query nodes",
  ]);
  silent.resolve([]);
  const { done, failures } = await pass;
  assert.deepEqual([done.length, failures.length], [2, 0], "nothing is done twice");
});

test("reconciling a cluster that needs no change writes nothing, and reads objects only from the cache", async () => {
  const ports = new Ports();
  const result = await run(ports, always());
  assert.deepEqual(ports.calls, ["observe cached", "secret", "query nodes"]);
  assert.equal(result.requeueAfterMs, 30_000);
});

test("before an irreversible action such as deleting a pod, the operator plans again with uncached objects", async () => {
  const ports = new Ports();
  const seen: string[] = [];
  const result = await run(ports, ({ pods, nodes }) => {
    seen.push(`${pods[0]?.ip} ${nodes.length}`);
    return { actions: nodes.length === 0 ? [] : [deletePod] };
  });
  assert.deepEqual(seen, ["1.1.1.1 0", "1.1.1.1 1", "1.1.1.1 1"]);
  assert.deepEqual(ports.calls.slice(3), ["read cluster", "observe fresh", "deletePod"]);
  assert.ok(result.requeueAfterMs <= 1_000, "its outcome is looked at soon");
});

test("a node's response is attributed only to the queried pod, not to its replacement", async () => {
  const ports = new Ports();
  ports.queryNodes = async () => {
    ports.freshPods = [podAt(`2.2.2.${ports.calls.length}`)];
    return ports.queried;
  };
  const seen: number[] = [];
  await run(ports, ({ nodes }) => {
    seen.push(nodes.length);
    return { actions: [addMember] };
  });
  assert.deepEqual(seen, [0, 1, 0]);
});

const alarm = {
  ...({ type: "Available", status: "False", reason: "RecoveryRequired", message: "" } as const),
  ...{ observedGeneration: 1, lastTransitionTime: "2026-01-01T00:00:00Z" },
};

test("an alarm from the caches isn't written if the fresh read fails", async () => {
  const ports = new Ports();
  ports.failing.set("observe fresh", codeError("unavailable"));
  await run(ports, () => ({ actions: [], status: { conditions: [alarm] } }));
  assert.deepEqual(
    ports.statuses.flatMap(({ conditions = [] }) => conditions),
    [],
  );
});

test("an alarm from the caches isn't written after a conflict with a newer KVCluster", async () => {
  const ports = new Ports();
  ports.fresh = clusterWith({ image: "kv:2" });
  await run(ports, ({ cluster }) => ({
    actions: [],
    status: cluster === ports.fresh ? { conditions: [alarm] } : { image: "kv:1" },
  }));
  assert.deepEqual(ports.statuses, []);
});

test("an alarm that the status already has costs no fresh read", async () => {
  const ports = new Ports();
  ports.cached = clusterWith({ conditions: [alarm] });
  await run(ports, always());
  assert.ok(!ports.calls.includes("observe fresh"));
});

test("the operator rereads the cluster, bypassing its cache, right before it changes the StatefulSet's replicas", async () => {
  for (const replicas of [2, 4]) {
    const ports = new Ports();
    ports.statefulSet = { replicas: 3 } as ObservedStatefulSet;
    await run(ports, always(apply("StatefulSet", "apps/v1", { replicas })));
    const at = ports.calls.indexOf("apply StatefulSet");
    assert.equal(ports.calls[at - 1], "observe fresh");
  }
});

test("members are still managed when the API server keeps rejecting the pod template", async () => {
  const ports = new Ports();
  ports.failing.set("apply StatefulSet", codeError("invalid"));
  const { failures } = await run(ports, always(apply("StatefulSet", "apps/v1"), addMember));
  assert.ok(ports.calls.includes("store addMember"));
  assert.deepEqual(
    failures.map(({ code }) => code),
    ["invalid"],
  );
});

test("if applying an object that pods need to start fails, the reconcile skips its other actions and reports Degraded", async () => {
  const ports = new Ports();
  ports.failing.set("apply ServiceAccount", codeError("forbidden", "not allowed"));
  const account = { ...apply("ServiceAccount"), isNew: true };
  const { failures } = await run(ports, always(account, apply("Service"), addMember));
  const tried = ["observe cached", "apply ServiceAccount", "secret", "query nodes", "status"];
  assert.deepEqual(ports.calls, tried);
  assert.deepEqual(
    failures.map(({ attempted, code }) => [attempted, code]),
    [["apply ServiceAccount demo", "forbidden"]],
  );
  const degraded = ports.statuses[0]?.conditions?.find(({ type }) => type === "Degraded");
  assert.equal(degraded?.reason, "ActionFailed");
  assert.match(degraded?.message ?? "", /apply ServiceAccount demo \(forbidden\): not allowed/);
});

test("a failure to apply an object that pods don't need doesn't block the reconcile's other actions", async () => {
  for (const code of ["invalid", "forbidden", "unavailable"]) {
    const ports = new Ports();
    ports.failing.set("apply Service", codeError(code, "exceeded quota"));
    ports.failing.set("setOwned", codeError(code));
    const owned = { type: "setOwned", kind: "Secret", name: "demo-auth", isOwned: true } as const;
    const actions = [apply("Service"), owned, apply("PodDisruptionBudget"), addMember];
    const { done } = await run(ports, always(...actions));
    assert.deepEqual(done, ["apply PodDisruptionBudget demo", "add member demo-1"], code);
  }
});

test("the StatefulSet isn't applied if an object that its pods need, such as the ServiceAccount, failed to apply", async () => {
  const ports = new Ports();
  ports.failing.set("apply ServiceAccount", codeError("forbidden"));
  const set = apply("StatefulSet", "apps/v1");
  const { done } = await run(ports, always(apply("ServiceAccount"), set, addMember));
  assert.deepEqual(done, ["add member demo-1"]);
});

test("after one request to the API server times out, the reconcile skips its remaining Kubernetes changes", async () => {
  const ports = new Ports();
  ports.failing.set("apply Service", codeError("timeout"));
  const { done } = await run(ports, always(apply("Service"), apply("PodDisruptionBudget")));
  assert.deepEqual(done, []);
});

test("during a scale-up, a reconcile that gets a 403 for one object is retried after 5 s, without backoff", async () => {
  const retryOf = async (reason: string): Promise<number | undefined> => {
    const ports = new Ports();
    ports.failing.set("apply Service", codeError("forbidden"));
    const reported = { message: "", observedGeneration: 1, lastTransitionTime: "" };
    const conditions = [{ type: "Progressing", status: "True", reason, ...reported }] as const;
    const planned = { actions: [apply("Service")], status: { conditions } };
    return (await run(ports, () => planned)).retryAfterMs;
  };
  assert.equal(await retryOf("ScalingUp"), 5_000);
  assert.equal(await retryOf("Repairing"), undefined);
});

test("an eviction that a disruption budget rejects restarts nothing, and the Event reports that", async () => {
  const ports = new Ports();
  ports.failing.set("evictPod", codeError("disruptionBudget", "needs 2 healthy pods and has 2"));
  const restarting = { type: "Normal", reason: "RestartingPod", note: "restarts demo-1" } as const;
  const planned = { actions: [evictPod], events: [restarting] };
  const rejected = await run(ports, () => planned);
  assert.deepEqual(ports.events, [
    {
      type: "Normal",
      reason: "EvictionRejected",
      note: "Could not evict pod demo-1: needs 2 healthy pods and has 2",
    },
  ]);
  assert.equal(rejected.retryAfterMs, 5_000, "not with backoff from milliseconds");
  const ok = new Ports();
  const done = await run(ok, () => planned);
  assert.deepEqual([ok.events, done.retryAfterMs], [[restarting], undefined]);
  assert.ok(done.requeueAfterMs <= 1_000);
  const other = new Ports();
  other.failing.set("evictPod", codeError("unavailable"));
  assert.equal((await run(other, () => planned)).retryAfterMs, undefined);
});

test("failures of nonessential actions don't block the other actions", async () => {
  const ports = new Ports();
  ports.failing.set("apply ServiceMonitor", codeError("invalid"));
  ports.failing.set("resizeClaim", codeError("forbidden"));
  const { failures } = await run(
    ports,
    always(
      apply("ServiceMonitor", "monitoring.coreos.com/v1"),
      { type: "resizeClaim", claim: "data-demo-0", size: "2Gi" },
      apply("Service"),
      addMember,
    ),
  );
  assert.ok(ports.calls.includes("apply Service"));
  assert.ok(ports.calls.includes("store addMember"));
  assert.equal(failures.length, 2, "each is tried once in a pass");
});

test("if the nodes can't be queried, the reconcile changes no member and reports the failure", async () => {
  const ports = new Ports();
  ports.failing.set("secret", codeError("timeout"));
  const { failures, done } = await run(ports, always(apply("Service"), addMember));
  assert.deepEqual(done, ["apply Service demo"]);
  assert.deepEqual(
    failures.map(({ code }) => code),
    ["timeout"],
  );
});

test("if the nodes can't be queried, the status is kept instead of reporting a lost quorum", async () => {
  const ports = new Ports();
  const reported = { ready: "3/3", observedGeneration: 1, conditions: [] };
  ports.cached = clusterWith(reported);
  ports.fresh = ports.cached;
  ports.failing.set("query nodes", codeError("timeout"));
  const statusEvents = [{ type: "Warning", reason: "QuorumLost", note: "" }] as const;
  const blind = { actions: [], statusEvents, events: statusEvents, status: { ready: "0/3" } };
  const { failures } = await run(ports, () => blind);
  assert.equal(failures[0]?.attempted, "query the nodes");
  assert.deepEqual([ports.statuses, ports.events], [[], []]);
});

test("if the KVCluster changes during a reconcile, the status is recomputed and its Events are recorded before the write", async () => {
  const ports = new Ports();
  const before = clusterWith();
  ports.fresh = { ...before, metadata: { ...before.metadata, generation: 2 } };
  await run(ports, ({ cluster: { metadata } }) => ({
    actions: [],
    events: [{ type: "Normal", reason: "AdmittingMember", note: `of ${metadata.generation}` }],
    statusEvents: [{ type: "Normal", reason: "ScalingUp", note: `of ${metadata.generation}` }],
    status: { observedGeneration: metadata.generation },
  }));
  const { generation } = before.metadata;
  assert.deepEqual(
    ports.events.map(({ reason, note }) => `${reason} ${note}`),
    [`ScalingUp of ${generation}`, `AdmittingMember of ${generation}`, "ScalingUp of 2"],
  );
  assert.deepEqual(ports.calls.slice(-3), ["read cluster", "event ScalingUp", "status"]);
});

test("a claim is deleted only after the store confirms that its node isn't a member", async () => {
  const ports = new Ports();
  await run(ports, always(deleteClaim));
  assert.deepEqual(ports.calls.slice(-2), ["confirm", "deleteClaim"]);

  const member = new Ports();
  member.members = new Set(["demo-0", "demo-2"]);
  const kept = await run(member, always(deleteClaim, deletePod));
  assert.ok(!member.calls.includes("deleteClaim") && !member.calls.includes("deletePod"));
  assert.match(kept.failures[0]?.message ?? "", /demo-2 is a member/);

  const unproven = new Ports();
  unproven.failing.set("confirm", codeError("UNPROVEN"));
  await run(unproven, always(deleteClaim));
  assert.ok(!unproven.calls.includes("deleteClaim"));
});

test("the ID of a new cluster is written to the status at once and never removed", async () => {
  const ports = new Ports();
  ports.result = { type: "bootstrapped", clusterId: "c1" };
  await run(ports, always({ type: "bootstrap", pod: "demo-0" }));
  assert.deepEqual(ports.calls.slice(-2), ["store bootstrap", "status"]);
  assert.equal(ports.statuses[0]?.clusterId, "c1");

  const later = new Ports();
  later.cached = clusterWith({ clusterId: "c1" });
  later.fresh = later.cached;
  await run(later, () => ({ actions: [], status: { ready: "0/3" } }));
  assert.deepEqual(later.statuses, [
    { ready: "0/3", operatorClass: OPERATOR_CLASS, clusterId: "c1" },
  ]);
});

test("a member replacement is recorded in the status before it is executed", async () => {
  const ports = new Ports();
  const status = { replacements: ["2026-01-01T00:00:00Z"] };
  await run(ports, () => ({ actions: [removal], status }));
  assert.deepEqual(ports.calls.slice(-2), ["status", "store removeMember"]);

  const rejected = new Ports();
  rejected.failing.set("status", codeError("unavailable"));
  await run(rejected, () => ({ actions: [removal], status }));
  assert.ok(!rejected.calls.includes("store removeMember"));
});

test("a status that was computed from a stale resource is computed again", async () => {
  const ports = new Ports();
  ports.fresh = clusterWith({ clusterId: "c9" });
  await run(ports, ({ cluster }) => ({
    actions: [],
    status: { ...cluster.status, ready: "1/3" },
  }));
  assert.deepEqual(ports.calls.slice(-3), ["status", "read cluster", "status"]);
  assert.deepEqual(ports.statuses, [
    { operatorClass: OPERATOR_CLASS, clusterId: "c9", ready: "1/3" },
  ]);
});

test("the status is still written if reading the cluster, planning or recording an Event fails", async () => {
  for (const [failing, expected] of [
    ["observe cached", "observe the cluster"],
    ["event Decided", "record the event Decided"],
  ] as const) {
    const ports = new Ports();
    ports.failing.set(failing, codeError("forbidden"));
    const events = [{ type: "Normal", reason: "Decided", note: "" }] as const;
    const plan = (): Planned => ({ actions: [], events, status: { ready: "1/1" } });
    const { failures } = await run(ports, plan);
    assert.equal(ports.statuses.length, 1, failing);
    assert.equal(failures[0]?.attempted, expected);
  }
  const ports = new Ports();
  const { failures } = await run(ports, () => {
    throw new Error("a defect");
  });
  assert.equal(failures[0]?.code, "internal");
  assert.equal(ports.statuses[0]?.conditions?.[0]?.reason, "ActionFailed");
});

test("events are recorded before the status, so that a crash loses none", async () => {
  const ports = new Ports();
  const events = [{ type: "Normal", reason: "ScalingDone", note: "" }] as const;
  await run(ports, () => ({ actions: [], events, status: { ready: "1/1" } }));
  assert.deepEqual(ports.calls.slice(-2), ["event ScalingDone", "status"]);
});

test("a plan may contain only one request to the store, as its last action", async () => {
  for (const actions of [
    [addMember, apply("Service")],
    [addMember, addMember],
  ]) {
    const ports = new Ports();
    const { failures } = await run(ports, always(...actions));
    assert.match(failures[0]?.message ?? "", /an action after add member demo-1/);
    assert.ok(!ports.calls.includes("store addMember"));
  }
});

test("a KVCluster that is deleted, terminating or recreated during a reconcile isn't changed", async () => {
  const parts = (ports: Ports, ...actions: readonly Action[]) => ({
    kube: ports,
    members: ports,
    clock: { now: () => 0 },
    operatorClass: OPERATOR_CLASS,
    defaults: { image: "", operatorNamespace: "", operatorLabels: {} },
    plan: (): Plan => ({ actions, events: [], statusEvents: [], status: {}, requeueAfterMs: 0 }),
  });
  const gone = new Ports();
  gone.cached = null;
  assert.deepEqual(await reconcile(parts(gone), key), { type: "gone" });
  assert.deepEqual(gone.calls, ["forget"]);

  const successor = new Ports();
  const made = clusterWith();
  successor.fresh = { ...made, metadata: { ...made.metadata, uid: "another" } };
  assert.deepEqual(await reconcile(parts(successor, addMember), key), { type: "gone" });
  assert.ok(!successor.calls.some((call) => call.startsWith("store") || call === "status"));
});

test("the operator doesn't remove a member if the KVCluster was deleted or recreated during the reconcile", async () => {
  const ports = new Ports();
  const reads = [ports.cached, null];
  Object.defineProperty(ports, "fresh", { get: () => reads[0] ?? null });
  const write = ports.writeStatus.bind(ports);
  ports.writeStatus = async (...args) => {
    reads.shift();
    await write(...args);
  };
  const parts = partsOf(ports, () => ({ actions: [removal], status: { ready: "1/3" } }));
  assert.deepEqual(await reconcile(parts, key), { type: "gone" });
  assert.ok(!ports.calls.includes("store removeMember"));
});

test("the users are updated after the other actions, even if one of those fails", async () => {
  const ports = new Ports();
  ports.failing.set("store addMember", codeError("NO_LEADER"));
  const { done } = await run(
    ports,
    always(addMember, { type: "updateUsers", managedBy: "", changes: [] }),
  );
  assert.deepEqual(done, ["update the users"]);
  assert.deepEqual(
    ports.calls.filter((call) => call.startsWith("store")),
    ["store addMember", "store updateUsers"],
  );
});

test("a pass with slow requests ends early, so that it can't hold a worker", async (t) => {
  const ports = new Ports();
  let now = 0;
  t.mock.method(ports, "execute", async () => {
    now += 70_000;
  });
  const parts = partsOf(ports, always(apply("Service"), apply("ConfigMap"), apply("CronJob")));
  const result = await reconcile({ ...parts, clock: { now: () => now } }, key);
  assert.ok(result.type === "reconciled");
  assert.deepEqual([result.done.length, result.failures[0]?.code], [2, "timeout"]);
});

test("the caches, which know of no dry run, don't clear a blocked update's report", async () => {
  const about = { message: "", observedGeneration: 1, lastTransitionTime: "" };
  const progressing = (status: "True" | "False", reason: string) => ({
    conditions: [{ type: "Progressing" as const, status, reason, ...about }],
  });
  const blocked = progressing("False", "RollFailing");
  const ports = new Ports();
  ports.cached = clusterWith(blocked);
  ports.fresh = ports.cached;
  const { status } = await run(ports, () => ({
    actions: [],
    status: ports.calls.includes("observe fresh") ? blocked : progressing("True", "Rolling"),
  }));
  assert.deepEqual(status.conditions, blocked.conditions);
});
