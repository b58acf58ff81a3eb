/**
 * Scales up: adds blank nodes as learners, one per pass, lowest ordinal first. The leader promotes
 * them once they have caught up, and this step reports their lag. children/replicas.ts decides how
 * many pods the StatefulSet gets.
 */
import { type Facts, memberAt } from "../facts/facts.ts";
import { describeInstance, type Instance } from "../facts/instances.ts";
import { describeLag, type MemberFact } from "../facts/members.ts";
import { event, type Step } from "./step.ts";

export const scaleUp: Step = (facts) => {
  const { clusterId, spec, leaderView, quorum } = facts;
  if (clusterId === null) return null;
  const learners = facts.members.filter(
    (member) => !member.isVoter && isWantedMember(facts, member),
  );
  const missing = missingNames(facts);
  if (learners.length === 0 && missing.length === 0) return null;
  const reason = facts.cluster.status?.conditions?.some(({ reason }) => reason === "Replacing")
    ? "Replacing"
    : "ScalingUp";
  const task = `${quorum.voters} of ${spec.replicas} nodes are voters`;
  if (leaderView === null)
    return { type: "wait", reason, message: `${task}; waiting for a leader` };
  if (facts.isBudgetTooHigh === true)
    return { type: "wait", reason, message: `${task}; lowering the disruption budget first` };
  const blank = facts.instances.find(
    (instance) => missing.includes(instance.name) && isReadyToJoin(instance),
  );
  if (blank !== undefined && memberAt(facts, blank) === null) {
    const why = `${task}; ${blank.name} is blank: adding it as a learner`;
    return {
      type: "act",
      reason,
      message: why,
      actions: [{ type: "addMember", pod: blank.name, why }],
      events: [event("AdmittingMember", why)],
    };
  }
  const awaited = [
    ...learners.map(describeLearner),
    ...missing.map((name) => describeMissing(facts, name)),
  ];
  return { type: "wait", reason, message: `${task}; ${awaited.join("; ")}` };
};

/** Reports whether a node can join. On a claim that is being deleted, it would lose its data. */
function isReadyToJoin({ state, pod, claim }: Instance): boolean {
  return state === "blank" && pod?.deletingUntil === null && claim?.isDeleting === false;
}

function isWantedMember({ spec }: Facts, { ordinal }: MemberFact): boolean {
  return ordinal !== null && ordinal < spec.replicas;
}

function missingNames({ spec, cluster, members }: Facts): readonly string[] {
  return Array.from({ length: spec.replicas }, (_, i) => `${cluster.metadata.name}-${i}`).filter(
    (name) => members.every((member) => member.name !== name),
  );
}

function describeLearner({ name, nodeId, lag, instance, takesPart }: MemberFact): string {
  const who = `${name} (node ${nodeId}) is a learner`;
  if (instance !== null && !takesPart) return `${who}; ${describeInstance(instance)}`;
  return lag === null ? who : `${who}, ${describeLag(lag)}`;
}

function describeMissing({ instances }: Facts, name: string): string {
  const instance = instances.find((one) => one.name === name);
  return instance === undefined ? `pod ${name} does not exist yet` : describeInstance(instance);
}
