/**
 * Removes members above `spec.replicas`, one at a time, highest ordinal first, and only while the
 * remaining voters are a healthy majority whose data outlives their pods. The StatefulSet shrinks
 * afterwards.
 */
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
import { whyDataIsAtRisk } from "../facts/replacement.ts";
import { whyClaimIsKept } from "../facts/volumes.ts";
import { deleteClaim } from "./pod-actions.ts";
import { retireMember } from "./retire-member.ts";
import { event, type Step, type StepResult } from "./step.ts";

export const scaleDown: Step = (facts) => {
  const { spec, leaderView } = facts;
  if (spec.replicas === 0) return null;
  const surplus = facts.members
    .filter(({ ordinal }) => ordinal !== null && !isWanted(facts, ordinal))
    .reverse();
  const [highest] = surplus;
  if (highest === undefined) return null;
  const task = `${facts.members.length} members, ${spec.replicas} desired`;
  if (leaderView === null) {
    return { type: "wait", reason: "ScalingDown", message: `${task}; waiting for a leader` };
  }
  // Pick the first surplus member whose removal keeps a healthy majority, which may be a dead one.
  const next = surplus.find(
    (member) => isSafeWithout(facts, member) && atRiskWithout(facts, member).length === 0,
  );
  if (next === undefined) return rejection(facts, highest, task);
  return retireMember(facts, next, { reason: "ScalingDown", task, isReplacement: false });
};

/** Returns voters whose claims are being deleted, if the quorum needs them after a removal. */
function atRiskWithout({ members }: Facts, removed: MemberFact): readonly MemberFact[] {
  if (!removed.isVoter || !hasLastingData(removed)) return [];
  const rest = members.filter(({ nodeId }) => nodeId !== removed.nodeId);
  const { healthy, needed } = countQuorum(rest);
  const atRisk = rest.filter(
    (member) => member.isVoter && member.isHealthy && hasDeletedClaim(member),
  );
  return healthy - atRisk.length >= needed ? [] : atRisk;
}

function hasLastingData({ instance, isOrphaned }: MemberFact): boolean {
  const isWhole = instance?.claim != null && instance.claim.phase !== "Lost" && !isOrphaned;
  return isWhole && whyDataIsAtRisk(instance) === null && instance.state !== "corrupt";
}

function hasDeletedClaim({ instance }: MemberFact): boolean {
  return instance !== null && whyDataIsAtRisk(instance) !== null;
}

function rejection(facts: Facts, member: MemberFact, task: string): StepResult {
  const rest = facts.members.filter(({ nodeId }) => nodeId !== member.nodeId);
  const atRisk = isSafeWithout(facts, member) ? atRiskWithout(facts, member) : [];
  const names = atRisk.map(({ name }) => name).join(", ");
  const why =
    names === ""
      ? describeQuorum(countQuorum(rest))
      : `too few voters would have durable data: the volume claims of ${names} were deleted`;
  const message = `${task}; without ${member.name} ${why}`;
  return { type: "blocked", reason: "ScaleDownBlocked", message, event: "ScaleDownBlocked" };
}

/**
 * Waits for the pods above the StatefulSet's replicas to stop, then deletes their claims if the
 * spec says so. It needs the leader's member list, which is confirmed again before each deletion.
 */
export const leftoverClaims: Step = (facts) => {
  const { leaderView, spec, statefulSet, replicas, instances } = facts;
  if (leaderView === null || statefulSet === null || spec.replicas === 0) return null;
  const first = Math.max(replicas, statefulSet.replicas);
  const leftover = instances.filter(
    (instance) => instance.ordinal >= first && memberAt(facts, instance) === null,
  );
  return deletion(facts, leftover) ?? awaitEnd(leftover);
};

function deletion(facts: Facts, leftover: readonly Instance[]): StepResult | null {
  if (facts.spec.storage.retention.whenScaled === "Retain") return null;
  const free = leftover
    .filter(({ pod, claim }) => pod === null && claim?.isDeleting === false)
    .filter((instance) => whyClaimIsKept(facts.volumes, instance) === null);
  if (free.length === 0) return null;
  const names = free.map(({ claim }) => claim?.name ?? "").join(", ");
  const why = "a scale-down removed its member and whenScaled is Delete";
  return {
    type: "act",
    reason: "ScalingDown",
    message: `deleting ${names}: ${why}`,
    actions: free.flatMap((instance) => deleteClaim(facts, instance, why)),
    events: [event("DeletingClaim", `${names}: ${why}`)],
  };
}

/** Reports a scale-down as running until its cleanup ends, since users may be waiting for it. */
function awaitEnd(leftover: readonly Instance[]): StepResult | null {
  const terminating = leftover.flatMap(({ name, pod, claim }) => {
    if (pod !== null) return [name];
    return claim?.isDeleting === true ? [claim.name] : [];
  });
  if (terminating.length === 0) return null;
  return {
    type: "wait",
    reason: "ScalingDown",
    message: `waiting for ${terminating.join(", ")} to be deleted`,
  };
}
