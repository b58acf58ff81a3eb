/** Classifies actions: which may run on cached data, and which are blocked by a failure. */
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
  "updateUsers",
]);

export function isStoreAction(action: Action): action is StoreAction {
  return storeActions.has(action.type);
}

/**
 * The object kinds that are applied only after reading from the API server instead of the cache.
 * With a stale cache, the operator could scale a StatefulSet down and stop a member, or create a
 * restore's volume claim and pod although the store already exists.
 */
const decidedFresh: ReadonlySet<string> = new Set(["StatefulSet", "PersistentVolumeClaim", "Pod"]);

/**
 * Reports whether an action is a repair: it's idempotent and deletes nothing, so
 * it can run on cached data, before the nodes are queried.
 */
export function isRepair(action: Action): action is KubeAction {
  switch (action.type) {
    case "createSecret":
    case "updatePassword":
    case "refreshAccess":
    case "renewCertificates":
    case "resizeClaim":
      return true;
    case "setOwned":
      // An owner reference lets the garbage collector delete a volume claim or the key ring.
      return !action.isOwned;
    case "apply":
      return !decidedFresh.has(action.object.kind);
    default:
      return false;
  }
}

/** Error codes of an unresponsive API server. Further requests would only time out too. */
const silentCodes: ReadonlySet<string> = new Set(["timeout", "aborted"]);

/** Which of a reconcile's remaining actions are skipped after an action has failed. */
export type Held = "nothing" | "statefulSet" | "everything";

/**
 * Returns what a failed action blocks. Only objects that pods need to start block anything. A
 * policy may forbid any other object forever, and members must still be repaired.
 */
export function heldBy(cluster: string, failed: Action, code: string): Held {
  if (silentCodes.has(code)) return "everything";
  switch (failed.type) {
    case "resizeClaim":
    case "setOwned":
    case "deleteChild":
    case "orphanStatefulSet":
    case "updatePassword":
    case "updateUsers":
    case "refreshAccess":
    case "rotateKey":
    case "deleteKeys":
    case "writeRestoreStatus":
    case "supersedeClaim":
    case "writeShard":
    case "deleteShardObject":
      return "nothing";
    case "renewCertificates":
      // If certificate renewal fails, skip only StatefulSet changes: new pods need a certificate.
      return "statefulSet";
    case "apply":
      if (failed.object.kind === "Pod" || failed.object.kind === "PersistentVolumeClaim") break;
      if (!isNeededByPods(cluster, failed.object)) return "nothing";
      // If an update failed, block only StatefulSet changes: current pods can use the old object.
      if (failed.isNew !== true) return "statefulSet";
  }
  return "everything";
}

/** Reports whether an action is skipped because of earlier failures. */
export function isBlocked(action: Action, held: Held): boolean {
  if (held === "everything") return action.type !== "updateUsers";
  return held === "statefulSet" && changesStatefulSet(action);
}

function changesStatefulSet(action: Action): boolean {
  return (
    action.type === "orphanStatefulSet" ||
    (action.type === "apply" && action.object.kind === "StatefulSet")
  );
}

/** Returns a string that identifies an action, so that one reconcile doesn't execute it twice. */
export function actionKey(action: Action): string {
  return JSON.stringify(action);
}
