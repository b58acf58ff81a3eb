import assert from "node:assert/strict";
import { test } from "node:test";
import { NOW, type Scene } from "../../../../testing/model/scene.ts";
import { respond } from "../../../../testing/model/steps.ts";
import { stuckPods } from "./stuck-pods.ts";

const crashing = { revision: "old", isReady: false, problem: "CrashLoopBackOff" } as const;
const nodes = { 1: "unreachable", 2: "unreachable" } as const;

test("pods that crash at an old revision are replaced together, with no quorum", () => {
  const scene = { nodes, leader: null, podChanges: { 1: crashing, 2: crashing } };
  assert.deepEqual(respond(stuckPods, scene), ["deletePod demo-1", "deletePod demo-2"]);
});

test("a pod without a node, or that never starts, is replaced; one that just starts is not", () => {
  const pending = { revision: "old", isReady: false, phase: "Pending" } as const;
  const unscheduled = { ...pending, nodeName: null, problem: "Unschedulable" };
  assert.deepEqual(respond(stuckPods, { nodes, podChanges: { 2: unscheduled } }), [
    "deletePod demo-2",
  ]);
  const justRejected = { ...unscheduled, readySince: NOW - 10_000 };
  assert.equal(respond(stuckPods, { nodes, podChanges: { 2: justRejected } }), null);
  assert.deepEqual(respond(stuckPods, { nodes, podChanges: { 2: pending } }), ["deletePod demo-2"]);
  const young = { ...pending, readySince: NOW - 120_000 };
  assert.equal(respond(stuckPods, { nodes, podChanges: { 2: young } }), null);
});

test("a node that runs keeps its vote: it is not stuck, however long it is not ready", () => {
  const running = { revision: "old", isReady: false, phase: "Running" } as const;
  assert.equal(respond(stuckPods, { nodes, podChanges: { 2: running } }), null);
  assert.equal(respond(stuckPods, { leader: null, podChanges: { 2: crashing } }), null);
});

test("a node beside a crashing sidecar isn't stuck, even if the operator can't reach it", () => {
  const podChanges = { 2: { ...crashing, isSidecarProblem: true } };
  assert.equal(respond(stuckPods, { nodes, podChanges }), null);
});

test("a container that has never responded is stuck, though it runs", () => {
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
  for (const scene of scenes) assert.deepEqual(respond(stuckPods, scene), ["deletePod demo-0"]);
  const young = { ...unreachable, readySince: NOW - 120_000 };
  assert.equal(respond(stuckPods, { ...scenes[0], podChanges: { 0: young } }), null);
});

test("pods stay when a member runs no better with the new revision", () => {
  const podChanges = { 1: crashing, 2: { ...crashing, revision: "new" } };
  assert.match(
    String(respond(stuckPods, { nodes, podChanges })),
    /^blocked RollFailing: .*demo-1.* they stay because updated pods fail too: .*demo-2/,
  );
});

test("a pod that crashes doesn't wait for a new one that can't be scheduled", () => {
  const pending = {
    isReady: false,
    phase: "Pending",
    nodeName: null,
    problem: "Unschedulable",
  } as const;
  const podChanges = { 1: crashing, 2: pending };
  assert.deepEqual(respond(stuckPods, { nodes, podChanges }), ["deletePod demo-1"]);
});

test("after a downgrade that went too far the newer image comes back at once", () => {
  const downgraded = { revision: "old", isReady: false, phase: "Running" } as const;
  const scene = { nodes: { 1: "incompatible", 2: "incompatible" }, leader: null } as const;
  assert.deepEqual(respond(stuckPods, { ...scene, podChanges: { 1: downgraded, 2: downgraded } }), [
    "deletePod demo-1",
    "deletePod demo-2",
  ]);
});

test("blank nodes of an old revision have nothing to lose", () => {
  const scene = { status: {}, nodes: { 0: "blank", 1: "blank", 2: "blank" } } as const;
  const podChanges = { 1: { revision: "old", isReady: false } };
  assert.deepEqual(respond(stuckPods, { ...scene, podChanges }), ["deletePod demo-1"]);
});

test("a broken pod of the new revision stays: another one would break as well", () => {
  const podChanges = { 2: { ...crashing, revision: "new" } };
  assert.equal(respond(stuckPods, { nodes, podChanges }), null);
});

test("a paused roll leaves them", () => {
  const spec = { updatePolicy: { pause: true } };
  assert.equal(respond(stuckPods, { spec, nodes, podChanges: { 2: crashing } }), null);
});
