/**
 * Restores the backup of `spec.bootstrap.restore`: its progress, and the claim and pod that it
 * needs. A restore starts only if there is no sign of an earlier store: no recorded cluster ID, no
 * StatefulSet, and no volume claim except its own.
 */

import { archiveRestoreOf } from "../../desired/archive/location.ts";
import type { DesiredInputs } from "../../desired/inputs.ts";
import { buildRestorePod } from "../../desired/restore.ts";
import { restorePodName, SAVED_STATUS_ANNOTATION } from "../../names.ts";
import type { Observed } from "../../observed.ts";
import type { KubeAction } from "../action.ts";
import { createRestoreClaim, planArchiveObjects, syncPod } from "../archive/objects.ts";
import { archiveStateOf } from "../archive/restore.ts";
import {
  dropsRestore,
  hasOutdatedRestore,
  isBeingDeleted,
  resumesRestore,
} from "../facts/store-views.ts";
import { startErrors } from "../secrets/secrets.ts";
import { DISCARDING, type RestoreState } from "./restore-state.ts";

/**
 * Returns the restore's state, or null if no backup is wanted or the store already exists.
 * @param clusterId the store's ID, or null while there is no store
 */
export function restoreStateOf(observed: Observed, clusterId: string | null): RestoreState | null {
  const { cluster, statefulSet, claims, restorePod } = observed;
  if (clusterId !== null) return null;
  if (hasOutdatedRestore(observed)) return DISCARDING;
  if (dropsRestore(observed)) return { type: "blocked", why: describeDroppedRestore(observed) };
  const archive = archiveRestoreOf(cluster);
  if (archive !== null) return archiveStateOf(observed, archive);
  if (statefulSet !== null || resumesRestore(observed)) return null;
  if (cluster.spec.bootstrap.restore === undefined) {
    // A standby's pod never exits by itself and holds the first node's volume, so delete it.
    const why = "the spec no longer asks for a restore: deleting its pod";
    return restorePod === null ? null : { type: "running", why, work: {} };
  }
  const others = claims.filter((claim) => claim.isForRestore !== true || isBeingDeleted(claim));
  const names = others.map(({ name }) => name).join(", ");
  if (others.some((claim) => !isBeingDeleted(claim))) {
    const choice =
      "delete them to restore the backup, or remove spec.bootstrap.restore to use them";
    return {
      type: "blocked",
      why: `volume claims ${names} of an earlier cluster exist: ${choice}`,
    };
  }
  if (others.length > 0)
    return { type: "waiting", why: `waiting for claims ${names} to be deleted` };
  const errors = startErrors(observed);
  if (errors.length > 0) return { type: "waiting", why: errors.join("; ") };
  return podStateOf(observed);
}

function describeDroppedRestore({ cluster, claims }: Observed): string {
  return (
    "an earlier KVCluster restored only some shards. To restore the others, set its " +
    "spec.bootstrap and spec.backup again. To go on without their keys: kubectl -n " +
    `${cluster.metadata.namespace} annotate pvc ${claims.map(({ name }) => name).join(" ")} ` +
    `${SAVED_STATUS_ANNOTATION}-`
  );
}

function podStateOf({ cluster, restorePod }: Observed): RestoreState {
  const pod = `pod ${restorePodName(cluster.metadata.name)}`;
  if (restorePod?.isLeaving === true)
    return { type: "running", why: `waiting for ${pod} to be deleted` };
  const outcome = restorePod?.outcome ?? { type: "running", problem: null };
  if (outcome.type === "failed") {
    const remedy = "fix the cause, then delete the pod to retry";
    return { type: "failed", why: `${pod}: ${outcome.why}; nothing was changed: ${remedy}` };
  }
  const problem = outcome.type === "running" ? outcome.problem : null;
  return { type: "running", why: `${pod} is restoring the backup${problem ? `: ${problem}` : ""}` };
}

interface RestoreWants {
  readonly inputs: DesiredInputs;
  readonly state: RestoreState | null;
}

export function planRestore(
  observed: Observed,
  { inputs, state }: RestoreWants,
): readonly KubeAction[] {
  const { cluster, claims, restorePod, planPod = null, now } = observed;
  const { bootstrap, replicas } = cluster.spec;
  if (state?.work !== undefined) return planArchiveObjects(observed, inputs, state.work);
  // Delete the restore pods once their result is recorded, as they block deleting their claims.
  if (cluster.status?.clusterId !== undefined) {
    return [planPod, restorePod].flatMap((pod) => syncPod(pod, null, now));
  }
  if (state?.type !== "running" && state?.type !== "failed") return [];
  if (bootstrap.restore === undefined || replicas === 0) return [];
  const newClaim = claims.length > 0 ? [] : [createRestoreClaim(inputs)];
  return [...newClaim, ...syncPod(restorePod, buildRestorePod(inputs, bootstrap.restore), now)];
}
