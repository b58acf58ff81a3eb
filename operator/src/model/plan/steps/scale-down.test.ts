import assert from "node:assert/strict";
import { test } from "node:test";
import { LONG_AGO, NOW } from "../../../../testing/model/scene.ts";
import { runStep } from "../../../../testing/model/steps.ts";
import { OUT_OF_SERVICE_AFTER_MS } from "../limits.ts";
import { scaleDown } from "./scale-down.ts";

const to3 = { spec: { replicas: 3 }, pods: 5 };
/** Describes a pod that hasn't been ready since the given time. */
function notReady(readySince: number) {
  return { isReady: false, readySince };
}

test("the node of the highest ordinal leaves the Service first, then its member is removed", () => {
  const since = (readySince: number) =>
    runStep(scaleDown, { ...to3, podChanges: { 4: notReady(readySince) } });
  assert.deepEqual(runStep(scaleDown, to3), ["drainNode demo-4"]);
  assert.deepEqual(since(NOW - OUT_OF_SERVICE_AFTER_MS + 1), ["drainNode demo-4"]);
  assert.deepEqual(since(NOW - OUT_OF_SERVICE_AFTER_MS), ["removeMember demo-4 14"]);
});

test("an unresponsive node's member is removed once Kubernetes has taken it out of the Service", () => {
  const scene = { ...to3, nodes: { 4: "unreachable" } } as const;
  const reported = runStep(scaleDown, { ...scene, podChanges: { 4: { isReady: true } } });
  assert.match(String(reported), /^wait ScalingDown: .*demo-4 can't be drained/);
  assert.deepEqual(runStep(scaleDown, scene), ["removeMember demo-4 14"]);
});

test("a scale-down counts a drained node as a healthy voter when it picks the next member to remove", () => {
  const nodes = { 3: "unreachable", 4: "draining" } as const;
  const scene = { ...to3, nodes, podChanges: { 4: notReady(LONG_AGO) } };
  assert.deepEqual(runStep(scaleDown, scene), ["removeMember demo-4 14"]);
  const without2 = { ...scene, nodes: { ...nodes, 2: "unreachable" } } as const;
  assert.deepEqual(runStep(scaleDown, without2), ["removeMember demo-3 13"]);
});

test("before it is removed, a leader transfers its leadership to a caught-up voter that stays", () => {
  const scene = { ...to3, leader: 4, lag: { 0: 5000, 1: 101 } };
  assert.deepEqual(runStep(scaleDown, scene), ["transferLeadership demo-2"]);
  const reported = runStep(scaleDown, { ...scene, lag: { 0: 101, 1: 101, 2: 101 } });
  assert.match(String(reported), /^wait ScalingDown: .*no remaining voter is caught up/);
});

test("a scale-down that would leave no healthy majority is blocked, and reports the voter counts", () => {
  const nodes = { 0: "unreachable" } as const;
  assert.equal(
    runStep(scaleDown, { spec: { replicas: 2 }, pods: 3, leader: 1, nodes }),
    "blocked ScaleDownBlocked: 3 members, 2 desired; " +
      "without demo-2 1 of 2 voters are healthy, 2 are needed",
  );
});

test("a dead member is removed before a healthy one if that keeps the majority", () => {
  const scene = { spec: { replicas: 1 }, pods: 3, nodes: { 1: "unreachable" } } as const;
  assert.deepEqual(runStep(scaleDown, scene), ["removeMember demo-1 11"]);
});

test("no member is removed without a leader, or when the cluster is hibernated", () => {
  assert.match(String(runStep(scaleDown, { ...to3, leader: null })), /waiting for a leader/);
  assert.equal(runStep(scaleDown, { spec: { replicas: 0 }, pods: 3 }), null);
});
