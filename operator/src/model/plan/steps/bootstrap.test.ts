import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_ID } from "../../../../testing/model/scene.ts";
import { runStep } from "../../../../testing/model/steps.ts";
import { bootstrap } from "./bootstrap.ts";

const blank = { 0: "blank", 1: "blank", 2: "blank" } as const;

test("a cluster of blank nodes is bootstrapped at ordinal 0", () => {
  assert.deepEqual(runStep(bootstrap, { status: {}, nodes: blank }), ["bootstrap demo-0"]);
});

test("a node that doesn't report being blank prevents the bootstrap, and is named", () => {
  for (const one of ["unreachable", "starting", "corrupt", "removed"] as const) {
    const reported = runStep(bootstrap, { status: {}, nodes: { ...blank, 1: one } });
    assert.match(String(reported), /^wait Bootstrapping: waiting: .*demo-1/, one);
  }
  const absent = runStep(bootstrap, { status: {}, nodes: { ...blank, 2: "absent" } });
  assert.equal(absent, "wait Bootstrapping: waiting: pod demo-2 does not exist yet");
});

test("a store isn't bootstrapped if the status has a cluster ID or members, or if any node already has data", () => {
  assert.equal(runStep(bootstrap, { nodes: blank, status: { clusterId: CLUSTER_ID } }), null);
  assert.equal(runStep(bootstrap, { nodes: { 0: "blank", 1: "blank" }, status: {} }), null);
  const members = [{ name: "demo-0", nodeId: 1, role: "voter", health: "unknown" }] as const;
  assert.match(String(runStep(bootstrap, { nodes: blank, status: { members } })), /^blocked/);
});

test("a leftover volume claim beyond spec.replicas delays the bootstrap until a node on that volume has responded", () => {
  const reported = runStep(bootstrap, { status: {}, nodes: blank, claims: 5 });
  assert.match(String(reported), /demo-3 does not exist yet; pod demo-4 does not exist yet/);
});

test("the store isn't bootstrapped if its nodes report two different cluster IDs", () => {
  const clusterIds = { 1: "b".repeat(32) };
  assert.equal(runStep(bootstrap, { status: {}, nodes: { 2: "blank" }, clusterIds }), null);
});

test("the cluster isn't bootstrapped while one of its volume claims is being deleted", () => {
  for (const deleted of [{ isDeleting: true }, { hasDeletedOwner: true }]) {
    const reported = runStep(bootstrap, { status: {}, nodes: blank, claimChanges: { 1: deleted } });
    assert.match(String(reported), /the claim of demo-1 is being deleted/);
  }
});
