/**
 * How far the restore of `spec.bootstrap.restore` is. It begins only while nothing says that there
 * ever was a store: no recorded id, no StatefulSet, no volume claim but its own.
 */
import { restorePodName } from "../../names.ts";
import type { Observed } from "../../observed.ts";
import { startFaults } from "../secrets/secrets.ts";
import { isGoing } from "./store-views.ts";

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
  const others = claims.filter((claim) => claim.isForRestore !== true || isGoing(claim));
  const names = others.map(({ name }) => name).join(", ");
  if (others.some((claim) => !isGoing(claim))) {
    const choice =
      "delete them to restore the backup, or remove spec.bootstrap.restore to use them";
    return {
      type: "blocked",
      why: `volume claims ${names} of an earlier cluster exist: ${choice}`,
    };
  }
  if (others.length > 0) return { type: "waiting", why: `waits for claims ${names} to go` };
  const faults = startFaults(observed);
  if (faults.length > 0) return { type: "waiting", why: faults.join("; ") };
  return podStateOf(observed);
}

function podStateOf({ cluster, restorePod }: Observed): RestoreState {
  const pod = `pod ${restorePodName(cluster.metadata.name)}`;
  if (restorePod?.isLeaving === true) return { type: "waiting", why: `waits for ${pod} to go` };
  const outcome = restorePod?.outcome ?? { type: "running", problem: null };
  if (outcome.type === "failed") {
    const remedy = "correct what is wrong, then delete the pod to try again";
    return { type: "failed", why: `${pod}: ${outcome.why}; nothing was changed: ${remedy}` };
  }
  const problem = outcome.type === "running" ? outcome.problem : null;
  return { type: "running", why: `${pod} restores the backup${problem ? `: ${problem}` : ""}` };
}
