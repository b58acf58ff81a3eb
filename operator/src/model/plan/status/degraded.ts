/** The condition Degraded, which lists all problems. The most severe one gives the reason. */
import { storeOf } from "../../store.ts";
import { findDemotionProblems, findStandbyProblems } from "../archive/status.ts";
import type { ChildrenPlan } from "../children/children.ts";
import { findAlarms, isNodeReady } from "../facts/availability.ts";
import { type Facts, isOutdated, memberAt } from "../facts/facts.ts";
import {
  describeInstance,
  type Instance,
  isDetached,
  isFailing,
  isStuck,
} from "../facts/instances.ts";
import { findVolumeProblems } from "../facts/object-health.ts";
import { lossOf, whyDataIsAtRisk, whyUnreachable } from "../facts/replacement.ts";
import { podNotReady } from "../facts/symptoms.ts";
import { describeKept } from "../facts/volumes.ts";
import { DEGRADED_AFTER_MS, stallsAfterMs } from "../limits.ts";
import type { StepsOutcome } from "../steps/steps.ts";
import type { Finding, Problem } from "./condition.ts";
import type { AvailableReason, DegradedReason } from "./reasons.ts";
import { describeStopped } from "./rollback.ts";

export interface DegradedSources {
  readonly available: Finding<AvailableReason>;
  readonly outcome: StepsOutcome;
  readonly children: ChildrenPlan;
}

/** Builds the Degraded condition from lasting problems, which are sorted most severe first. */
export function findDegraded(problems: readonly Problem[]): Finding<DegradedReason> {
  const [first] = problems;
  if (first === undefined) {
    return { status: "False", reason: "AsExpected", message: "no problems found" };
  }
  const messages = problems.map((problem) => problem.message);
  return { status: "True", reason: first.reason, message: withoutRepeats(messages).join("; ") };
}

/** Drops messages that are contained in another one. */
function withoutRepeats(messages: readonly string[]): readonly string[] {
  return messages.filter(
    (message, i) =>
      messages.indexOf(message) === i &&
      !messages.some((other) => other !== message && other.includes(message)),
  );
}

/** All problems, including those in their grace period, most severe first. */
export function findProblems(facts: Facts, sources: DegradedSources): readonly Problem[] {
  const { available, outcome, children } = sources;
  const errors = children.errors.map((message) => toChildProblem(facts, message));
  if (facts.spec.replicas === 0) return errors;
  if (facts.recovery !== null) {
    return [{ reason: "Recovering", message: available.message }, ...errors];
  }
  const { reason, message } = available;
  const isLost = reason === "DataLost" || reason === "RecoveryRequired";
  const hasNoQuorum = isLost || reason === "QuorumLost";
  const pods = facts.instances.flatMap((instance) => findPodProblem(facts, instance) ?? []);
  return [
    ...(isLost ? [{ reason, message, stallsAfterMs: 0 }] : []),
    ...findForeign(facts),
    ...findRolledBack(facts),
    ...(reason === "QuorumLost" ? [{ reason, message }] : []),
    ...errors,
    ...findBlocked(outcome),
    ...findStandbyProblems(facts),
    ...findIncompatible(facts),
    ...findDeletedClaims(facts),
    ...findKeptClaims(facts),
    ...findSickMembers(facts),
    ...findRejected(facts),
    ...pods.filter((problem) => !hasNoQuorum || problem.reason === "PodFailing"),
    ...findDemotionProblems(facts),
    ...findAlarms(facts),
    ...findVolumeProblems(facts),
    ...(children.problems ?? []),
  ];
}

function toChildProblem({ startErrors, tls }: Facts, message: string): Problem {
  const problem = { reason: "Misconfigured", message } as const;
  if (!startErrors.includes(message)) return problem;
  const isIssuing = tls.mode === "CertManager";
  return { ...problem, stallsAfterMs: isIssuing ? stallsAfterMs.slow : stallsAfterMs.rejected };
}

function findForeign({ instances, conflictingIds, clusterId }: Facts): readonly Problem[] {
  const foreign = instances.filter(({ state }) => state === "foreign");
  if (foreign.length === 0) return [];
  const names = foreign.map(({ name }) => name).join(", ");
  const ours = clusterId === null ? "" : `; this one is ${clusterId}`;
  const ids = conflictingIds.length === 0 ? "another cluster" : conflictingIds.join(" and ");
  const message = `${names}: data of ${ids}${ours}; delete the claims that you don't need`;
  return [{ reason: "ForeignData", message, stallsAfterMs: stallsAfterMs.rejected }];
}

function findRolledBack(facts: Facts): readonly Problem[] {
  const message = describeStopped(facts);
  return message === null ? [] : [{ reason: "MemberRolledBack", message, stallsAfterMs: 0 }];
}

/** Finds the claims without a member that the operator would delete if it had the evidence. */
function findKeptClaims(facts: Facts): readonly Problem[] {
  if (facts.leaderView === null) return [];
  const isRetained = facts.spec.storage.retention.whenScaled === "Retain";
  return facts.instances.flatMap((instance): readonly Problem[] => {
    const { ordinal, state, name } = instance;
    const isWanted = ordinal < facts.replicas;
    const isInTheWay =
      state === "removed" || state === "corrupt" || whyUnreachable(facts, instance) !== null;
    const isDue = memberAt(facts, instance) === null && (isWanted ? isInTheWay : !isRetained);
    const message = isDue ? describeKept(facts, instance) : null;
    if (message === null) return [];
    const grace = { symptom: `DataKept/${name}`, ms: DEGRADED_AFTER_MS };
    return [{ reason: "DataKept", message, grace, ...(isWanted && { stallsAfterMs: 0 }) }];
  });
}

/** Finds members that were downgraded too far. Their data is intact, so they aren't replaced. */
function findIncompatible(facts: Facts): readonly Problem[] {
  return facts.instances
    .filter(({ state }) => state === "incompatible")
    .map((instance) => ({
      reason: "MemberIncompatible",
      message: describeInstance(instance),
      ...stallOf(facts, instance, stallsAfterMs.rejected),
    }));
}

/** Finds claims that were deleted by mistake. Their data survives only until the pod is deleted. */
function findDeletedClaims(facts: Facts): readonly Problem[] {
  return facts.instances.flatMap((instance): readonly Problem[] => {
    const why =
      instance.pod === null || memberAt(facts, instance) === null
        ? null
        : whyDataIsAtRisk(instance);
    return why === null ? [] : [{ reason: "ClaimDeleted", message: `${instance.name}: ${why}` }];
  });
}

/** Finds members that will be replaced, or would be if replacements were allowed. */
function findSickMembers(facts: Facts): readonly Problem[] {
  if (facts.leaderView === null) return [];
  return facts.members.flatMap((member): readonly Problem[] => {
    const loss = member.isVoter ? lossOf(facts, member) : null;
    if (loss === null || loss.data === "atRisk") return [];
    const isCorrupt = member.instance?.state === "corrupt";
    const message = `${member.name} (node ${member.nodeId}): ${loss.why}`;
    return [{ reason: isCorrupt ? "MemberCorrupt" : "MemberLost", message }];
  });
}

/** Reports pods that can't be created, with the reason if a Kubernetes Event still shows it. */
function findRejected({ rejectedPods, now }: Facts): readonly Problem[] {
  return rejectedPods
    .filter(({ since }) => now - since > DEGRADED_AFTER_MS)
    .map(({ name, why }) => ({
      reason: "PodFailing",
      message:
        why === null
          ? `pod ${name} does not exist, and the StatefulSet has no Event with the reason`
          : `pod ${name} is rejected by the API server: ${why}`,
      stallsAfterMs: why === null ? stallsAfterMs.slow : stallsAfterMs.rejected,
    }));
}

/** The Event reasons of blocked steps that are also reasons of the condition Degraded. */
const BLOCKED = ["RestoreFailed", "ReplacementBlocked", "RollFailing"] as const;

function findBlocked({ pending }: StepsOutcome): readonly Problem[] {
  return pending.flatMap((result): readonly Problem[] => {
    if (result.type !== "blocked") return [];
    const event = result.event === "RestoreBlocked" ? "RestoreFailed" : result.event;
    const reason = BLOCKED.find((one) => one === event);
    return reason === undefined ? [] : [{ reason, message: result.message }];
  });
}

function findPodProblem(facts: Facts, instance: Instance): Problem | null {
  const { pod, ordinal, name, state } = instance;
  if (pod === null || ordinal >= facts.replicas) return null;
  const message = describeInstance(instance);
  if (isFailing(pod) && pod.deletingUntil === null) {
    return { reason: "PodFailing", message, ...stallOf(facts, instance, stallsAfterMs.failing) };
  }
  const stall = stallOf(facts, instance, stallsAfterMs.slow);
  if (isStuck(pod, facts.now) && state === "unreachable") {
    return { reason: "PodFailing", message, ...stall };
  }
  if (!pod.isReady && isNodeReady(instance)) {
    const grace = { symptom: podNotReady(name), ms: DEGRADED_AFTER_MS };
    const hint = isDetached(instance)
      ? `see the conditions of ${storeOf(facts.cluster).name}`
      : "check its other containers and its readiness gates";
    return { reason: "PodFailing", message: `${message}: ${hint}`, grace, ...stall };
  }
  const member = memberAt(facts, instance);
  if (pod.isReady) {
    // Report a ready pod whose node doesn't serve. Probes miss this, as they use another port.
    if (state === "joined" || pod.deletingUntil !== null) return null;
    const grace = { symptom: `EndpointFailing/${name}`, ms: DEGRADED_AFTER_MS };
    const why = instance.node?.type === "unreachable" ? ` (${instance.node.why})` : "";
    const text = `${message}${why}, although the Service sends clients to it`;
    return { reason: "MemberUnhealthy", message: text, grace, ...stall };
  }
  // Report a member as down only after time for a restart, and not while the leader reaches it.
  const isLasting = facts.now - pod.readySince > DEGRADED_AFTER_MS;
  const isSilent = state === "unreachable" || state === "starting";
  const isDown = isLasting && (member?.isVoter === true ? !member.isHealthy : isSilent);
  return isDown
    ? { reason: "MemberUnhealthy", message, ...(member?.isHeard === true ? {} : stall) }
    : null;
}

/** Returns how long a pod may fail before Stalled is set. No limit if it will be replaced. */
function stallOf(facts: Facts, instance: Instance, ms: number): Pick<Problem, "stallsAfterMs"> {
  const isCurrent = facts.updateRevision !== null && !isOutdated(facts, instance);
  return isCurrent && whyUnreachable(facts, instance) === null ? { stallsAfterMs: ms } : {};
}
