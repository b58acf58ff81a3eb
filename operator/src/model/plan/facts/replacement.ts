/**
 * Which members need a replacement, for how long they have been missing, and which ones were
 * replaced recently. steps/replace-member.ts acts on these facts.
 *
 * A member needs a replacement if its volume or machine is lost, corrupt or unreachable. Problems
 * that a new volume can't fix don't count: a pod that crashes, can't be scheduled or lacks a
 * Secret, a wrong image, or a learner that is catching up.
 */
import type { MissingStatus } from "../../api/types.ts";
import { ordinalOf } from "../../names.ts";
import { compareQuantities } from "../../quantity.ts";
import { formatTime, parseTime } from "../../time.ts";
import {
  MISSING_STEP_MS,
  MISSING_STEP_MS_MAX,
  REPLACEMENTS_WINDOW_MS,
  STUCK_AFTER_MS,
} from "../limits.ts";
import { conditionOf } from "../status/condition.ts";
import { type Facts, isWanted, leaderOf, quorumOf } from "./facts.ts";
import type { Instance } from "./instances.ts";
import type { MemberFact } from "./members.ts";
import { hasFormerClass } from "./storage-move.ts";
import { whyClaimIsKept } from "./volumes.ts";

export interface Loss {
  readonly why: string;
  /**
   * The state of the member's data. `unreachable`: it may return with its machine. `atRisk`: it's
   * intact, but its claim is being deleted, so it lasts only as long as the pod.
   */
  readonly data: "gone" | "unreachable" | "atRisk";
}

/** Returns why a member needs a replacement, now or later, or null if it doesn't. */
export function lossOf(facts: Facts, member: MemberFact): Loss | null {
  const { instance, ordinal, isOrphaned, isHeard } = member;
  if (instance === null || ordinal === null || !isWanted(facts, ordinal)) return null;
  if (isOrphaned) return { why: "its volume was lost", data: "gone" };
  if (instance.state === "corrupt") return { why: "its data is corrupt", data: "gone" };
  if (hasUnboundFormerClaim(facts, instance)) {
    return {
      why: "its volume was lost, and its new claim has a former storage class",
      data: "gone",
    };
  }
  if (hasOversizedClaim(facts, instance)) {
    return { why: "its volume was lost, and its new claim has a former size", data: "gone" };
  }
  const risk = whyDataIsAtRisk(instance);
  if (risk !== null) return { why: risk, data: "atRisk" };
  if (instance.state === "rolledBack" && whyClaimIsKept(facts.volumes, instance) === null)
    return { why: "it was rolled back, and has accepted no write since", data: "gone" };
  // A member in contact with the leader isn't lost, even if the operator can't reach it.
  const why = isHeard ? null : whyUnreachable(facts, instance);
  return why === null
    ? null
    : { why, data: instance.claim?.phase === "Lost" ? "gone" : "unreachable" };
}

/**
 * Whether a claim is stuck without a volume and requests more storage than new claims do. It has to
 * be replaced, because Kubernetes doesn't allow an unbound claim to be resized.
 */
export function hasOversizedClaim({ statefulSet, now }: Facts, { claim }: Instance): boolean {
  if (claim?.isUnprovisioned !== true || statefulSet === null) return false;
  const isLarger = (compareQuantities(claim.requested, statefulSet.claimSize) ?? 0) > 0;
  return isLarger && now - claim.createdAt > STUCK_AFTER_MS;
}

/** Whether a claim is pending on a former storage class, which keeps its pod from starting. */
function hasUnboundFormerClaim({ cluster }: Facts, { claim }: Instance): boolean {
  return (
    claim?.phase === "Pending" &&
    claim.requestedClass !== undefined &&
    hasFormerClass(cluster, claim)
  );
}

/**
 * Why deleting the pod would delete its data: Kubernetes finishes the deletion of a claim once no
 * pod uses it. Returns null if the claim isn't being deleted.
 */
export function whyDataIsAtRisk({ claim }: Instance): string | null {
  return claim?.isDeleting === true
    ? `volume claim ${claim.name} was deleted, and its data exists only as long as the pod`
    : null;
}

/** Why a node is cut off from its volume or machine, so that it needs replacing. Null if not. */
export function whyUnreachable({ now }: Facts, { pod, claim, state }: Instance): string | null {
  if (pod === null || pod.isReady || state !== "unreachable") return null;
  if (claim?.phase === "Lost") return "its volume is gone";
  if (pod.isKubeletSilent) return `its Kubernetes node ${pod.nodeName} has stopped reporting`;
  const isOverdue = pod.deletingUntil !== null && now > pod.deletingUntil;
  return isOverdue ? "its pod is stuck in Terminating because its kubelet doesn't respond" : null;
}

/**
 * How long the member has needed a replacement while the store had a quorum. The time is added up
 * from pass to pass, so neither a clock jump nor an outage of the operator extends it. Returns null
 * if the member isn't missing.
 */
export function missingOf(facts: Facts, member: MemberFact): MissingStatus | null {
  const { cluster, now, spec } = facts;
  const before = cluster.status?.members?.find(({ nodeId }) => nodeId === member.nodeId)?.missing;
  // Count the time that a member is missing only under a healthy leader, which implies a quorum.
  if (leaderOf(facts)?.isHealthy !== true) return before ?? null;
  if (lossOf(facts, member) === null) return null;
  const seenAt = formatTime(now);
  if (before === undefined) return { seconds: 0, seenAt };
  if (before.seconds >= spec.repair.replaceAfterSeconds) return before;
  const sinceMs = (parseTime(seenAt) ?? now) - (parseTime(before.seenAt) ?? now);
  if (sinceMs >= 0 && sinceMs < MISSING_STEP_MS) return before;
  const countedMs = Math.max(0, Math.min(sinceMs, MISSING_STEP_MS_MAX));
  return { seconds: before.seconds + countedMs / 1000, seenAt };
}

/** ms since the epoch at which a missing member may be replaced, if it stays missing until then. */
export function replaceableAt(facts: Facts, member: MemberFact): number {
  const missing = missingOf(facts, member) ?? { seconds: 0, seenAt: formatTime(facts.now) };
  const leftMs = (facts.spec.repair.replaceAfterSeconds - missing.seconds) * 1000;
  return (parseTime(missing.seenAt) ?? facts.now) + leftMs;
}

/**
 * The times of the last 24 hours' replacements, in RFC 3339, oldest first. They are derived from
 * the difference between the members in the status and the leader's list. So a failed attempt
 * doesn't count, a crash loses none, and a voter that a user removed counts too.
 */
export function replacementsOf(facts: Facts): readonly string[] {
  const { cluster, now } = facts;
  const recent = (cluster.status?.replacements ?? []).filter((text) => {
    const at = parseTime(text);
    return at !== null && now - at < REPLACEMENTS_WINDOW_MS;
  });
  // Record new replacements for the daily limit, except those due to a storage class change.
  const moved = cluster.status?.storageMove?.remaining ?? [];
  const repaired = newlyReplaced(facts).filter((name) => !moved.includes(name));
  return [...recent, ...repaired.map(() => formatTime(now))];
}

/** Returns the members that are being replaced and whose replacements aren't voters yet. */
export function replacingOf(facts: Facts): readonly string[] {
  const { cluster, members } = facts;
  const names = [...(cluster.status?.replacing ?? []), ...newlyReplaced(facts)];
  return [...new Set(names)].filter((name) => {
    const ordinal = ordinalOf(cluster.metadata.name, name);
    const isBack = members.some((member) => member.name === name && member.isVoter);
    return ordinal !== null && isWanted(facts, ordinal) && !isBack;
  });
}

/**
 * Returns how many voters must stay up when another is restarted or removed: a majority. Replaced
 * members count even before they're back, but nodes that have never been members don't.
 */
export function othersNeeded(facts: Facts): number {
  const size = facts.quorum.voters + replacingOf(facts).length;
  return size < 3 ? size - 1 : quorumOf(size);
}

function newlyReplaced(facts: Facts): readonly string[] {
  const { cluster, leaderView, members } = facts;
  if (leaderView === null) return [];
  // Count a removed voter as replaced, even beyond spec.replicas, if the status says "Replacing".
  // Do the same if spec.replicas is 0, since scaling to 0 never removes a member.
  const isReplacing =
    cluster.spec.replicas === 0 ||
    conditionOf(cluster.status, "Progressing")?.reason === "Replacing";
  return (cluster.status?.members ?? [])
    .filter(({ name, role }) => {
      const ordinal = ordinalOf(cluster.metadata.name, name);
      return role !== "learner" && ordinal !== null && (isReplacing || isWanted(facts, ordinal));
    })
    .filter((one) => members.every(({ nodeId }) => nodeId !== one.nodeId))
    .map(({ name }) => name);
}
