/**
 * Removes a serving member without causing errors for clients. A leader first transfers its
 * leadership. Then the node is taken out of the Service, because a removed member can't serve the
 * clients that still reach it.
 */
import { type Facts, isOutdated, isWanted } from "../facts/facts.ts";
import type { MemberFact } from "../facts/members.ts";
import { OUT_OF_SERVICE_AFTER_MS } from "../limits.ts";
import type { ProgressingReason } from "../status/reasons.ts";
import { event, type StepResult } from "./step.ts";

export interface Retirement {
  readonly reason: ProgressingReason;
  /** The reason for removing the member. Every message starts with it. */
  readonly task: string;
  /** Whether the member's node will join again as a new member. */
  readonly isReplacement: boolean;
}

export function retireMember(facts: Facts, member: MemberFact, retirement: Retirement): StepResult {
  if (member.isLeader) return transferLeadership(facts, member, retirement);
  if (isInService(facts, member)) return drain(member, retirement);
  const { reason, task, isReplacement } = retirement;
  const { name, nodeId } = member;
  const why = `${task}; removing ${name} (node ${nodeId})`;
  return {
    type: "act",
    reason,
    message: why,
    actions: [{ type: "removeMember", member: name, nodeId, why, isReplacement }],
    events: [event(isReplacement ? "ReplacingMember" : "RemovingMember", why)],
  };
}

/** Whether clients of the Service may still be sent to the member's pod. */
function isInService({ now }: Facts, { instance }: MemberFact): boolean {
  if (instance?.pod == null) return false;
  const { isReady, readySince } = instance.pod;
  return isReady || now - readySince < OUT_OF_SERVICE_AFTER_MS;
}

function transferLeadership(facts: Facts, leader: MemberFact, retirement: Retirement): StepResult {
  const { reason, task, isReplacement } = retirement;
  const target = isReplacement ? substituteLeader(facts) : transferTarget(facts);
  if (target === null) {
    const message = `${task}; no remaining voter is caught up to take over from ${leader.name}`;
    return { type: "wait", reason, message };
  }
  const why = `${task}; transferring leadership from ${leader.name} to ${target.name} first`;
  return {
    type: "act",
    reason,
    message: why,
    actions: [{ type: "transferLeadership", to: target.name, why }],
    events: [event("TransferringLeadership", why)],
  };
}

function drain({ name, takesPart }: MemberFact, { reason, task }: Retirement): StepResult {
  if (!takesPart) {
    const message = `${task}; ${name} can't be drained: waiting for its pod to become unready`;
    return { type: "wait", reason, message };
  }
  const why = `${task}; taking ${name} out of the Service before removing it`;
  return {
    type: "act",
    reason,
    message: why,
    actions: [{ type: "drainNode", pod: name, why }],
    events: [event("DrainingNode", why)],
  };
}

/** Picks a caught-up voter that will stay, or null. Prefers updated pods, then low ordinals. */
export function transferTarget(facts: Facts): MemberFact | null {
  const able = ableVoters(facts).filter(
    ({ ordinal }) => ordinal !== null && isWanted(facts, ordinal),
  );
  return able.find((member) => !isOld(facts, member)) ?? able[0] ?? null;
}

/** Picks the next leader, preferring a voter that the scale-down won't remove. */
function substituteLeader(facts: Facts): MemberFact | null {
  return transferTarget(facts) ?? ableVoters(facts)[0] ?? null;
}

function ableVoters({ members }: Facts): readonly MemberFact[] {
  return members.filter(({ isVoter, isLeader, isCaughtUp }) => isVoter && !isLeader && isCaughtUp);
}

function isOld(facts: Facts, { instance }: MemberFact): boolean {
  return instance !== null && isOutdated(facts, instance);
}
