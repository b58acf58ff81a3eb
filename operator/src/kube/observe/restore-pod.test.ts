import assert from "node:assert/strict";
import { test } from "node:test";
import { live } from "../../../testing/kube/kube-fixtures.ts";
import { CLUSTER_UID, clusterWith } from "../../../testing/model/desired.ts";
import type { RestoreOutcome } from "../../model/index.ts";
import { resources } from "../client/resources.ts";
import { observePlanPod, observeRecoveryPods, observeRestorePod } from "./restore-pod.ts";

const owner = { apiVersion: "a/v1", kind: "KVCluster", name: "store", uid: CLUSTER_UID };

function outcomeOf(status: object): RestoreOutcome | undefined {
  const pod = live(resources.pod, "store-restore", {
    metadata: { ownerReferences: [owner] },
    status,
  });
  return observeRestorePod(clusterWith(), [pod])?.outcome;
}

function ended(message: string, exitCode = 1): object {
  return {
    containerStatuses: [
      { name: "restore", state: { terminated: { exitCode, reason: "Error", message } } },
    ],
  };
}

test("the restore tool's result is read from its termination message", () => {
  const result = { identity: { clusterId: "abc" }, keys: 7, revision: 9 };
  assert.deepEqual(outcomeOf({ phase: "Succeeded", ...ended(JSON.stringify(result)) }), {
    ...{ type: "restored", clusterId: "abc", keys: 7, revision: 9 },
  });
  const repeated = JSON.stringify({ identity: { clusterId: "abc" } });
  assert.deepEqual(outcomeOf({ phase: "Succeeded", ...ended(repeated) }), {
    ...{ type: "restored", clusterId: "abc", keys: null, revision: null },
  });
  assert.equal(outcomeOf({ phase: "Succeeded", ...ended("{") })?.type, "failed");
});

test("a failed restore reports the container's error message, or the kubelet's reason if the kubelet ended the pod", () => {
  const cutOff = "the file is truncated after 5 bytes\n";
  assert.deepEqual(outcomeOf({ phase: "Failed", ...ended(cutOff) }), {
    ...{ type: "failed", why: "the file is truncated after 5 bytes" },
  });
  const late = { phase: "Failed", reason: "DeadlineExceeded", message: "too long" };
  assert.deepEqual(outcomeOf({ ...late, ...ended("Restoring") }), {
    ...{ type: "failed", why: "DeadlineExceeded: too long" },
  });
  const conditions = [{ type: "DisruptionTarget", status: "True" }];
  assert.deepEqual(outcomeOf({ phase: "Failed", conditions, ...ended("") }), { type: "disrupted" });
});

test("the restore tool's result counts even if an injected sidecar keeps the pod running", () => {
  const done = outcomeOf({ phase: "Running", ...ended('{"identity":{"clusterId":"abc"}}', 0) });
  assert.equal(done?.type, "restored");
  const failed = { phase: "Running", ...ended("the file is truncated") };
  assert.deepEqual(outcomeOf(failed), { type: "failed", why: "the file is truncated" });
  const conditions = [{ type: "DisruptionTarget", status: "True" }];
  assert.deepEqual(outcomeOf({ ...failed, conditions }), { type: "disrupted" });
});

test("a pending restore pod's problem is reported, and a pod left by a deleted KVCluster never counts as finished", () => {
  const waiting = { reason: "ImagePullBackOff" };
  const status = { phase: "Pending", containerStatuses: [{ state: { waiting } }] };
  assert.deepEqual(outcomeOf(status), { type: "running", problem: "ImagePullBackOff" });
  const metadata = { ownerReferences: [{ ...owner, uid: "uid-of-an-earlier-store" }] };
  const done = { phase: "Succeeded", ...ended('{"identity":{"clusterId":"abc"}}') };
  const earlier = live(resources.pod, "store-restore", { metadata, status: done });
  const { isLeaving, outcome } = observeRestorePod(clusterWith(), [earlier]) ?? {};
  assert.deepEqual([isLeaving, outcome?.type], [true, "running"]);
  assert.equal(observeRestorePod(clusterWith(), []), null);
});

test("a recovery's pod reports what is on a volume, and an incomplete report is a failure", () => {
  const inspect = (result: object): unknown => {
    const annotations = { "kvcluster.io/recovery-subject": "s" };
    const pod = live(resources.pod, "store-0-inspect", {
      metadata: { ownerReferences: [owner], annotations },
      status: { phase: "Succeeded", ...ended(JSON.stringify(result)) },
    });
    return observeRecoveryPods(clusterWith(), [pod, live(resources.pod, "store-0", {})]).map(
      ({ outcome }) => outcome,
    );
  };
  const member = { state: "member", clusterId: "abc", lastTerm: 2, lastIndex: 9 };
  for (const contents of [member, { state: "blank" }, { state: "damaged", reason: "a gap" }]) {
    assert.deepEqual(inspect(contents), [{ type: "inspected", contents }]);
  }
  const failed = { type: "failed", why: "it ended without a result" };
  assert.deepEqual(inspect({ ...member, lastIndex: undefined }), [failed]);
});

test("the operator reads the last error from a restarting restore-planning pod, and the plan from a finished one", () => {
  const planned = (status: object): unknown => {
    const parts = { metadata: { ownerReferences: [owner] }, spec: { restartPolicy: "OnFailure" } };
    const pod = live(resources.pod, "store-plan", { ...parts, status });
    return observePlanPod(clusterWith(), [pod])?.outcome;
  };
  const message = `${"listing 1 of 2\n".repeat(99)}AccessDenied: no\n`;
  const tool = { name: "restore", lastState: { terminated: { exitCode: 1, message } } };
  assert.deepEqual(planned({ containerStatuses: [tool] }), {
    type: "retrying",
    why: "AccessDenied: no",
  });
  assert.deepEqual(planned({ phase: "Failed", reason: "Evicted" }), { type: "disrupted" });
  assert.deepEqual(planned(ended('{"isEmpty":true}', 0)), { type: "planned", result: {} });
  assert.partialDeepStrictEqual(planned(ended("{}", 0)), { type: "failed" });
  const plan = JSON.stringify({ timeline: "t", shards: 2, promotion: { lostMsMax: 1 } });
  const result = { plan, timeline: "t", shards: 2, lostSecondsMax: 1 };
  assert.deepEqual(planned(ended(plan, 0)), { type: "planned", result });
});

test("the operator reads from a planning pod's arguments whether it forces a promotion", () => {
  const isForced = (...args: string[]): unknown => {
    const spec = { containers: [{ name: "sidecar" }, { name: "restore", args }] };
    return observePlanPod(clusterWith(), [live(resources.pod, "store-plan", { spec })])?.isForced;
  };
  assert.equal(isForced("plan", "--promote", "forced"), true);
  assert.equal(isForced("plan", "--promote", "planned"), false);
  assert.equal(isForced("plan", "--timeline", "forced"), false);
});
