/**
 * The PodDisruptionBudget: how many nodes a drain or an autoscaler may evict at once.
 *
 * It sets maxUnavailable, derived from the voters. With minAvailable = majority, a ready learner
 * would count as a voter, and two of three voters could be evicted. maxUnavailable counts all pods
 * that the StatefulSet wants, so a learner that isn't ready uses up the budget instead of adding to
 * it.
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
 * - 1 or 2 voters during a resize: 0. That lasts only seconds, and only the leader has the writes.
 * - No voters yet: all. Nodes aren't ready before the bootstrap, and there is nothing to lose.
 */
export function evictionsMax(voters: number, replicas: number): number | "100%" {
  if (voters === 0) return "100%";
  const spare = Math.floor((voters - 1) / 2);
  return voters === replicas ? Math.max(1, spare) : spare;
}

export function buildPodDisruptionBudget({ cluster, voters }: DesiredInputs): KubeObject {
  return {
    apiVersion: "policy/v1",
    kind: "PodDisruptionBudget",
    metadata: childMetadata(cluster, namesOf(cluster).podDisruptionBudget),
    spec: {
      selector: { matchLabels: selectorLabels(cluster.metadata.name) },
      maxUnavailable: evictionsMax(voters, cluster.spec.replicas),
      // Not AlwaysAllow: nodes that are not ready during an election still hold votes and data, and
      // evicting them all at once would turn a pause into a lost quorum.
      unhealthyPodEvictionPolicy: "IfHealthyBudget",
    },
  };
}
