import assert from "node:assert/strict";
import { test } from "node:test";
import { makeSpec } from "../../../../testing/model/plan.ts";
import { runStep } from "../../../../testing/model/steps.ts";
import { leftoverClaims } from "./scale-down.ts";

const shrunk = { pods: 3, claims: 5 };

test("claims above the StatefulSet's replicas are deleted once their member is removed", () => {
  assert.deepEqual(runStep(leftoverClaims, shrunk), [
    "deleteClaim data-demo-3",
    "deleteClaim data-demo-4",
  ]);
});

test("a member's claim is kept even if the member has no pod", () => {
  const scene = { ...shrunk, voters: [0, 1, 2, 4] };
  assert.equal(runStep(leftoverClaims, scene), null);
});

test("leftover claims are kept if the spec retains them, without a leader, or in hibernation", () => {
  const { storage } = makeSpec();
  const retention = { ...storage.retention, whenScaled: "Retain" } as const;
  const retained = { spec: { storage: { ...storage, retention } } };
  assert.equal(runStep(leftoverClaims, { ...shrunk, ...retained }), null);
  assert.equal(runStep(leftoverClaims, { ...shrunk, leader: null }), null);
  assert.equal(runStep(leftoverClaims, { spec: { replicas: 0 }, ...shrunk }), null);
});

test("leftover claims are kept until the StatefulSet has shrunk, and are deleted only once", () => {
  assert.equal(runStep(leftoverClaims, { ...shrunk, statefulSet: { replicas: 5 } }), null);
  const claimChanges = { 3: { isDeleting: true } };
  assert.deepEqual(runStep(leftoverClaims, { ...shrunk, claimChanges }), [
    "deleteClaim data-demo-4",
  ]);
});

test("a scale-down isn't finished while a pod is stopping or a claim is being deleted", () => {
  const stopping = { spec: { replicas: 3 }, pods: 4, voters: [0, 1, 2] };
  const scene = { ...stopping, statefulSet: { replicas: 3 } };
  const waitsForPod = "wait ScalingDown: waiting for demo-3 to be deleted";
  assert.equal(runStep(leftoverClaims, scene), waitsForPod);
  const { storage } = makeSpec();
  const retention = { ...storage.retention, whenScaled: "Retain" } as const;
  const retained = { ...scene, spec: { replicas: 3, storage: { ...storage, retention } } };
  assert.equal(runStep(leftoverClaims, retained), waitsForPod);

  const claimChanges = { 3: { isDeleting: true }, 4: { isDeleting: true } };
  const waitsForClaims = "wait ScalingDown: waiting for data-demo-3, data-demo-4 to be deleted";
  assert.equal(runStep(leftoverClaims, { ...shrunk, claimChanges }), waitsForClaims);
});
