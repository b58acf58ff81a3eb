/** Makes the claim and the pod that restore a backup, and removes the pod once the store exists. */
import type { DesiredInputs } from "../../desired/inputs.ts";
import { buildRestoreClaim, buildRestorePod } from "../../desired/restore.ts";
import { INTENT_ANNOTATION } from "../../names.ts";
import type { KubeObject, Observed } from "../../observed.ts";
import type { KubeAction } from "../action.ts";
import type { RestoreState } from "../facts/restore-state.ts";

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
