/**
 * Members that nobody is any more. A learner whose node has no such identity never took part: it is
 * removed at once. A voter that lost its volume or machine is removed only under brakes: a healthy
 * majority of the others, a minimum time, one at a time, so many a day.
 */
import { formatTime, parseTime } from "../../time.ts";
import { countQuorum, describeQuorum, type Facts, isSafeWithout } from "../facts/facts.ts";
import { type Loss, lossOf } from "../facts/loss.ts";
import type { MemberFact } from "../facts/member-facts.ts";
import { replaceableAt } from "../facts/missing.ts";
import { othersNeeded, replacementsOf, replacingOf } from "../facts/replacements.ts";
import { REPLACEMENTS_WINDOW_MS } from "../limits.ts";
import { retireMember } from "./retire-member.ts";
import { event, type Step, type StepResult } from "./step.ts";

export const ghostLearners: Step = (facts) => {
  if (facts.leaderView === null) return null;
  const ghost = facts.members.find(({ isVoter, isGhost }) => !isVoter && isGhost);
  if (ghost === undefined || !isSafeWithout(facts, ghost)) return null;
  const why = `no node is learner ${ghost.name} (node ${ghost.nodeId})`;
  return removal(ghost, why);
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
  const braked = brake(facts, next);
  if (braked !== null) return braked;
  const { member, loss, why: task } = next;
  return loss.data === "doomed"
    ? retireMember(facts, member, { reason: "Replacing", task, isReplacement: member.isVoter })
    : removal(member, task);
};

interface LostMember {
  readonly member: MemberFact;
  readonly loss: Loss;
  readonly why: string;
}

/** Learners first: without them no majority changes. Then those whose data is gone anyway. */
function byCost(a: LostMember, b: LostMember): number {
  return (
    Number(a.member.isVoter) - Number(b.member.isVoter) ||
    Number(a.loss.data !== "gone") - Number(b.loss.data !== "gone") ||
    Number(a.member.isLeader) - Number(b.member.isLeader)
  );
}

function brake(facts: Facts, { member, loss, why }: LostMember): StepResult | null {
  const blocked = (because: string): StepResult => ({
    type: "blocked",
    reason: "Replacing",
    message: `${why}; it is not replaced: ${because}`,
    event: "ReplacementBraked",
  });
  const waiting = (what: string): StepResult => ({
    type: "wait",
    reason: "Replacing",
    message: `${why}; ${what}`,
  });
  if (!facts.spec.repair.enabled) return blocked("spec.repair.enabled is false");
  const due = replaceableAt(facts, member);
  if (loss.data !== "doomed" && facts.now < due) {
    return waiting(`it is replaced if that lasts until ${formatTime(due)}`);
  }
  const rest = countQuorum(facts.members.filter(({ nodeId }) => nodeId !== member.nodeId));
  if (rest.voters === 0) {
    return facts.spec.replicas > 1
      ? waiting("it is the only voter: first another node has to become one")
      : blocked("it is the only voter. Set spec.replicas to 3 for a while");
  }
  if (!isSafeWithout(facts, member)) return blocked(`without it ${describeQuorum(rest)}`);
  if (!member.isVoter) return null;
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
  return brakeOfTheDay(facts, blocked);
}

function brakeOfTheDay(facts: Facts, blocked: (because: string) => StepResult): StepResult | null {
  const { replacementsPerDayMax } = facts.spec.repair;
  const made = replacementsOf(facts);
  if (made.length < replacementsPerDayMax) return null;
  const oldest = parseTime(made[made.length - replacementsPerDayMax] ?? "") ?? facts.now;
  const until = formatTime(oldest + REPLACEMENTS_WINDOW_MS);
  const limit = `spec.repair.replacementsPerDayMax is ${replacementsPerDayMax}`;
  return blocked(`${made.length} were replaced within 24 h and ${limit}; waits until ${until}`);
}

function removal(member: MemberFact, why: string): StepResult {
  const { name, nodeId, isVoter } = member;
  return {
    type: "act",
    reason: "Replacing",
    message: `removes ${why}`,
    actions: [{ type: "removeMember", member: name, nodeId, why, isReplacement: isVoter }],
    events: [event(isVoter ? "ReplacingMember" : "RemovingMember", why)],
  };
}
