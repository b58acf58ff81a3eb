import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_ID, factsIn, NOW, observe, type Scene } from "../../../../testing/model/scene.ts";
import { runStep } from "../../../../testing/model/steps.ts";
import type { ObservedPod } from "../../observed.ts";
import { formatTime } from "../../time.ts";
import { factsOf } from "../facts/facts.ts";
import { rollingUpdate } from "./rolling-update.ts";
import { runSteps } from "./steps.ts";

const old = { revision: "old" };
const allOld = { 0: old, 1: old, 2: old };

test("followers are restarted one at a time, by descending ordinal, and the leader last", () => {
  const scene = { leader: 2 };
  const roll = (podChanges: NonNullable<Scene["podChanges"]>): unknown =>
    runStep(rollingUpdate, { ...scene, podChanges });
  assert.deepEqual(roll(allOld), ["evictPod demo-1"]);
  assert.deepEqual(roll({ 0: old, 2: old }), ["evictPod demo-0"]);
  assert.deepEqual(roll({ 2: old }), ["transferLeadership demo-0"]);
  assert.equal(roll({}), null);
});

test("a pod that got its TLS private key from a since deleted Secret is restarted to load the new key", () => {
  const formerKeys = { from: 1_000, until: 2_000 };
  const valid = { notBefore: 0, notAfter: Number.MAX_SAFE_INTEGER, issuer: null, lacks: [] };
  const members = Array.from({ length: 9 }, (_, n) => ({ name: `demo-${n}`, ...valid }));
  const certificates = { caCerts: [], caCertsText: "", certificates: members, formerKeys };
  const restarts = (pod: Partial<ObservedPod>): unknown =>
    rollingUpdate(factsOf({ ...observe({ podChanges: { 1: pod } }), certificates }));
  const step = restarts({ createdAt: 1_000 });
  assert.match(JSON.stringify(step), /1 of 3 pods have a key from a deleted Secret; rest/);
  assert.equal(restarts({ createdAt: 2_000 }), null);
  // A pod older than the deleted TLS key Secret isn't restarted, as peers would reject a new key.
  assert.equal(restarts({ createdAt: 999 }), null);
});

test("leadership goes to a voter that is updated and caught up", () => {
  const podChanges = { 0: old };
  assert.deepEqual(runStep(rollingUpdate, { podChanges }), ["transferLeadership demo-1"]);
  const reported = runStep(rollingUpdate, { podChanges, lag: { 1: 101 } });
  assert.match(
    String(reported),
    /^wait Rolling: .*waiting: demo-1 is up to 1000 entries behind the leader/,
  );
});

test("a leader that can't transfer its leadership is restarted anyway", () => {
  const podChanges = { 0: old };
  const alarms = { 0: "AUDIT_LOG_BLOCKED" } as const;
  assert.deepEqual(runStep(rollingUpdate, { podChanges, alarms }), ["evictPod demo-0"]);
  const after = (ms: number): unknown => {
    const rejections = [{ action: "", code: "LEADER_UNCHANGED", since: formatTime(NOW - ms) }];
    return runStep(rollingUpdate, { podChanges, status: { clusterId: CLUSTER_ID, rejections } });
  };
  assert.deepEqual(after(300_000), ["transferLeadership demo-1"]);
  assert.deepEqual(after(301_000), ["evictPod demo-0"]);
});

test("a rolling update goes ahead of a scale-up that the leader would reject because its audit log is blocked", () => {
  const scene = {
    spec: { replicas: 4 },
    voters: [0, 1, 2],
    nodes: { 3: "blank" },
    podChanges: allOld,
  } as const;
  assert.equal(runSteps(factsIn(scene)).act?.reason, "ScalingUp");
  const alarms = { 0: "AUDIT_LOG_BLOCKED" } as const;
  assert.equal(runSteps(factsIn({ ...scene, alarms })).act?.reason, "Rolling");
});

test("a single node is restarted without a leadership transfer", () => {
  const scene = { spec: { replicas: 1 }, podChanges: { 0: old } };
  assert.deepEqual(runStep(rollingUpdate, scene), ["evictPod demo-0"]);
});

test("a rolling update deletes a pod directly if the disruption budget is 0 or is used up by non-member pods", () => {
  const two = { spec: { replicas: 2 }, podChanges: { 1: old } } as const;
  const { replicas } = two.spec;
  assert.deepEqual(runStep(rollingUpdate, { ...two, statefulSet: { replicas: replicas + 1 } }), [
    "deletePod demo-1",
  ]);
  const nodes = { 3: "blank", 4: "blank" } as const;
  const five = { spec: { replicas: 5 }, voters: [0, 1, 2], nodes, podChanges: { 1: old } } as const;
  assert.deepEqual(runStep(rollingUpdate, five), ["deletePod demo-1"]);
  const whole = { spec: { replicas: 5 }, podChanges: { 1: old } };
  assert.deepEqual(runStep(rollingUpdate, whole), ["evictPod demo-1"]);
});

test("no pod restarts while another member is down, lagging, not ready or terminating", () => {
  const others = [
    { nodes: { 1: "unreachable" }, podChanges: allOld },
    { lag: { 1: 101 }, podChanges: allOld },
    { podChanges: { ...allOld, 1: { ...old, isReady: false } } },
    { podChanges: { ...allOld, 1: { ...old, deletingUntil: NOW + 1 } } },
    { podChanges: { ...allOld, 1: { isReady: false, readySince: NOW } } },
    { nodes: { 1: "absent" }, podChanges: allOld },
    { learners: [1], lag: { 1: 5000 }, podChanges: allOld },
  ] as const;
  for (const scene of others) {
    const reported = runStep(rollingUpdate, scene);
    // If the rolling update restarts any pod, it must be demo-1, which is already unhealthy.
    if (Array.isArray(reported)) assert.match(reported.join(), /^(delete|evict)Pod demo-1$/);
    else
      assert.match(
        String(reported),
        /^wait Rolling: . of 3 pods have an outdated revision; waiting: .*demo-1/,
      );
  }
});

test("lagging members restart without waiting for each other, as long as a quorum is caught up", () => {
  const scene = { lag: { 1: 5_000, 2: 5_000 }, podChanges: allOld };
  assert.deepEqual(runStep(rollingUpdate, { ...scene, spec: { replicas: 5 } }), [
    "evictPod demo-2",
  ]);
  assert.match(String(runStep(rollingUpdate, scene)), /waiting: demo-1 is up to/);
});

test("a learner that doesn't catch up delays a rolling update by only five minutes", () => {
  const roll = (readySince: number): unknown =>
    runStep(rollingUpdate, {
      ...{ spec: { replicas: 4 }, learners: [3], lag: { 3: 5_000 } },
      podChanges: { ...allOld, 3: { isReady: false, readySince } },
    });
  assert.match(String(roll(NOW - 300_000)), /^wait Rolling: .*demo-3/);
  assert.deepEqual(roll(NOW - 300_001), ["deletePod demo-2"]);
});

test("two unavailable members stop a rolling update", () => {
  const nodes = { 1: "unreachable", 2: "unreachable" } as const;
  assert.match(String(runStep(rollingUpdate, { nodes, podChanges: allOld })), /^wait/);
});

test("an updated pod that doesn't become ready stops the rolling update, and the cause is reported", () => {
  const since = NOW - 300_001;
  const broken = { isReady: false, readySince: since, problem: "CrashLoopBackOff" };
  const scene = { nodes: { 2: "unreachable" }, podChanges: { 0: old, 1: old, 2: broken } } as const;
  assert.equal(
    runStep(rollingUpdate, scene),
    "blocked RollFailing: 2 of 3 pods have an outdated revision; the rolling update stopped: " +
      `demo-2 has the new revision and hasn't been ready since ${formatTime(since)} ` +
      `(pod demo-2: CrashLoopBackOff)`,
  );
  const early = { ...broken, readySince: NOW - 300_000 };
  const podChanges = { ...scene.podChanges, 2: early };
  assert.match(String(runStep(rollingUpdate, { ...scene, podChanges })), /^wait Rolling/);
});

test("no pod restarts while a Secret that it needs to start is missing", () => {
  for (const name of ["demo-keyring", "demo-auth", "demo-peer"]) {
    for (const change of [null, { keys: [] }, { error: "it is too short" }]) {
      const secretChanges = { [name]: change };
      const reported = String(runStep(rollingUpdate, { podChanges: allOld, secretChanges }));
      assert.match(
        reported,
        /^blocked RollFailing: 3 of 3 pods have an outdated revision; .*wouldn.t st/,
      );
      assert.match(reported, new RegExp(`Secret ${name}`));
    }
  }
  const spec = { encryption: { secretName: "own-ring" } };
  const secretChanges = { "own-ring": null };
  const reported = String(runStep(rollingUpdate, { spec, podChanges: { 0: old }, secretChanges }));
  assert.match(reported, /^blocked .*own-ring of spec.encryption.secretName is missing/);
});

test("a scale-up that can't be scheduled doesn't block a rolling update", () => {
  const pending = { isReady: false, isStarted: false, phase: "Pending", nodeName: null } as const;
  const podChanges = { ...allOld, 3: pending, 4: pending };
  const nodes = { 3: "unreachable", 4: "unreachable" } as const;
  const scene = { spec: { replicas: 5 }, voters: [0, 1, 2], nodes, podChanges };
  assert.deepEqual(runStep(rollingUpdate, scene), ["evictPod demo-2"]);
});

test("a rolling update restarts no voter if the remaining voters would be too few for a majority", () => {
  const two = { voters: [0, 1], podChanges: { 0: old, 1: old } } as const;
  assert.match(
    String(runStep(rollingUpdate, two)),
    /^wait Rolling: .*demo-1 restarts when there are 2 other voters, and there are 1/,
  );
  const status = { clusterId: CLUSTER_ID, replacing: ["demo-3", "demo-4"] };
  const three = { spec: { replicas: 5 }, voters: [0, 1, 2], status, podChanges: { 1: old } };
  assert.match(String(runStep(rollingUpdate, three)), /when there are 3 other voters, and .* 2$/);
});

test("a paused rolling update restarts nothing and is reported as paused", () => {
  const spec = { updatePolicy: { pause: true } };
  const reported = runStep(rollingUpdate, { spec, podChanges: allOld });
  assert.match(
    String(reported),
    /^blocked RollPaused: 3 of 3 pods .*spec.updatePolicy.pause is true/,
  );
});

test("no pod restarts without a leader, or before the StatefulSet reports its new revision", () => {
  assert.match(
    String(runStep(rollingUpdate, { leader: null, podChanges: allOld })),
    /for a leader/,
  );
  const statefulSet = { generation: 2, observedGeneration: 1 };
  assert.equal(runStep(rollingUpdate, { statefulSet, podChanges: allOld }), null);
});

test("a pod whose claim is being deleted isn't restarted, since its data would be lost", () => {
  const claimChanges = { 1: { isDeleting: true } };
  const reported = runStep(rollingUpdate, { podChanges: { 1: old }, claimChanges });
  assert.match(String(reported), /^wait Rolling: .*volume claim data-demo-1 was deleted/);
});

test("no pod is stopped, and no leader changed, while a new pod would be rejected", () => {
  for (const podChanges of [allOld, { 0: old }]) {
    const outcome = runSteps(factsOf({ ...observe({ podChanges }), replacementError: "too big" }));
    assert.equal(outcome.act, null);
    assert.match(JSON.stringify(outcome.pending), /RollFailing.*too big/);
  }
});

test("crashing pods, which may yet recover, stay while a new pod would be rejected", () => {
  const crashing = { ...old, isReady: false, problem: "CrashLoopBackOff" };
  const nodes = { 1: "unreachable", 2: "unreachable" } as const;
  const observed = observe({ nodes, leader: null, podChanges: { 1: crashing, 2: crashing } });
  const outcome = runSteps(factsOf({ ...observed, replacementError: "too big" }));
  assert.equal(outcome.act, null);
  assert.match(JSON.stringify(outcome.pending), /RollFailing.*too big/);
});
