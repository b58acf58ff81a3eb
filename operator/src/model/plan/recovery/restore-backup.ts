/**
 * Restores the backup of `spec.bootstrap.restore`: its progress, and the claim and pod that it
 * needs. A restore starts only if there is no sign of an earlier store: no recorded cluster ID, no
 * StatefulSet, and no volume claim except its own.
 */

import type { DesiredInputs } from "../../desired/inputs.ts";
import { buildRestoreClaim, buildRestorePod } from "../../desired/restore.ts";
import type { KubeObject } from "../../kube-object.ts";
import { INTENT_ANNOTATION, restorePodName } from "../../names.ts";
import type { Observed } from "../../observed.ts";
import type { KubeAction } from "../action.ts";
import { isBeingDeleted } from "../facts/store-views.ts";
import { startErrors } from "../secrets/secrets.ts";

export type RestoreState =
  /** Claim and pod are made, or there already. */
  | { readonly type: "running"; readonly why: string }
  /** It can't begin yet. */
  | { readonly type: "waiting"; readonly why: string }
  /** The backup was rejected, or can't be read. */
  | { readonly type: "failed"; readonly why: string }
  /** A person has to decide. */
  | { readonly type: "blocked"; readonly why: string };

/**
 * null: no backup is to be restored, or there is a store.
 * @param clusterId of the store; null while there is none
 */
export function restoreStateOf(observed: Observed, clusterId: string | null): RestoreState | null {
  const { cluster, statefulSet, claims } = observed;
  if (cluster.spec.bootstrap.restore === undefined) return null;
  if (clusterId !== null || statefulSet !== null) return null;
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

function podStateOf({ cluster, restorePod }: Observed): RestoreState {
  const pod = `pod ${restorePodName(cluster.metadata.name)}`;
  if (restorePod?.isLeaving === true)
    return { type: "waiting", why: `waiting for ${pod} to be deleted` };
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
  const { cluster, claims, restorePod } = observed;
  const { bootstrap, replicas } = cluster.spec;
  const remove = (why: string): readonly KubeAction[] =>
    restorePod === null || restorePod.isLeaving
      ? []
      : [{ type: "deletePod", pod: restorePod.name, uid: restorePod.uid, force: false, why }];
  // As long as the pod exists, its claims can't be deleted. Its result must be recorded before.
  if (cluster.status?.clusterId !== undefined) return remove("the store exists");
  if (state?.type !== "running" && state?.type !== "failed") return [];
  if (bootstrap.restore === undefined || replicas === 0) return [];
  const pod = buildRestorePod(inputs, bootstrap.restore);
  const newClaim = claims.length > 0 ? [] : [create(buildRestoreClaim(inputs))];
  if (restorePod === null) return [...newClaim, create(pod)];
  if (restorePod.outcome.type === "disrupted") return remove("it was evicted");
  const isCurrent = restorePod.intent === pod.metadata.annotations?.[INTENT_ANNOTATION];
  return isCurrent ? newClaim : remove("the spec has changed");
}

function create(object: KubeObject): KubeAction {
  return {
    type: "apply",
    object,
    isNew: true,
    why: "created",
  };
}
