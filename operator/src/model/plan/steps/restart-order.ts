/**
 * Decides which outdated member restarts next, and what it waits for. The new revision may fix
 * impaired members, so they restart first and don't wait for each other. No restart may cost a
 * quorum.
 */
import { isEndpoint, isNodeReady } from "../facts/availability.ts";
import type { Facts } from "../facts/facts.ts";
import { type Instance, isFailing } from "../facts/instances.ts";
import type { MemberFact } from "../facts/members.ts";
import {
  CAUGHT_UP_LAG_MAX,
  DEGRADED_AFTER_MS,
  ROLL_READY_WITHIN_MS,
  STUCK_AFTER_MS,
} from "../limits.ts";

/** Reports whether a member counts toward a quorum and serves, even if its pod isn't ready. */
function isSound({ isCaughtUp, instance }: MemberFact): boolean {
  return isCaughtUp && isNodeReady(instance);
}

/** Reports whether a member is working, or is unreachable but caught up according to the leader. */
function isReliable(member: MemberFact): boolean {
  const { instance, isHeard, lag } = member;
  if (instance?.state !== "unreachable") return isSound(member);
  const isStaying = instance.pod?.deletingUntil === null;
  return isStaying && isHeard && lag !== null && lag <= CAUGHT_UP_LAG_MAX;
}

function isSteady(member: MemberFact): boolean {
  return isSound(member) && isEndpoint(member.instance);
}

function isUnreadyFor({ now }: Facts, instance: Instance | null, ms: number): boolean {
  return instance?.pod != null && !instance.pod.isReady && now - instance.pod.readySince > ms;
}

/** Reports whether a member's pod gets no clients, for a reason other than a recent election. */
export function isOutOfService(facts: Facts, { instance }: MemberFact): boolean {
  return (
    (instance?.pod != null && isFailing(instance.pod)) ||
    isUnreadyFor(facts, instance, DEGRADED_AFTER_MS)
  );
}

/** Reports whether a node serves, according to its own report or else its readiness probe. */
function serves(instance: Instance | null): boolean {
  return instance?.node?.type === "responded" ? isNodeReady(instance) : isEndpoint(instance);
}

/** Reports whether a member knows no leader, and so isn't part of a working quorum. */
function knowsNoLeader({ instance }: MemberFact): boolean {
  return instance?.node?.type === "responded" && instance.node.status?.leader === null;
}

/** Ranks a member for restarts. The less it contributes to the cluster, the lower its rank. */
function rankOf(facts: Facts, member: MemberFact): number {
  if (facts.leaderView === null) {
    if (knowsNoLeader(member) && facts.instances.some(serves)) return 0;
    return 1 + Number(isEndpoint(member.instance)) + Number(member.takesPart);
  }
  if (member.isLeader) return isOutOfService(facts, member) ? 4 : 6;
  if (!member.isHeard) return 0;
  if (member.isHealthy && !member.isCaughtUp) return 1;
  if (!isSound(member)) return 2;
  return isEndpoint(member.instance) ? 5 : 3;
}

/** Sorts members for restart: impaired ones, followers by descending ordinal, then the leader. */
export function inRestartOrder(facts: Facts, members: readonly MemberFact[]): MemberFact[] {
  return members.toSorted(
    (a, b) => rankOf(facts, a) - rankOf(facts, b) || (b.ordinal ?? 0) - (a.ordinal ?? 0),
  );
}

/**
 * Returns the member whose recovery the restart of `next` must wait for, or null if none.
 * @param outdated members that the rolling update will restart too
 */
export function findAwaited(
  facts: Facts,
  next: MemberFact,
  outdated: readonly MemberFact[],
): MemberFact | null {
  const others = facts.members.filter((member) => member !== next);
  const unsteady = others.filter((member) => !isSteady(member) && !isSlowLearner(facts, member));
  const isUseless = isOutOfService(facts, next);
  if (isSound(next) && !isUseless) return unsteady[0] ?? null;
  const reliable = others.filter((member) => member.isVoter && isReliable(member)).length;
  const keepsQuorum = !next.isVoter || reliable >= facts.quorum.needed;
  // If no pod serves clients, restart pods without waiting for voters that have long been down.
  const isOutage = isUseless && !facts.instances.some(isEndpoint);
  const isExcused = (member: MemberFact): boolean => {
    if (isSound(member)) return isUseless || outdated.includes(member);
    if (!keepsQuorum) return false;
    return outdated.includes(member) || (isOutage && isLongGone(facts, member));
  };
  return unsteady.find((member) => !isExcused(member)) ?? null;
}

/** Whether a learner has been unready for so long that a rolling update shouldn't wait for it. */
function isSlowLearner(facts: Facts, { isVoter, takesPart, instance }: MemberFact): boolean {
  return !isVoter && takesPart && isUnreadyFor(facts, instance, ROLL_READY_WITHIN_MS);
}

/** Reports whether a member has been down for longer than a restart takes. */
function isLongGone(facts: Facts, { instance }: MemberFact): boolean {
  return isUnreadyFor(facts, instance, STUCK_AFTER_MS);
}

/**
 * Returns the member that a pod restart must wait for, if the operator has long known no leader. In
 * that case, either the store works but is unreachable, so only pod readiness shows a quorum, or
 * the voters can't elect a leader, so a restart can't cost a quorum.
 */
export function findAwaitedWithoutLeader(
  facts: Facts,
  next: MemberFact,
  outdated: readonly MemberFact[],
): MemberFact | null {
  // Without a leader the member list is stale, so assume that any learner that joined now votes.
  const mayVote = ({ isVoter, isOrphaned }: MemberFact): boolean => isVoter || !isOrphaned;
  const others = facts.members.filter((member) => member !== next && mayVote(member));
  const voters = others.filter(({ isVoter }) => isVoter);
  if (!facts.instances.some(serves)) {
    const isBack = (member: MemberFact): boolean =>
      member.instance?.pod?.deletingUntil === null &&
      (member.takesPart || isLongGone(facts, member));
    return voters.find((member) => !isBack(member)) ?? null;
  }
  // Wait for an updated pod that is unreachable, because the update may have broken it.
  const hidden = others.find(
    (member) => !outdated.includes(member) && member.instance?.state === "unreachable",
  );
  if (hidden !== undefined) return hidden;
  const hasQuorum = voters.filter(({ instance }) => serves(instance)).length >= facts.quorum.needed;
  const isSpare = knowsNoLeader(next) || (!serves(next.instance) && hasQuorum);
  const isExcused = (member: MemberFact): boolean => isSpare && outdated.includes(member);
  return others.find((member) => !serves(member.instance) && !isExcused(member)) ?? null;
}
