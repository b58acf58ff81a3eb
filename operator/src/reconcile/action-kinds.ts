/** Classifies actions: which may run on cached data, and what a failure holds back. */
import { type Action, isNeededByPods, type KubeAction, type StoreAction } from "../model/index.ts";

const storeActions: ReadonlySet<Action["type"]> = new Set<StoreAction["type"]>([
  "bootstrap",
  "addMember",
  "removeMember",
  "transferLeadership",
  "drainNode",
  "updateAddresses",
  "configureShards",
  "recoverShards",
]);

export function isStoreAction(action: Action): action is StoreAction {
  return storeActions.has(action.type);
}

/**
 * Only on a fresh read. A StatefulSet's replicas follow from members and claims: what a late cache
 * takes for growth can be a shrinking below a member. A backup is restored (claim and pod) only
 * where there is no store.
 */
const decidedFresh: ReadonlySet<string> = new Set(["StatefulSet", "PersistentVolumeClaim", "Pod"]);

/**
 * A repair can run on cached data, before the nodes are queried: it is idempotent
 * and takes nothing away from a member.
 */
export function isRepair(action: Action): action is KubeAction {
  switch (action.type) {
    case "createSecret":
    case "updatePassword":
    case "refreshAccess":
    case "renewCertificates":
    case "resizeClaim":
    case "setOwned":
      return true;
    case "apply":
    case "deleteChild":
      return !decidedFresh.has(action.object.kind);
    default:
      return false;
  }
}

/** The API server doesn't respond: whatever is asked next would wait for as long. */
const silentCodes: ReadonlySet<string> = new Set(["timeout", "aborted"]);

/** What must wait in a pass after an action failed. */
export type Held = "nothing" | "statefulSet" | "everything";

/**
 * Only what a pod needs to start holds up the rest. A quota or a policy may forbid any other object
 * forever; the one before it stays in force, and members must be repaired all the same.
 */
export function heldBy(cluster: string, failed: Action, code: string): Held {
  if (silentCodes.has(code)) return "everything";
  switch (failed.type) {
    case "resizeClaim":
    case "setOwned":
    case "deleteChild":
    case "orphanStatefulSet":
    case "updatePassword":
    case "refreshAccess":
    case "rotateKey":
    case "deleteKeys":
    case "writeRestoreStatus":
    case "supersedeClaim":
    case "writeShard":
    case "deleteShardObject":
      return "nothing";
    case "renewCertificates":
      // Nodes that run have the former ones, but no other may start without any.
      return "statefulSet";
    case "apply":
      if (failed.object.kind === "Pod" || failed.object.kind === "PersistentVolumeClaim") break;
      if (!isNeededByPods(cluster, failed.object)) return "nothing";
      // Pods still start with the one that is there, but the new template belongs to the new one.
      if (failed.isNew !== true) return "statefulSet";
  }
  return "everything";
}

export function changesStatefulSet(action: Action): boolean {
  return (
    action.type === "orphanStatefulSet" ||
    (action.type === "apply" && action.object.kind === "StatefulSet")
  );
}

/** The same action, whichever step planned it: what was done in this pass is not done twice. */
export function actionKey(action: Action): string {
  return JSON.stringify(action);
}
