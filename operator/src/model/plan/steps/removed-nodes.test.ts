import assert from "node:assert/strict";
import { test } from "node:test";
import { NOW } from "../../../../testing/model/scene.ts";
import { runStep } from "../../../../testing/model/steps.ts";
import { removedNodes } from "./replace-member.ts";

const both = ["deleteClaim data-demo-2", "deletePod demo-2"];

test("a node that is no longer a member has its claim deleted, then its pod", () => {
  const scene = { voters: [0, 1] };
  assert.deepEqual(runStep(removedNodes, { ...scene, nodes: { 2: "removed" } }), both);
  assert.deepEqual(runStep(removedNodes, { ...scene, nodes: { 2: "corrupt" } }), both);
  // The node was down when it was removed, so it never learned of its removal.
  assert.deepEqual(runStep(removedNodes, { ...scene, ids: { 2: 7 } }), both);
});

test("a current member's volume claim isn't deleted, even if its node is unreachable or reports being removed or corrupt", () => {
  for (const one of ["removed", "corrupt", "unreachable"] as const) {
    assert.equal(runStep(removedNodes, { nodes: { 2: one } }), null, one);
  }
});

test("a removed node's volume isn't reset while there is no leader, or if spec.replicas no longer includes that node", () => {
  const nodes = { 2: "removed" } as const;
  assert.equal(runStep(removedNodes, { voters: [0, 1], nodes, leader: null }), null);
  assert.equal(
    runStep(removedNodes, { spec: { replicas: 2 }, pods: 3, voters: [0, 1], nodes }),
    null,
  );
});

test("a removed node's pod that hangs in Terminating is force-deleted, along with its claim", () => {
  const nodes = { 2: "unreachable" } as const;
  const podChanges = { 2: { isReady: false, deletingUntil: NOW - 1 } };
  const forced = ["deleteClaim data-demo-2", "deletePod demo-2 by force"];
  assert.deepEqual(runStep(removedNodes, { voters: [0, 1], nodes, podChanges }), forced);
  const inGrace = { 2: { isReady: false, deletingUntil: NOW + 1 } };
  assert.equal(runStep(removedNodes, { voters: [0, 1], nodes, podChanges: inGrace }), null);
});

test("a node isn't wiped if it is blank or its claim isn't bound yet", () => {
  assert.equal(runStep(removedNodes, { voters: [0, 1], nodes: { 2: "blank" } }), null);
  const podChanges = { 2: { isReady: false, isKubeletSilent: true } } as const;
  const scene = { voters: [0, 1], nodes: { 2: "unreachable" }, podChanges } as const;
  assert.equal(
    runStep(removedNodes, { ...scene, claimChanges: { 2: { phase: "Pending" } } }),
    null,
  );
  assert.deepEqual(runStep(removedNodes, scene), both);
});

test("a new pod that can't be scheduled keeps its volume, since a new volume wouldn't help", () => {
  const podChanges = { 3: { phase: "Pending", nodeName: null, problem: "no cpu" } } as const;
  const scene = { spec: { replicas: 4 }, voters: [0, 1, 2], podChanges } as const;
  assert.equal(runStep(removedNodes, { ...scene, nodes: { 3: "unreachable" } }), null);
});

test("an unbound claim that is too large is recreated once the size is corrected", () => {
  const huge = {
    phase: "Pending",
    isUnprovisioned: true,
    requested: "1Pi",
    capacity: null,
  } as const;
  const scene = { voters: [0, 1], nodes: { 2: "unreachable" }, claimChanges: { 2: huge } } as const;
  assert.deepEqual(runStep(removedNodes, scene), both);
  assert.equal(runStep(removedNodes, { ...scene, statefulSet: { claimSize: "1Pi" } }), null);
  const prepared = { 2: { ...huge, isUnprovisioned: false } };
  assert.equal(runStep(removedNodes, { ...scene, claimChanges: prepared }), null);
});

test("a pod or claim that is already being deleted isn't deleted again", () => {
  const scene = { voters: [0, 1], nodes: { 2: "removed" } } as const;
  const claimChanges = { 2: { isDeleting: true } };
  assert.deepEqual(runStep(removedNodes, { ...scene, claimChanges }), ["deletePod demo-2"]);
  const podChanges = { 2: { deletingUntil: NOW + 1 } };
  assert.equal(runStep(removedNodes, { ...scene, claimChanges, podChanges }), null);
});

test("a pod whose claim is being deleted is deleted too, so that no member joins on that claim", () => {
  const claimChanges = { 2: { isDeleting: true } };
  const scene = { voters: [0, 1], nodes: { 2: "blank" }, claimChanges } as const;
  assert.deepEqual(runStep(removedNodes, scene), ["deletePod demo-2"]);
});

test("a volume claim with an earlier cluster's data isn't deleted, even if its node is corrupt or unreachable", () => {
  const podChanges = { 2: { isReady: false, isKubeletSilent: true } };
  const claimChanges = { 2: { savedStatus: { clusterId: "earlier" } } };
  for (const state of ["corrupt", "unreachable"] as const) {
    const scene = { voters: [0, 1], nodes: { 2: state }, podChanges, claimChanges };
    assert.equal(runStep(removedNodes, scene), null, state);
  }
});
