import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_ID, factsIn, type Scene } from "../../../../testing/model/scene.ts";

function replicas(scene: Scene): number {
  return factsIn(scene).replicas;
}

test("the StatefulSet has spec.replicas pods, but never too few for the members", () => {
  assert.equal(replicas({ spec: { replicas: 5 }, pods: 3 }), 5);
  assert.equal(replicas({ spec: { replicas: 1 }, pods: 5, voters: [0, 3] }), 4);
  assert.equal(replicas({ spec: { replicas: 1 }, pods: 5, voters: [0] }), 1);
});

test("the StatefulSet doesn't shrink until a leader has reported the members", () => {
  assert.equal(replicas({ spec: { replicas: 1 }, pods: 5, leader: null }), 5);
  const nodes = { 0: "unreachable", 1: "unreachable", 2: "unreachable" } as const;
  assert.equal(replicas({ spec: { replicas: 1 }, pods: 3, nodes }), 3);
});

test("hibernation stops all pods, and waking up starts all recorded members", () => {
  assert.equal(replicas({ spec: { replicas: 0 }, pods: 3 }), 0);
  const members = [{ name: "demo-4", nodeId: 9, role: "voter", health: "unknown" }] as const;
  const status = { clusterId: CLUSTER_ID, members };
  assert.equal(replicas({ spec: { replicas: 3 }, pods: 0, claims: 5, status }), 5);
});

test("a cluster recreated over retained claims starts every node that may hold its data", () => {
  const status = {};
  assert.equal(replicas({ spec: { replicas: 3 }, pods: 0, claims: 5, status, leader: null }), 5);
});

test("when a StatefulSet has to scale up, it gets enough replicas to give every existing volume claim a pod", () => {
  const scene = { spec: { replicas: 3 }, pods: 0, claims: 4 };
  assert.equal(replicas({ ...scene, statefulSet: { replicas: 0 } }), 4);
  assert.equal(replicas({ ...scene, statefulSet: { replicas: 3 } }), 3);
});
