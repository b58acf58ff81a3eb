import assert from "node:assert/strict";
import { test } from "node:test";
import { makeSpec } from "../../../../testing/model/plan.ts";
import { CLUSTER_ID, LONG_AGO, NOW, type Scene } from "../../../../testing/model/scene.ts";
import { runStep } from "../../../../testing/model/steps.ts";
import type { KVClusterStatus } from "../../api/types.ts";
import type { ObservedPod } from "../../observed.ts";
import { formatTime } from "../../time.ts";
import { orphanedLearners, removedNodes, replaceMember } from "./replace-member.ts";

const away = { 2: "unreachable" } as const;
const silent = { isReady: false, isKubeletSilent: true } as const;
const gone = { 2: { isReady: false, deletingUntil: NOW - 1, readySince: LONG_AGO } };

/** Returns the status of a store whose members have been missing for the given time. */
function missingFor(seconds: number, seenAt = NOW, members = 5): KVClusterStatus {
  return {
    clusterId: CLUSTER_ID,
    members: Array.from({ length: members }, (_, i) => ({
      name: `demo-${i}`,
      nodeId: 10 + i,
      role: "voter",
      health: "unreachable",
      missing: { seconds, seenAt: formatTime(seenAt) },
    })),
  };
}

const status = missingFor(60);

test("a learner whose pod has no data or another ID is removed at once, even with spec.repair disabled", () => {
  const repair = { ...makeSpec().repair, enabled: false };
  const podChanges = { 2: { readySince: NOW } };
  const scene = { spec: { repair }, voters: [0, 1], learners: [2], podChanges };
  assert.deepEqual(runStep(orphanedLearners, { ...scene, nodes: { 2: "blank" } }), [
    "removeMember demo-2 12",
  ]);
  assert.deepEqual(runStep(orphanedLearners, { ...scene, ids: { 2: 7 } }), [
    "removeMember demo-2 12",
  ]);
  assert.equal(runStep(orphanedLearners, scene), null);
});

test("the cleanup of learners that never joined doesn't remove a voter that has lost its data", () => {
  assert.equal(runStep(orphanedLearners, { nodes: { 2: "blank" } }), null);
});

test("a voter whose volume or machine is lost, corrupt or unreachable is replaced", () => {
  const lost: readonly Scene[] = [
    { nodes: { 2: "blank" } },
    { nodes: { 2: "corrupt" } },
    { nodes: away, podChanges: gone },
    { nodes: away, podChanges: { 2: silent } },
    { nodes: away, claimChanges: { 2: { phase: "Lost" } } },
  ];
  for (const scene of lost) {
    assert.deepEqual(runStep(replaceMember, { ...scene, status }), [
      "removeMember demo-2 12 replaced",
    ]);
  }
});

test("a voter is never replaced for problems that a new volume can't fix, such as a bad image or a missing Secret", () => {
  const pending = { isReady: false, isStarted: false, phase: "Pending" } as const;
  const pods: Readonly<Record<string, Partial<ObservedPod>>> = {
    "no room": { ...pending, nodeName: null, problem: "Unschedulable: Insufficient memory" },
    "a missing Secret": pending,
    "a wrong image that runs": { isReady: false, isStarted: false },
    "a hanging program": { isReady: false },
  };
  for (const [what, pod] of Object.entries(pods)) {
    const scene = { status: missingFor(86_400), nodes: away, podChanges: { 2: pod } };
    assert.equal(runStep(replaceMember, scene), null, what);
    assert.equal(runStep(removedNodes, { ...scene, voters: [0, 1] }), null, what);
    assert.equal(runStep(replaceMember, { ...scene, voters: [0, 1], learners: [2] }), null, what);
  }
});

test("a voter whose container or image fails isn't replaced, since its data may be intact", () => {
  for (const problem of ["CrashLoopBackOff", "ImagePullBackOff: kv:9", "CreateContainerError"]) {
    const podChanges = { 2: { problem, isReady: false } };
    assert.equal(runStep(replaceMember, { nodes: away, podChanges }), null, problem);
  }
});

test("a node whose data is too new for its version is never wiped, however long that lasts", () => {
  for (const ordinal of [0, 1, 2]) {
    const scene = { nodes: { [ordinal]: "incompatible" }, leader: ordinal === 0 ? 1 : 0 } as const;
    assert.equal(runStep(replaceMember, scene), null);
    assert.equal(runStep(removedNodes, scene), null);
    assert.equal(
      runStep(removedNodes, { ...scene, voters: [0, 1, 2].filter((i) => i !== ordinal) }),
      null,
    );
    assert.equal(runStep(orphanedLearners, scene), null);
  }
});

test("a member isn't replaced if its node responds or its pod is ready", () => {
  assert.equal(runStep(replaceMember, { leader: 0 }), null);
  assert.equal(runStep(replaceMember, { nodes: away, podChanges: { 2: { isReady: true } } }), null);
  assert.equal(runStep(replaceMember, { nodes: { 2: "starting" } }), null);
});

test("a replacement waits until the member has been missing long enough, and reports until when", () => {
  const scene = { nodes: { 2: "blank" } } as const;
  const until = (ms: number): string =>
    "wait Replacing: demo-2 (node 12): its volume was lost; it will be replaced unless it " +
    "recovers by " +
    formatTime(ms);
  assert.equal(runStep(replaceMember, scene), until(NOW + 60_000), "seen for the first time");
  assert.equal(runStep(replaceMember, { ...scene, status: missingFor(59) }), until(NOW + 1000));
  assert.equal(runStep(replaceMember, { ...scene, status: missingFor(59, NOW - 1000) })?.length, 1);
});

test("neither a clock jump nor operator downtime adds to the time that a member counts as missing", () => {
  const repair = { ...makeSpec().repair, replaceAfterSeconds: 600 };
  const scene = { spec: { repair }, nodes: { 2: "blank" } } as const;
  for (const seenAt of [NOW - 3_600_000, NOW + 3_600_000]) {
    const reported = runStep(replaceMember, { ...scene, status: missingFor(500, seenAt) });
    assert.match(String(reported), /^wait Replacing: /);
  }
});

test("a replacement waits for a healthy majority of the other voters, and reports the counts", () => {
  const reported = runStep(replaceMember, { status, nodes: { 1: "starting", 2: "blank" } });
  assert.match(String(reported), /^blocked .*without it 1 of 2 voters are healthy, 2 are needed/);
});

test("the last voter is never removed", () => {
  const scene = { spec: { replicas: 2 }, status, voters: [0, 1], leader: 0 } as const;
  assert.match(String(runStep(replaceMember, { ...scene, nodes: { 1: "blank" } })), /removeMember/);
  assert.equal(runStep(replaceMember, { spec: { replicas: 1 }, nodes: { 0: "blank" } }), null);
});

test("the next replacement waits until the previous replacement's learner has become a voter", () => {
  const five = {
    spec: { replicas: 5 },
    status,
    voters: [0, 1, 2, 4],
    nodes: { 4: "blank" },
  } as const;
  const learner = runStep(replaceMember, { ...five, learners: [3] });
  assert.match(String(learner), /^wait .*first demo-3 has to become a voter/);
  const nodes = { 3: "unreachable", 4: "blank" } as const;
  assert.match(String(runStep(replaceMember, { ...five, learners: [3], nodes })), /removeMember/);
});

test("pods that aren't members yet don't hold up a replacement", () => {
  const pending = { isReady: false, isStarted: false, phase: "Pending", nodeName: null } as const;
  const known = { ...status, members: status.members?.slice(0, 3) ?? [] };
  const scene = {
    ...{ spec: { replicas: 5 }, status: known, voters: [0, 1, 2] },
    podChanges: { 2: silent, 3: pending, 4: pending },
    claimChanges: { 3: { phase: "Pending" }, 4: { phase: "Pending" } },
  } as const;
  for (const state of ["blank", "unreachable"] as const) {
    const nodes = { 2: state, 3: "unreachable", 4: "unreachable" } as const;
    assert.match(String(runStep(replaceMember, { ...scene, nodes })), /removeMember demo-2/, state);
  }
});

test("an unreachable voter is replaced only if the other healthy voters are a majority of spec.replicas", () => {
  const known = { ...status, replacing: ["demo-3", "demo-4"] };
  const scene = { spec: { replicas: 5 }, status: known, voters: [0, 1, 2] } as const;
  const podChanges = { 2: silent };
  const reported = runStep(replaceMember, { ...scene, podChanges, nodes: { ...away, 3: "blank" } });
  assert.match(String(reported), /^wait .*; first demo-3 has to become a voter again$/);
  assert.match(String(runStep(replaceMember, { ...scene, nodes: { 2: "blank" } })), /removeMember/);
  const nodes = { 1: "starting", 2: "unreachable" } as const;
  const four = { spec: { replicas: 4 }, status: missingFor(60, NOW, 4), nodes, podChanges };
  assert.match(
    String(runStep(replaceMember, four)),
    /^blocked .*its data may still exist, and 2 other voters are healthy, 3 are needed/,
  );
});

test("replacements stop at the daily limit, and the status reports when they resume", () => {
  const times = [NOW - 86_300_000, NOW - 7_200_000, NOW - 3_600_000].map(formatTime);
  const held = { ...status, replacements: times };
  const scene = { nodes: { 2: "blank" } } as const;
  const reported = String(runStep(replaceMember, { ...scene, status: held }));
  assert.match(reported, /^blocked Replacing: .*3 replaced in the last 24 h/);
  assert.ok(reported.endsWith(`waiting until ${formatTime(NOW + 100_000)}`), reported);
  const old = { ...status, replacements: [formatTime(NOW - 86_400_000), ...times.slice(1)] };
  assert.equal(runStep(replaceMember, { ...scene, status: old })?.length, 1);
});

test("a voter's removal counts toward the daily limit on replacements even before the status records it", () => {
  const member = { name: "demo-2", nodeId: 9, role: "voter", health: "healthy" } as const;
  const replacements = [NOW - 10_000, NOW - 20_000].map(formatTime);
  const members = [member, ...(status.members ?? [])];
  const scene = { nodes: { 2: "blank" }, status: { ...status, replacements, members } } as const;
  const reported = runStep(replaceMember, scene);
  assert.match(String(reported), /3 replaced in the last 24 h/);
});

test("with repair disabled, a lost member is reported but not replaced", () => {
  const repair = { ...makeSpec().repair, enabled: false };
  const reported = runStep(replaceMember, { spec: { repair }, nodes: { 2: "blank" } });
  assert.match(String(reported), /^blocked .*spec.repair.enabled is false/);
});

test("a member isn't replaced just because its pod is briefly unready during a restart", () => {
  const podChanges = { 2: { isReady: false, readySince: NOW - 59_000 } };
  assert.equal(runStep(replaceMember, { nodes: away, podChanges }), null);
});

test("a member in contact with the leader isn't replaced, even if the operator can't reach it", () => {
  assert.equal(runStep(replaceMember, { nodes: away, heard: [2], podChanges: gone }), null);
});
