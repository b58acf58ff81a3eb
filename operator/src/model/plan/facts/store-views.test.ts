import assert from "node:assert/strict";
import { test } from "node:test";
import { observe } from "../../../../testing/model/scene.ts";
import type { Observed } from "../../observed.ts";
import { storeViewsOf } from "./store-views.ts";

/** Returns the observation with one node's reported term and role changed. */
function believing(
  observed: Observed,
  { pod, term, isLeader }: { pod: string; term: number; isLeader: boolean },
): Observed {
  const nodes = observed.nodes.map((node) => {
    if (node.type !== "responded" || node.status === null || node.pod !== pod) return node;
    const role: "leader" | "follower" = isLeader ? "leader" : "follower";
    return { ...node, status: { ...node.status, node: { ...node.status.node, term, role } } };
  });
  return { ...observed, nodes };
}

test("the operator takes the leader's view of the cluster only from the leader's own status response", () => {
  assert.equal(storeViewsOf(observe({ leader: 1 })).leaderView?.node.name, "demo-1");
  assert.equal(storeViewsOf(observe({ leader: null })).leaderView, null);
});

test("a leader of an older term is ignored, whether or not its successor is known", () => {
  const deposed = believing(observe({ leader: 0 }), { pod: "demo-1", term: 4, isLeader: false });
  assert.equal(storeViewsOf(deposed).leaderView, null);
  const both = believing(observe({ leader: 0 }), { pod: "demo-1", term: 4, isLeader: true });
  assert.equal(storeViewsOf(both).leaderView?.node.name, "demo-1");
});

test("responses of another cluster's nodes do not count", () => {
  const observed = observe({ leader: 0, clusterIds: { 0: "b".repeat(32) } });
  assert.equal(storeViewsOf(observed).leaderView, null);
});

test("a new KVCluster doesn't adopt the cluster ID of nodes whose volumes are all being deleted", () => {
  for (const deleted of [{ isDeleting: true }, { hasDeletedOwner: true }]) {
    const claimChanges = { 0: deleted, 1: deleted, 2: deleted };
    assert.equal(storeViewsOf(observe({ status: {}, claimChanges })).clusterId, null);
    const one = storeViewsOf(observe({ status: {}, claimChanges: { 1: deleted } }));
    assert.equal(one.clusterId, "a".repeat(32));
    assert.equal(storeViewsOf(observe({ claimChanges })).leaderView?.node.name, "demo-0");
  }
});

test("if the status has no cluster ID, the one that all nodes report is adopted", () => {
  assert.equal(storeViewsOf(observe({ status: {} })).clusterId, "a".repeat(32));
  const two = storeViewsOf(observe({ status: {}, clusterIds: { 0: "b".repeat(32) } }));
  assert.equal(two.clusterId, null);
  assert.equal(two.conflict.length, 2);
});
