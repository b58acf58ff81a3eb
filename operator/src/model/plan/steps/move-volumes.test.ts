/** Tests how the operator plans moving members' volumes to another storage class. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { makeCluster, makeSpec } from "../../../../testing/model/plan.ts";
import { CLUSTER_ID, type Scene } from "../../../../testing/model/scene.ts";
import { runStep } from "../../../../testing/model/steps.ts";
import { requestedClassOf } from "../../desired/stateful-set.ts";
import { moveVolumes } from "./move-volumes.ts";

/** Builds a storage class change whose temporary member crashes on a claim of the old class. */
function extraClaimOf(clusterId: string): Scene {
  const storage = { ...makeSpec().storage, storageClassName: "fast" };
  const slow = { storageClassName: "slow", requestedClass: "slow" };
  return {
    spec: { storage },
    status: { clusterId: CLUSTER_ID, storageMove: { remaining: [], extraMember: "demo-3" } },
    statefulSet: { requestedClass: requestedClassOf(makeCluster({ storage })) },
    pods: 4,
    voters: [0, 1, 2],
    nodes: { 3: "unreachable" },
    podChanges: { 3: { problem: "CrashLoopBackOff" } },
    claimChanges: { 0: slow, 1: slow, 2: slow, 3: { ...slow, savedStatus: { clusterId } } },
  };
}

test("a storage class change recreates an unused volume claim, unless it holds an earlier cluster's data", () => {
  assert.deepEqual(runStep(moveVolumes, extraClaimOf(CLUSTER_ID)), [
    "deleteClaim data-demo-3",
    "deletePod demo-3",
  ]);
  assert.match(
    String(runStep(moveVolumes, extraClaimOf("earlier"))),
    /^blocked MoveBlocked: .*volume claim data-demo-3 is kept, because it has the data of another cluster/,
  );
});
