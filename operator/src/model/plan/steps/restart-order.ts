/**
 * Which outdated member restarts next, and what it has to wait for. The new revision may be the
 * cure, so impaired members go first and don't wait for each other. No restart may cost a quorum.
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

/** The member counts toward a quorum and serves, even if its pod isn't ready. */
function isSound({ isCaughtUp, instance }: MemberFact): boolean {
  return isCaughtUp && isNodeReady(instance);
}

/** Sound, or the operator can't reach it while the leader reports that it is caught up. */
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

/** Its pod gets no clients, and that isn't just the aftermath of an election. */
export function isOutOfService(facts: Facts, { instance }: MemberFact): boolean {
  return (
    (instance?.pod != null && isFailing(instance.pod)) ||
    isUnreadyFor(facts, instance, DEGRADED_AFTER_MS)
  );
}

/** By its own report, or else by its readiness probe. */
function serves(instance: Instance | null): boolean {
  return instance?.node?.type === "responded" ? isNodeReady(instance) : isEndpoint(instance);
}

/** Such a member isn't part of any working quorum. */
function knowsNoLeader({ instance }: MemberFact): boolean {
  return instance?.node?.type === "responded" && instance.node.status?.leader === null;
}

/** The less a member contributes, the lower its rank. */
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

/** Impaired members first, then followers by descending ordinal, and a working leader last. */
export function inRestartOrder(facts: Facts, members: readonly MemberFact[]): MemberFact[] {
  return members.toSorted(
    (a, b) => rankOf(facts, a) - rankOf(facts, b) || (b.ordinal ?? 0) - (a.ordinal ?? 0),
  );
}

/**
 * The member that has to recover before `next` restarts. Returns null if there is none.
 * @param outdated members that will restart too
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
  // While no client is served, the spare voter of a large cluster is worth less than a cure.
  const isOutage = isUseless && !facts.instances.some(isEndpoint);
  const isExcused = (member: MemberFact): boolean => {
    if (isSound(member)) return isUseless || outdated.includes(member);
    if (!keepsQuorum) return false;
    return outdated.includes(member) || (isOutage && isLongGone(facts, member));
  };
  return unsteady.find((member) => !isExcused(member)) ?? null;
}

/** A learner has no vote, and the old revision of the leader may be what holds it back. */
function isSlowLearner(facts: Facts, { isVoter, takesPart, instance }: MemberFact): boolean {
  return !isVoter && takesPart && isUnreadyFor(facts, instance, ROLL_READY_WITHIN_MS);
}

/** It has been down for longer than a restart takes. */
function isLongGone(facts: Facts, { instance }: MemberFact): boolean {
  return isUnreadyFor(facts, instance, STUCK_AFTER_MS);
}

/**
 * Like `findAwaited`, when the operator has known no leader for a long time. Either the store works
 * and the operator can't reach it: then readiness is the only evidence of a quorum. Or the voters
 * can't elect a leader: then there is no quorum to lose.
 */
export function findAwaitedWithoutLeader(
  facts: Facts,
  next: MemberFact,
  outdated: readonly MemberFact[],
): MemberFact | null {
  // The list of members is old, so a learner may have become a voter, unless it never joined.
  const mayVote = ({ isVoter, isOrphaned }: MemberFact): boolean => isVoter || !isOrphaned;
  const others = facts.members.filter((member) => member !== next && mayVote(member));
  const voters = others.filter(({ isVoter }) => isVoter);
  if (!facts.instances.some(serves)) {
    const isBack = (member: MemberFact): boolean =>
      member.instance?.pod?.deletingUntil === null &&
      (member.takesPart || isLongGone(facts, member));
    return voters.find((member) => !isBack(member)) ?? null;
  }
  // The new revision may be what hides a pod from the operator.
  const hidden = others.find(
    (member) => !outdated.includes(member) && member.instance?.state === "unreachable",
  );
  if (hidden !== undefined) return hidden;
  const hasQuorum = voters.filter(({ instance }) => serves(instance)).length >= facts.quorum.needed;
  const isSpare = knowsNoLeader(next) || (!serves(next.instance) && hasQuorum);
  const isExcused = (member: MemberFact): boolean => isSpare && outdated.includes(member);
  return others.find((member) => !serves(member.instance) && !isExcused(member)) ?? null;
}
