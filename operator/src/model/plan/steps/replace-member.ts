/**
 * Replaces members whose node is gone. A learner whose node doesn't have its identity never took
 * part, and is removed at once. A voter that lost its volume or machine is removed only if the
 * others are a healthy majority, after a minimum time, one at a time, and within a daily limit.
 */
import { formatTime, parseTime } from "../../time.ts";
import {
  countQuorum,
  describeQuorum,
  type Facts,
  isSafeWithout,
  isWanted,
  memberAt,
} from "../facts/facts.ts";
import type { Instance } from "../facts/instances.ts";
import type { MemberFact } from "../facts/members.ts";
import {
  hasOversizedClaim,
  type Loss,
  lossOf,
  othersNeeded,
  replaceableAt,
  replacementsOf,
  replacingOf,
  whyUnreachable,
} from "../facts/replacement.ts";
import { describeKept, whyClaimIsKept } from "../facts/volumes.ts";
import { REPLACEMENTS_WINDOW_MS } from "../limits.ts";
import { deleteClaim, deletePod } from "./pod-actions.ts";
import { retireMember } from "./retire-member.ts";
import { event, type Step, type StepResult } from "./step.ts";

export const orphanedLearners: Step = (facts) => {
  if (facts.leaderView === null) return null;
  const orphan = facts.members.find(({ isVoter, isOrphaned }) => !isVoter && isOrphaned);
  if (orphan === undefined || !isSafeWithout(facts, orphan)) return null;
  const why = `learner ${orphan.name} (node ${orphan.nodeId}): no node has this ID`;
  return removal(orphan, why);
};

export const replaceMember: Step = (facts) => {
  if (facts.leaderView === null) return null;
  const lost = facts.members.flatMap((member) => {
    const loss = lossOf(facts, member);
    const who = `${member.name} (node ${member.nodeId})`;
    return loss === null ? [] : [{ member, loss, why: `${who}: ${loss.why}` }];
  });
  const next = lost.sort(byCost)[0];
  if (next === undefined) return null;
  const held = whyNotYet(facts, next);
  if (held !== null) return held;
  const { member, loss, why: task } = next;
  return loss.data === "atRisk"
    ? retireMember(facts, member, { reason: "Replacing", task, isReplacement: member.isVoter })
    : removal(member, task);
};

interface LostMember {
  readonly member: MemberFact;
  readonly loss: Loss;
  readonly why: string;
}

/** Sorts lost members: learners first, as they affect no majority, then voters without data. */
function byCost(a: LostMember, b: LostMember): number {
  return (
    Number(a.member.isVoter) - Number(b.member.isVoter) ||
    Number(a.loss.data !== "gone") - Number(b.loss.data !== "gone") ||
    Number(a.member.isLeader) - Number(b.member.isLeader)
  );
}

function whyNotYet(facts: Facts, { member, loss, why }: LostMember): StepResult | null {
  const blocked = (because: string): StepResult => ({
    type: "blocked",
    reason: "Replacing",
    message: `${why}; replacement is blocked: ${because}`,
    event: "ReplacementBlocked",
  });
  const waiting = (what: string): StepResult => ({
    type: "wait",
    reason: "Replacing",
    message: `${why}; ${what}`,
  });
  if (!facts.spec.repair.enabled) return blocked("spec.repair.enabled is false");
  if (member.isHealthy && facts.startErrors.length > 0) {
    return blocked(`a new pod wouldn't start: ${facts.startErrors.join("; ")}`);
  }
  const due = replaceableAt(facts, member);
  const mayRecover = loss.data !== "atRisk" && member.instance?.state !== "rolledBack";
  if (mayRecover && facts.now < due) {
    return waiting(`it will be replaced unless it recovers by ${formatTime(due)}`);
  }
  const rest = countQuorum(facts.members.filter(({ nodeId }) => nodeId !== member.nodeId));
  if (rest.voters === 0) {
    return facts.spec.replicas > 1
      ? waiting("it is the only voter: first another node has to become one")
      : blocked("it is the only voter. Set spec.replicas to 3 for a while");
  }
  if (!isSafeWithout(facts, member)) return blocked(`without it ${describeQuorum(rest)}`);
  if (!member.isVoter) return null;
  // As a member, its node can still return and show which history it has.
  const kept =
    loss.data === "unreachable" && member.instance && describeKept(facts, member.instance);
  if (kept) return blocked(kept);
  const needed = othersNeeded(facts);
  if (loss.data !== "gone" && rest.healthy < needed) {
    const [awaited] = replacingOf(facts);
    if (awaited !== undefined) return waiting(`first ${awaited} has to become a voter again`);
    const others = `${rest.healthy} other voters are healthy, ${needed} are needed`;
    return blocked(`its data may still exist, and ${others}`);
  }
  const busy = facts.members.find((other) => !other.isVoter && other.isHeard);
  if (busy !== undefined) {
    return waiting(`first ${busy.name} has to become a voter`);
  }
  return checkDailyLimit(facts, blocked);
}

function checkDailyLimit(
  facts: Facts,
  blocked: (because: string) => StepResult,
): StepResult | null {
  const { replacementsPerDayMax } = facts.spec.repair;
  const made = replacementsOf(facts);
  if (made.length < replacementsPerDayMax) return null;
  const oldest = parseTime(made[made.length - replacementsPerDayMax] ?? "") ?? facts.now;
  const until = formatTime(oldest + REPLACEMENTS_WINDOW_MS);
  const limit = `spec.repair.replacementsPerDayMax is ${replacementsPerDayMax}`;
  return blocked(`${made.length} replaced in the last 24 h and ${limit}; waiting until ${until}`);
}

function removal(member: MemberFact, why: string): StepResult {
  const { name, nodeId, isVoter } = member;
  return {
    type: "act",
    reason: "Replacing",
    message: `removing ${why}`,
    actions: [{ type: "removeMember", member: name, nodeId, why, isReplacement: isVoter }],
    events: [event(isVoter ? "ReplacingMember" : "RemovingMember", why)],
  };
}

/**
 * Wipes a node that isn't a member but has a wanted ordinal: it was removed for a replacement, or
 * by a scale-down that was reverted. Its claim is deleted, then its pod, and it restarts blank.
 */
export const removedNodes: Step = (facts) => {
  if (facts.leaderView === null) return null;
  for (const instance of facts.instances) {
    if (!isWanted(facts, instance.ordinal) || memberAt(facts, instance) !== null) continue;
    const why = whyDiscarded(facts, instance);
    if (why === null || whyClaimIsKept(facts.volumes, instance) !== null) continue;
    const actions = [...deleteClaim(facts, instance, why), ...deletePod(facts, instance, why)];
    if (actions.length === 0) continue;
    return {
      type: "act",
      reason: "Replacing",
      message: `${instance.name} restarts with an empty volume: ${why}`,
      actions,
      events: [event("DiscardingNode", `${instance.name} is not a member: ${why}`)],
    };
  }
  return null;
};

function whyDiscarded(facts: Facts, instance: Instance): string | null {
  const { state, nodeId, claim } = instance;
  if (state === "removed") {
    return nodeId === null ? "it was removed" : `node ${nodeId} was removed`;
  }
  if (state === "corrupt") return "its data is corrupt";
  if (state === "rolledBack") return "it was rolled back";
  // Finish deleting a volume claim whose deletion has begun, so that no new member uses it.
  if (claim?.isDeleting === true) return "its claim is being deleted";
  if (hasOversizedClaim(facts, instance)) return "its unbound claim is larger than the spec";
  // Don't replace an unbound claim: it has no data, so it can't be why the node doesn't join.
  if (claim === null || claim.phase === "Pending") return null;
  const why = whyUnreachable(facts, instance);
  return why === null || !isLasting(facts, instance) ? null : why;
}

function isLasting({ now, spec }: Facts, { pod }: Instance): boolean {
  return pod !== null && now - pod.readySince >= spec.repair.replaceAfterSeconds * 1000;
}
