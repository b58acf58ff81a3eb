// Tests that a backup is restored once, before a store exists, and never over existing data.
import assert from "node:assert/strict";
import { test } from "node:test";
import { defaults } from "../../../../testing/model/plan.ts";
import { CLUSTER_ID, observe, type Scene } from "../../../../testing/model/scene.ts";
import type { RestoreSpec } from "../../api/types.ts";
import { INTENT_ANNOTATION } from "../../names.ts";
import type { ObservedRestorePod, RestoreOutcome } from "../../observed.ts";
import type { Plan } from "../action.ts";
import { plan } from "../plan.ts";
import { conditionOf } from "../status/condition.ts";

const restore: RestoreSpec = {
  persistentVolumeClaim: { claimName: "backups", path: "monday.kvsnap" },
  timeoutSeconds: 600,
};
const first: Scene = {
  ...{ spec: { bootstrap: { restore } }, status: {} },
  ...{ pods: 0, claims: 0, statefulSet: null },
};
const ownClaim: Scene = { ...first, claims: 1, claimChanges: { 0: { isForRestore: true } } };
const restored: RestoreOutcome = {
  ...{ type: "restored", clusterId: CLUSTER_ID },
  ...{ keys: 5, revision: 1_000_000 },
};

function planFor(scene: Scene): Plan {
  return plan(observe(scene), defaults);
}

/** Lists the planned bootstraps, pod deletions, and applies of claims, pods and StatefulSets. */
function actionsFor(scene: Scene): readonly string[] {
  return planFor(scene).actions.flatMap((action) => {
    if (action.type === "deletePod") return [`delete ${action.pod}`];
    if (action.type !== "apply") return action.type === "bootstrap" ? ["bootstrap"] : [];
    const { kind, metadata } = action.object;
    const isListed = ["PersistentVolumeClaim", "Pod", "StatefulSet"].includes(kind);
    return isListed ? [`${kind} ${metadata.name}`] : [];
  });
}

function intentOfPod(scene: Scene): string {
  const made = planFor(scene).actions.flatMap((action) =>
    action.type === "apply" && action.object.kind === "Pod" ? [action.object.metadata] : [],
  );
  return made[0]?.annotations?.[INTENT_ANNOTATION] ?? assert.fail("no pod is made");
}

function podWith(outcome: RestoreOutcome): ObservedRestorePod {
  return {
    ...{ name: "demo-restore", uid: "uid-restore", intent: intentOfPod(first) },
    ...{ isLeaving: false, outcome },
  };
}

function reasonsFor(scene: Scene): readonly (string | undefined)[] {
  const { status } = planFor(scene);
  return (["Available", "Progressing", "Degraded"] as const).map(
    (type) => conditionOf(status, type)?.reason,
  );
}

test("the backup is restored into the first volume before there are nodes", () => {
  assert.deepEqual(actionsFor(first), ["PersistentVolumeClaim data-demo-0", "Pod demo-restore"]);
  assert.deepEqual(actionsFor(ownClaim), ["Pod demo-restore"]);
  const running = podWith({ type: "running", problem: null });
  assert.deepEqual(actionsFor({ ...ownClaim, restorePod: running }), []);
  assert.deepEqual(actionsFor({ ...first, restorePod: running }), [
    "PersistentVolumeClaim data-demo-0",
  ]);
  assert.deepEqual(reasonsFor(first), ["NotBootstrapped", "Restoring", "AsExpected"]);
});

test("once the status records the restored backup, the nodes start and the restore pod is deleted", () => {
  const done = { ...ownClaim, restorePod: podWith(restored) };
  assert.deepEqual(actionsFor(done), []);
  const { status, statusEvents } = planFor(done);
  assert.equal(status.clusterId, CLUSTER_ID);
  const reported = statusEvents.find(({ reason }) => reason === "Restored")?.note;
  assert.match(reported ?? "", /with 5 keys, which continues at revision 1000000$/);
  const recorded = { ...done, status, statefulSet: {} };
  assert.deepEqual(actionsFor(recorded), ["StatefulSet demo", "delete demo-restore"]);
});

test("the backup is never restored again once a store has existed, whatever is lost", () => {
  const status = { clusterId: CLUSTER_ID };
  assert.deepEqual(actionsFor({ ...first, status }), ["StatefulSet demo"]);
  const blank = { 0: "blank", 1: "blank", 2: "blank" } as const;
  const lost: Scene = { spec: { bootstrap: { restore } }, status, nodes: blank };
  assert.deepEqual(actionsFor(lost), ["StatefulSet demo"]);
  assert.equal(reasonsFor(lost)[0], "DataLost");
  const unrecorded = { ...lost, status: {} };
  assert.deepEqual(actionsFor(unrecorded), ["StatefulSet demo"], "nor made empty");
  assert.deepEqual(reasonsFor(unrecorded).slice(1), ["RestoreFailed", "RestoreFailed"]);
});

test("a restore doesn't touch an earlier cluster's volume claims, and waits for the user", () => {
  const scene = { ...first, claims: 2 };
  assert.deepEqual(actionsFor(scene), []);
  const { status, statusEvents } = planFor(scene);
  const message = conditionOf(status, "Degraded")?.message ?? "";
  assert.match(message, /claims data-demo-0, data-demo-1 of an earlier cluster exist: delete them/);
  assert.deepEqual(
    statusEvents.filter(({ type }) => type === "Warning").map(({ reason, note }) => [reason, note]),
    [["RestoreBlocked", message]],
  );
  const deleted = { 0: { isDeleting: true }, 1: { hasDeletedOwner: true } };
  assert.deepEqual(reasonsFor({ ...scene, claimChanges: deleted }).slice(1), [
    "Restoring",
    "AsExpected",
  ]);
});

test("a restore from a truncated backup file is reported as failed, and retried when the spec changes", () => {
  const why = "the file is truncated after 5000 bytes";
  const failed = { ...ownClaim, restorePod: podWith({ type: "failed", why }) };
  assert.deepEqual(actionsFor(failed), []);
  assert.deepEqual(reasonsFor(failed), ["NotBootstrapped", "RestoreFailed", "RestoreFailed"]);
  assert.match(conditionOf(planFor(failed).status, "Available")?.message ?? "", /after 5000 bytes/);
  const corrected = { bootstrap: { restore: { ...restore, timeoutSeconds: 700 } } };
  assert.deepEqual(actionsFor({ ...failed, spec: corrected }), ["delete demo-restore"]);
});

test("an evicted restore pod is recreated", () => {
  const restorePod = podWith({ type: "disrupted" });
  assert.deepEqual(actionsFor({ ...ownClaim, restorePod }), ["delete demo-restore"]);
  const deleted = { ...restorePod, isLeaving: true, deletingUntil: Number.MAX_SAFE_INTEGER };
  assert.deepEqual(actionsFor({ ...ownClaim, restorePod: deleted }), []);
});

test("the claim of an unfinished restore is deleted with the KVCluster", () => {
  const owned = (scene: Scene): unknown =>
    planFor(scene).actions.find(({ type }) => type === "setOwned");
  const expected = { type: "setOwned", kind: "PersistentVolumeClaim", name: "data-demo-0" };
  assert.deepEqual(owned(ownClaim), { ...expected, isOwned: true });
  const claimChanges = { 0: { isForRestore: true, isOwned: true } };
  assert.equal(owned({ ...ownClaim, claimChanges }), undefined);
  const status = { clusterId: CLUSTER_ID };
  assert.deepEqual(owned({ ...ownClaim, claimChanges, status }), { ...expected, isOwned: false });
});

test("a missing Secret for downloading the backup is reported by name", () => {
  const authorization = { secretKeyRef: { name: "access", key: "token" } };
  const http = { url: "https://backups.example/a", authorization };
  const spec = { bootstrap: { restore: { http, timeoutSeconds: 600 } } };
  const { status } = planFor({ ...first, spec, secretChanges: { access: null } });
  const message = "Secret access of spec.bootstrap.restore is missing: create it with key token";
  assert.equal(conditionOf(status, "Degraded")?.message, message);
});

test("the operator never generates a new key ring in place of the one that a backup needs", () => {
  const scene = { ...first, secretChanges: { "demo-keyring": null } };
  assert.deepEqual(actionsFor(scene), []);
  assert.ok(planFor(scene).actions.every(({ type }) => type !== "createSecret"));
  const message = conditionOf(planFor(scene).status, "Degraded")?.message;
  assert.match(message ?? "", /demo-keyring with the backup's key ring is missing: create/);
});
