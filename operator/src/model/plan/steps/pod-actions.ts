/** Builds the actions that restart or delete pods and delete claims. */
import { evictionsMax } from "../../desired/pod-disruption-budget.ts";
import type { Action } from "../action.ts";
import type { Facts } from "../facts/facts.ts";
import type { Instance } from "../facts/instances.ts";
import type { MemberFact } from "../facts/members.ts";
import { outageOf } from "../facts/outage.ts";
import { whyClaimIsKept } from "../facts/volumes.ts";

/** Deletes a pod. A terminating pod is deleted again only after its grace period has ended. */
export function deletePod({ now }: Facts, { pod }: Instance, why: string): readonly Action[] {
  if (pod === null) return [];
  const isOverdue = pod.deletingUntil !== null && now > pod.deletingUntil;
  if (pod.deletingUntil !== null && !isOverdue) return [];
  return [{ type: "deletePod", pod: pod.name, uid: pod.uid, force: isOverdue, why }];
}

/**
 * Evicts a healthy node, so that restarts and drains share one disruption budget. A pod that isn't
 * ready already counts against the budget, so it's deleted instead. If the budget is used up, any
 * pod is deleted, because the rolling update has to continue.
 */
export function restartPod(
  facts: Facts,
  { instance, isHealthy }: MemberFact,
  why: string,
): readonly Action[] {
  if (instance?.pod == null) return [];
  const isServing = instance.pod.isReady && (isHealthy || facts.leaderView === null);
  if (!isServing || !isEvictionAllowed(facts)) return deletePod(facts, instance, why);
  return [{ type: "evictPod", pod: instance.pod.name, uid: instance.pod.uid, why }];
}

/** Reports whether the disruption budget allows an eviction. Pods that aren't ready use it up. */
function isEvictionAllowed(facts: Facts): boolean {
  const { quorum, spec, statefulSet, instances } = facts;
  const allowed = evictionsMax(quorum.voters, spec.replicas, outageOf(facts).stuckPods);
  if (typeof allowed === "string") return true;
  const ready = instances.filter(({ pod }) => pod?.isReady === true && pod.deletingUntil === null);
  return (statefulSet?.replicas ?? spec.replicas) - ready.length < allowed;
}

/** Deletes the claim of a node that is no member, unless it has to be kept. */
export function deleteClaim(
  { volumes }: Facts,
  instance: Instance,
  why: string,
): readonly Action[] {
  const { claim, name } = instance;
  if (claim === null || claim.isDeleting || whyClaimIsKept(volumes, instance) !== null) return [];
  return [{ type: "deleteClaim", claim: claim.name, uid: claim.uid, member: name, why }];
}
