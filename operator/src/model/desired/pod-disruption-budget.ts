/**
 * The PodDisruptionBudget: how many nodes a drain or an autoscaler may evict at once.
 *
 * It sets maxUnavailable, derived from the voters. With minAvailable = majority, a ready learner
 * would count as a voter, and two of three voters could be evicted. maxUnavailable counts all pods
 * that the StatefulSet wants, so a learner that isn't ready uses up the budget instead of adding to
 * it. New pods that are stuck don't: they can't become ready before the operator has added them as
 * members, and it has lowered the budget again by then.
 */

import type { KubeObject } from "../kube-object.ts";
import { selectorLabels } from "../names.ts";
import { namesOf } from "../store.ts";
import type { DesiredInputs } from "./inputs.ts";
import { childMetadata } from "./metadata.ts";

/**
 * Returns how many pods may be evicted at once.
 *
 * - 3 or 4 voters: 1. 5 voters: 2. 7 voters: 3. A majority always remains, and with five nodes a
 *   drain can continue while one is already down.
 * - 1 or 2 voters, as the spec asks: 1. This loses the quorum, but 0 would block every drain
 *   forever. A user who runs so few has accepted downtime, and the data stays on the claim.
 * - 1 or 2 voters during a resize: 0. An eviction would stop a store that is meant to survive it.
 * - No voters yet: all. Nodes aren't ready before the bootstrap, and there is nothing to lose.
 */
export function evictionsMax(voters: number, replicas: number, stuckPods = 0): number | "100%" {
  if (voters === 0) return "100%";
  const spare = Math.floor((voters - 1) / 2);
  return stuckPods + (voters === replicas ? Math.max(1, spare) : spare);
}

/**
 * Whether pods that aren't ready may be evicted regardless of the budget. Normally not: nodes that
 * aren't ready during an election still hold votes, and evicting them all would turn a pause into a
 * lost quorum. But IfHealthyBudget rejects them for as long as too few pods, or none, are ready.
 */
function mayEvictUnready({ cluster, voters, outage }: DesiredInputs): boolean {
  return voters === 0 || (voters === 1 && cluster.spec.replicas === 1) || outage?.isDown === true;
}

export function buildPodDisruptionBudget(inputs: DesiredInputs): KubeObject {
  const { cluster, voters, outage } = inputs;
  return {
    apiVersion: "policy/v1",
    kind: "PodDisruptionBudget",
    metadata: childMetadata(cluster, namesOf(cluster).podDisruptionBudget),
    spec: {
      selector: { matchLabels: selectorLabels(cluster.metadata.name) },
      maxUnavailable: evictionsMax(voters, cluster.spec.replicas, outage?.stuckPods),
      unhealthyPodEvictionPolicy: mayEvictUnready(inputs) ? "AlwaysAllow" : "IfHealthyBudget",
    },
  };
}
