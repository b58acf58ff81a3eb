/**
 * Lasting failures that would make the disruption budget block drains without protecting anything.
 * It doesn't use the nodes' responses, because the budget is also planned before they're queried.
 */
import type { Outage } from "../../desired/inputs.ts";
import { ordinalOf } from "../../names.ts";
import { DEGRADED_AFTER_MS, STUCK_AFTER_MS } from "../limits.ts";
import { conditionOf } from "../status/condition.ts";
import type { Facts } from "./facts.ts";
import { type Instance, isStuck } from "./instances.ts";
import { COPIES_MISSING } from "./symptoms.ts";

export function outageOf(facts: Facts): Outage {
  return { stuckPods: countStuckPods(facts), isDown: isDown(facts) };
}

function countStuckPods(facts: Facts): number {
  const { cluster, instances, rejectedPods, members, now } = facts;
  // Leave out the pods that the spec no longer wants, because the StatefulSet is about to shrink.
  const replicas = Math.min(facts.replicas, facts.spec.replicas);
  const stuck = new Set([
    ...instances.flatMap(({ pod }) => (pod !== null && isStuck(pod, now) ? [pod.name] : [])),
    ...rejectedPods.flatMap(({ name, since }) => (now - since > DEGRADED_AFTER_MS ? [name] : [])),
  ]);
  for (const { name } of members) stuck.delete(name);
  const ordinals = [...stuck].map((name) => ordinalOf(cluster.metadata.name, name) ?? replicas);
  return ordinals.filter((ordinal) => ordinal < replicas).length;
}

/**
 * A drained machine may be deleted with its local volumes. So while a voter's pod or data is
 * missing, the store doesn't count as down, and the budget keeps protecting the remaining copies.
 */
function isDown({ cluster, members, now }: Facts): boolean {
  if (conditionOf(cluster.status, "Available")?.reason === "RecoveryRequired") return false;
  if (cluster.status?.symptoms?.some(({ name }) => name === COPIES_MISSING)) return false;
  const isIdle = ({ pod, claim }: Instance): boolean => {
    if (pod === null || claim?.phase !== "Bound" || claim.isDeleting) return false;
    const isPresent = pod.nodeName !== null && pod.deletingUntil === null && !pod.isKubeletSilent;
    return isPresent && !pod.isReady && now - pod.readySince > STUCK_AFTER_MS;
  };
  return (
    members.every(({ isVoter, instance }) => !isVoter || (instance !== null && isIdle(instance))) &&
    members.length > 0
  );
}
