import assert from "node:assert/strict";
import { test } from "node:test";
import { NOW, type Scene } from "../../../../testing/model/scene.ts";
import { runStep } from "../../../../testing/model/steps.ts";
import { stuckPods } from "./stuck-pods.ts";

const crashing = { revision: "old", isReady: false, problem: "CrashLoopBackOff" } as const;
const nodes = { 1: "unreachable", 2: "unreachable" } as const;

test("crashing pods with an outdated pod template are all replaced at once, even without a quorum", () => {
  const scene = { nodes, leader: null, podChanges: { 1: crashing, 2: crashing } };
  assert.deepEqual(runStep(stuckPods, scene), ["deletePod demo-1", "deletePod demo-2"]);
});

test("a pod that is unscheduled or never starts is replaced, but one that is still starting isn't", () => {
  const pending = { revision: "old", isReady: false, phase: "Pending" } as const;
  const unscheduled = { ...pending, nodeName: null, problem: "Unschedulable" };
  assert.deepEqual(runStep(stuckPods, { nodes, podChanges: { 2: unscheduled } }), [
    "deletePod demo-2",
  ]);
  const justRejected = { ...unscheduled, readySince: NOW - 10_000 };
  assert.equal(runStep(stuckPods, { nodes, podChanges: { 2: justRejected } }), null);
  assert.deepEqual(runStep(stuckPods, { nodes, podChanges: { 2: pending } }), ["deletePod demo-2"]);
  const young = { ...pending, readySince: NOW - 120_000 };
  assert.equal(runStep(stuckPods, { nodes, podChanges: { 2: young } }), null);
});

test("a running voter doesn't count as stuck, however long it isn't ready", () => {
  const running = { revision: "old", isReady: false, phase: "Running" } as const;
  assert.equal(runStep(stuckPods, { nodes, podChanges: { 2: running } }), null);
  assert.equal(runStep(stuckPods, { leader: null, podChanges: { 2: crashing } }), null);
});

test("a pod isn't replaced as stuck if only its sidecar crashes, even if the operator can't reach the node", () => {
  const podChanges = { 2: { ...crashing, isSidecarProblem: true } };
  assert.equal(runStep(stuckPods, { nodes, podChanges }), null);
});

test("a running container that has never responded counts as stuck", () => {
  const unreachable = { revision: "old", isReady: false, isStarted: false } as const;
  const scenes: readonly Scene[] = [
    { status: {}, leader: null, nodes: { 0: "unreachable" }, podChanges: { 0: unreachable } },
    {
      spec: { replicas: 1 },
      leader: null,
      nodes: { 0: "unreachable" },
      podChanges: { 0: unreachable },
    },
  ];
  for (const scene of scenes) assert.deepEqual(runStep(stuckPods, scene), ["deletePod demo-0"]);
  const young = { ...unreachable, readySince: NOW - 120_000 };
  assert.equal(runStep(stuckPods, { ...scenes[0], podChanges: { 0: young } }), null);
});

test("crashing pods with the old pod template aren't replaced if a pod with the new template crashes too", () => {
  const podChanges = { 1: crashing, 2: { ...crashing, revision: "new" } };
  assert.match(
    String(runStep(stuckPods, { nodes, podChanges })),
    /^blocked RollFailing: .*demo-1.* they stay because updated pods fail too: .*demo-2/,
  );
});

test("a crashing pod with the old template is replaced even while a pod with the new template can't be scheduled", () => {
  const pending = {
    isReady: false,
    phase: "Pending",
    nodeName: null,
    problem: "Unschedulable",
  } as const;
  const podChanges = { 1: crashing, 2: pending };
  assert.deepEqual(runStep(stuckPods, { nodes, podChanges }), ["deletePod demo-1"]);
});

test("pods downgraded to a version too old for their data get the newer image back at once", () => {
  const downgraded = { revision: "old", isReady: false, phase: "Running" } as const;
  const scene = { nodes: { 1: "incompatible", 2: "incompatible" }, leader: null } as const;
  assert.deepEqual(runStep(stuckPods, { ...scene, podChanges: { 1: downgraded, 2: downgraded } }), [
    "deletePod demo-1",
    "deletePod demo-2",
  ]);
});

test("an unready pod with an outdated template is replaced at once if no node has any data yet", () => {
  const scene = { status: {}, nodes: { 0: "blank", 1: "blank", 2: "blank" } } as const;
  const podChanges = { 1: { revision: "old", isReady: false } };
  assert.deepEqual(runStep(stuckPods, { ...scene, podChanges }), ["deletePod demo-1"]);
});

test("a broken pod of the new revision isn't replaced, since its replacement would break too", () => {
  const podChanges = { 2: { ...crashing, revision: "new" } };
  assert.equal(runStep(stuckPods, { nodes, podChanges }), null);
});

test("stuck pods aren't replaced while the rolling update is paused", () => {
  const spec = { updatePolicy: { pause: true } };
  assert.equal(runStep(stuckPods, { spec, nodes, podChanges: { 2: crashing } }), null);
});
