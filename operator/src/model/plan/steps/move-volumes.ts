/**
 * Moves members to `spec.storage.storageClassName` by replacing them one at a time, the leader
 * last. A voter is removed only while all others are caught up, including a temporary extra member
 * on the new class (storage-move.ts). Other planner steps then add its node again.
 */
import { requestedClassOf } from "../../desired/stateful-set.ts";
import { membersMax } from "../../desired/tls.ts";
import { podName } from "../../names.ts";
import { type Facts, isOutdated, isSafeWithout, isWanted, memberAt } from "../facts/facts.ts";
import { describeInstance, type Instance, isStuck } from "../facts/instances.ts";
import { describeLag, type MemberFact } from "../facts/members.ts";
import { whyDataIsAtRisk } from "../facts/replacement.ts";
import { hasFormerClass, isTemplateCurrent } from "../facts/storage-move.ts";
import { describeKept, whyClaimIsKept } from "../facts/volumes.ts";
import { STUCK_AFTER_MS } from "../limits.ts";
import { deleteClaim, deletePod } from "./pod-actions.ts";
import { retireMember } from "./retire-member.ts";
import { event, type Step, type StepResult } from "./step.ts";

const REASON = "MovingVolumes";

function wait(message: string): StepResult {
  return { type: "wait", reason: REASON, message };
}

function blocked(message: string): StepResult {
  return {
    type: "blocked",
    reason: "MoveBlocked",
    message,
    event: "MoveBlocked",
  };
}

export const moveVolumes: Step = (facts) => {
  const { cluster, storageMove, leaderView } = facts;
  if (cluster.spec.replicas === 0) return null;
  const unused = facts.instances.filter((instance) => hasUnusedClaim(facts, instance));
  if (facts.clusterId === null) return explainUnboundClaims(facts, unused);
  if (storageMove === null && unused.length === 0) return null;
  const left = storageMove?.remaining.join(", ") || "none";
  const task = `moving to storage class ${requestedClassOf(cluster)} (members left: ${left})`;
  if (cluster.spec.updatePolicy.pause) {
    const message = `${task}; spec.updatePolicy.pause is true`;
    return { type: "blocked", reason: "RollPaused", message, event: "RollPaused" };
  }
  if (leaderView === null) return wait(`${task}; waiting for a leader`);
  if (!isTemplateCurrent(facts)) return wait(`${task}; waiting for the new StatefulSet`);
  const discarded = unused.find((instance) => whyClaimIsKept(facts.volumes, instance) === null);
  return discarded === undefined ? moveNext(facts, task) : discard(facts, discarded, task);
};

/** Whether a node that hasn't joined has an unused volume claim of an old storage class. */
function hasUnusedClaim(facts: Facts, instance: Instance): boolean {
  const { claim, pod, state, ordinal } = instance;
  if (claim === null || claim.isDeleting || !hasFormerClass(facts.cluster, claim)) return false;
  if (!isWanted(facts, ordinal) || memberAt(facts, instance) !== null) return false;
  if (claim.phase === "Pending" || state === "blank") return true;
  return state === "unreachable" && pod !== null && isStuck(pod, facts.now);
}

/** Reports unbound volume claims, which the operator keeps until a leader says they're unused. */
function explainUnboundClaims({ cluster }: Facts, unused: readonly Instance[]): StepResult | null {
  const unbound = unused.filter(({ claim }) => claim?.phase === "Pending");
  if (unbound.length === 0) return null;
  const objects = unbound.flatMap(({ claim, pod }) => [
    `pvc/${claim?.name}`,
    ...(pod === null ? [] : [`pod/${pod.name}`]),
  ]);
  return blocked(
    "volume claims that have no volume yet ask for another storage class than the spec. To " +
      `recreate them: kubectl -n ${cluster.metadata.namespace} delete ${objects.join(" ")}`,
  );
}

function discard(facts: Facts, instance: Instance, task: string): StepResult {
  const why = `${instance.name} isn't a member, and its volume claim has another storage class`;
  return {
    type: "act",
    reason: REASON,
    message: `${task}; ${why}: recreating it`,
    actions: [...deleteClaim(facts, instance, why), ...deletePod(facts, instance, why)],
    events: [event("DiscardingNode", why)],
  };
}

function moveNext(facts: Facts, task: string): StepResult {
  const { storageMove } = facts;
  if (facts.cluster.spec.replicas >= membersMax) {
    const limit = `the move needs an extra member, and ${membersMax} is the maximum`;
    return blocked(`${task}; ${limit}. Lower spec.replicas until it is done`);
  }
  if (storageMove?.extraMember === undefined) return wait(`${task}; adding an extra member`);
  const { remaining } = storageMove;
  const rank = (member: MemberFact): number => moveOrderOf(facts, member);
  const [next] = facts.members
    .filter(({ name, ordinal }) => remaining.includes(name) && isWanted(facts, ordinal ?? Infinity))
    .sort((a, b) => rank(a) - rank(b) || (b.ordinal ?? 0) - (a.ordinal ?? 0));
  // Remove a learner without waiting for the other members, since it has no vote or unique data.
  if (next?.isVoter === false && isSafeWithout(facts, next)) {
    return retireMember(facts, next, { reason: REASON, task, isReplacement: false });
  }
  const others = Array.from({ length: facts.spec.replicas }, (_, ordinal) =>
    podName(facts.cluster.metadata.name, ordinal),
  ).filter((name) => name !== next?.name);
  const failed = others.map((name) => whyNotProvisioned(facts, name)).find((why) => why !== null);
  if (failed !== undefined) {
    const remedy = "Fix that, or set spec.storage.storageClassName back";
    return blocked(`${task}; ${failed}. No further member is moved. ${remedy}`);
  }
  const awaited = others.map((name) => whyAwaited(facts, name)).find((why) => why !== null);
  if (next === undefined || awaited !== undefined) {
    return wait(`${task}; waiting: ${awaited ?? "the last member is joining"}`);
  }
  if (facts.startErrors.length > 0) {
    return blocked(`${task}; a new pod wouldn't start: ${facts.startErrors.join("; ")}`);
  }
  if (isAwaitingUpdate(facts, next)) return wait(`${task}; waiting for pod updates`);
  if (!isSafeWithout(facts, next)) return wait(`${task}; waiting for a healthy majority`);
  return retireMember(facts, next, { reason: REASON, task, isReplacement: true });
}

/**
 * Reports whether a member's move to a new storage class must wait for a rolling update, which is
 * less risky. An unhealthy member would block the update, so it waits only for one updated pod.
 */
function isAwaitingUpdate(facts: Facts, next: MemberFact): boolean {
  if (facts.updateRevision === null) return true;
  const isOld = ({ instance }: MemberFact): boolean =>
    instance !== null && isOutdated(facts, instance);
  const others = facts.members.filter((member) => member !== next);
  return next.isHealthy ? facts.members.some(isOld) : others.every(isOld);
}

/**
 * Ranks members for moving to a new storage class, lowest first. The temporary extra member
 * precedes healthy voters, to test the class. A down member goes early: a new volume may fix it.
 */
function moveOrderOf({ members, storageMove }: Facts, member: MemberFact): number {
  const hasMoved = ({ name, isVoter, isHealthy }: MemberFact): boolean =>
    isVoter && isHealthy && storageMove?.remaining.includes(name) === false;
  if (!member.isVoter) return 0;
  if (!member.isHealthy && members.some(hasMoved)) return 1;
  if (member.name === storageMove?.extraMember) return 2;
  // Move a member whose pod isn't ready before the ready ones, since it already gets no clients.
  if (member.instance?.pod?.isReady !== true) return 3;
  return member.isLeader ? 5 : 4;
}

/** Explains why a new member's pod is overdue to start. Null if it has started or has time left. */
function whyNotProvisioned(facts: Facts, name: string): string | null {
  const { now, members, instances, rejectedPods } = facts;
  if (members.some((member) => member.name === name)) return null;
  const rejected = rejectedPods.find((pod) => pod.name === name);
  if (rejected?.why != null && now - rejected.since > STUCK_AFTER_MS) {
    return `pod ${name} is rejected by the API server: ${rejected.why}`;
  }
  const instance = instances.find((one) => one.name === name);
  if (instance?.pod == null || instance.state !== "unreachable") return null;
  const { pod, claim } = instance;
  if (!isStuck(pod, now) || now - pod.readySince <= STUCK_AFTER_MS) return null;
  const kept = describeKept(facts, instance);
  if (kept !== null) return `${describeInstance(instance)}; ${kept}`;
  const unbound =
    claim?.phase === "Pending" ? `volume claim ${claim.name} has no volume, and ` : "";
  return `${unbound}${describeInstance(instance)}`;
}

/** Explains why the cluster can't rely on a member yet. Returns null if it can. */
function whyAwaited({ members, instances }: Facts, name: string): string | null {
  const member = members.find((one) => one.name === name);
  const instance = instances.find((one) => one.name === name);
  if (instance === undefined) return `pod ${name} does not exist yet`;
  if (member?.isVoter !== true) return `${name} isn't a voter yet`;
  if (!member.isHealthy || instance.pod?.isReady !== true) return describeInstance(instance);
  return member.isCaughtUp
    ? whyDataIsAtRisk(instance)
    : `${name} is ${describeLag(member.lag ?? 0)}`;
}
