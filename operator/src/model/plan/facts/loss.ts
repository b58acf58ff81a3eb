/**
 * Why a member has to be replaced: its volume or machine is lost, corrupt or unreachable. What a
 * new volume can't fix is no reason: a pod that crashes, finds no Kubernetes node or misses a
 * Secret, an image that is wrong, a learner that is catching up.
 */
import { isFromOtherCluster } from "../../api/saved-status.ts";
import { compareQuantities } from "../../quantity.ts";
import { STUCK_AFTER_MS } from "../limits.ts";
import { type Facts, isWanted } from "./facts.ts";
import type { Place } from "./instances.ts";
import type { MemberFact } from "./member-facts.ts";
import { hasFormerClass } from "./storage-move.ts";

export interface Loss {
  readonly why: string;
  /**
   * What is left of its data. `unreachable`: it may come back with its machine. `doomed`: it is
   * whole, and goes with its pod, because the volume claim is being deleted.
   */
  readonly data: "gone" | "unreachable" | "doomed";
}

/** Null when the member doesn't need a replacement, now or later. */
export function lossOf(facts: Facts, member: MemberFact): Loss | null {
  const { place, ordinal, isGhost, isHeard } = member;
  if (place === null || ordinal === null || !isWanted(facts, ordinal)) return null;
  if (isGhost) return { why: "its volume was lost", data: "gone" };
  if (place.standing === "corrupt") return { why: "its data are corrupt", data: "gone" };
  if (hasUnboundFormerClaim(facts, place)) {
    return {
      why: "its volume was lost, and its new claim has a former storage class",
      data: "gone",
    };
  }
  if (hasOversizedClaim(facts, place)) {
    return { why: "its volume was lost, and its new claim has a former size", data: "gone" };
  }
  const doom = whyDoomed(place);
  if (doom !== null) return { why: doom, data: "doomed" };
  // Whoever the leader hears is not lost: perhaps only we cannot reach it.
  const why = isHeard ? null : whyUnreachable(facts, place);
  return why === null
    ? null
    : { why, data: place.claim?.phase === "Lost" ? "gone" : "unreachable" };
}

/**
 * Whether a claim gets no volume and asks for more than new claims do. Kubernetes doesn't let an
 * unbound claim be changed, so a corrected `spec.storage.size` needs a new one.
 */
export function hasOversizedClaim({ statefulSet, now }: Facts, { claim }: Place): boolean {
  if (claim?.isUnprovisioned !== true || statefulSet === null) return false;
  const isLarger = (compareQuantities(claim.requested, statefulSet.claimSize) ?? 0) > 0;
  return isLarger && now - claim.createdAt > STUCK_AFTER_MS;
}

/** A class that provisions nothing keeps the pod from starting and reporting that it is blank. */
function hasUnboundFormerClaim({ cluster }: Facts, { claim }: Place): boolean {
  return (
    claim?.phase === "Pending" &&
    claim.requestedClass !== undefined &&
    hasFormerClass(cluster, claim)
  );
}

/**
 * A deletion can't be taken back, and Kubernetes finishes it when no pod uses the claim any more.
 * Null: the claim stays.
 */
export function whyDoomed({ claim }: Place): string | null {
  return claim?.isDeleting === true
    ? `volume claim ${claim.name} was deleted, and its data exists only as long as the pod`
    : null;
}

/** The ID of the earlier cluster that left this bound claim behind. Null if there is none. */
export function foreignClusterOf({ cluster }: Facts, { claim }: Place): string | null {
  if (claim?.savedStatus === undefined || claim.phase === "Pending") return null;
  return isFromOtherCluster(claim.savedStatus, cluster) ? claim.savedStatus.clusterId : null;
}

/** Why the node at this place can't come back by itself; null when it can, or a person must act. */
export function whyUnreachable({ now }: Facts, { pod, claim, standing }: Place): string | null {
  if (pod === null || pod.isReady || standing !== "unreachable") return null;
  if (claim?.phase === "Lost") return "its volume is gone";
  if (pod.isMachineSilent) return `its Kubernetes node ${pod.nodeName} doesn't report`;
  const isOverdue = pod.deletingUntil !== null && now > pod.deletingUntil;
  return isOverdue ? "its pod hangs in Terminating: no kubelet responds" : null;
}
