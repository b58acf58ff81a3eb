/**
 * Computes the condition Stalled as kstatus defines it: the controller has hit an error or makes
 * insufficient progress (kubernetes-sigs/cli-utils, pkg/kstatus). Helm 4 and Flux fail a release as
 * soon as it is True, so each cause has a grace period, which restarts with a new spec.
 */
import type { KVClusterStatus } from "../../api/types.ts";
import { stableHash } from "../../desired/stable-hash.ts";
import { type History, hasLasted, recordSymptoms } from "../facts/symptoms.ts";
import { stallsAfterMs } from "../limits.ts";
import type { StepsOutcome } from "../steps/steps.ts";
import type { Problem } from "./condition.ts";
import { conditionOf, type Finding, toCondition } from "./condition.ts";
import {
  conditionReasons,
  type DegradedReason,
  type EventReason,
  type ProgressingReason,
} from "./reasons.ts";

type StalledReason = DegradedReason | ProgressingReason;

/** Something that keeps the cluster from becoming Ready. */
export interface Obstacle {
  readonly reason: StalledReason;
  readonly message: string;
  readonly stallsAfterMs: number;
  /** Identifies the operator's planned actions, whichever pod or node ID they apply to now. */
  readonly attempt?: string;
}

export interface Stall {
  readonly finding: Finding<StalledReason>;
  /** IDs of the current problems. The status records when each was first seen. */
  readonly symptoms: readonly string[];
}

interface StallHistory extends History {
  readonly live: KVClusterStatus;
  /** The KVCluster's `metadata.generation`, which rises with each change of the spec. */
  readonly generation: number;
}

/** Maximum number of different actions that the status remembers, the latest first. */
const ATTEMPTS_MAX = 16;
/** Matches the symptom of an action, and captures the generation and the action's hash. */
const ATTEMPT = /^(?:Stalled|Tried)\/(\d+)\/([0-9a-f]+)(?:\/|$)/;
const NO_EFFECT = `this has had no effect for ${stallsAfterMs.repeated / 60_000} minutes`;

/**
 * Computes the condition Stalled.
 * @param obstacles most severe first
 */
export function findStalled(obstacles: readonly Obstacle[], history: StallHistory): Stall {
  const { live, generation } = history;
  const symptomOf = ({ reason, stallsAfterMs: ms, attempt }: Obstacle): string =>
    `Stalled/${generation}/${attempt ?? reason}/${ms / 1000}s`;
  const before = conditionOf(live, "Stalled");
  // Stalled stays True if one cause turns into another, such as PodFailing into RollFailing.
  const wasStalled = before?.status === "True" && before.observedGeneration === generation;
  const lasting = obstacles.find((obstacle) =>
    hasLasted(history, { symptom: symptomOf(obstacle), ms: obstacle.stallsAfterMs }),
  );
  const cause =
    lasting ?? (wasStalled ? obstacles.find(({ attempt }) => attempt === undefined) : undefined);
  const finding: Stall["finding"] =
    cause === undefined
      ? { status: "False", reason: "AsExpected", message: "the cluster is not stalled" }
      : { status: "True", reason: cause.reason, message: cause.message };
  return { finding, symptoms: obstacles.map(symptomOf) };
}

/**
 * Like `findStalled`, for a cluster that still has work to do. It remembers the operator's actions,
 * which may take turns or have waits between them. Only a new action counts as progress, and
 * restarts the time of the others.
 */
export function findStalledWork(obstacles: readonly Obstacle[], history: StallHistory): Stall {
  const { live, generation } = history;
  const stall = findStalled(obstacles, history);
  const earlier = (live.symptoms ?? []).flatMap(({ name }) => {
    const [, of, attempt] = ATTEMPT.exec(name) ?? [];
    return Number(of) === generation ? { name, attempt } : [];
  });
  const current = obstacles.find(({ attempt }) => attempt !== undefined)?.attempt;
  const isNew = current !== undefined && earlier.every(({ attempt }) => attempt !== current);
  const others = earlier
    .filter(({ attempt }) => attempt !== current)
    .map(({ name, attempt }) => (isNew ? `Tried/${generation}/${attempt}` : name));
  const symptoms = [...stall.symptoms, ...others.slice(0, ATTEMPTS_MAX - 1)];
  const before = conditionOf(live, "Stalled");
  const hasHadNoEffect = earlier.some(
    ({ name }) =>
      name.startsWith("Stalled/") &&
      hasLasted(history, { symptom: name, ms: stallsAfterMs.repeated }),
  );
  const isCircling = hasHadNoEffect && !isNew && before?.status === "True";
  const reason = conditionReasons.Progressing.find((one) => one === before?.reason);
  if (!isCircling || reason === undefined || stall.finding.status === "True")
    return { ...stall, symptoms };
  return { finding: { status: "True", reason, message: before.message }, symptoms };
}

/**
 * Returns the problems that keep a cluster from becoming Ready.
 * @param problems the problems that the condition Degraded reports
 * @param restartedAt the last request for a rolling restart, which asks for the same actions again
 */
export function findObstacles(
  problems: readonly Problem[],
  outcome: StepsOutcome,
  restartedAt = "",
): readonly Obstacle[] {
  if (outcome.act !== null) return [toRepetition(outcome.act, restartedAt)];
  const lasting = problems.flatMap(({ reason, message, stallsAfterMs: ms }) =>
    ms === undefined ? [] : [{ reason, message, stallsAfterMs: ms }],
  );
  const blocked = outcome.pending.flatMap((result) => {
    if (result.type !== "blocked" || result.reason === "RollPaused") return [];
    const { reason, message, event } = result;
    return [{ reason, message, stallsAfterMs: patienceWith(event) }];
  });
  return [...lasting, ...blocked];
}

/**
 * Describes an action that keeps being repeated, for the Stalled condition. If it keeps failing or
 * has no effect, it isn't progress and keeps every later planner step from running.
 */
function toRepetition(
  { reason, message, actions }: NonNullable<StepsOutcome["act"]>,
  restartedAt: string,
): Obstacle {
  const varying = { why: undefined, uid: undefined, nodeId: undefined };
  return {
    reason,
    message: `${message}; ${NO_EFFECT}`,
    stallsAfterMs: stallsAfterMs.repeated,
    attempt: stableHash([restartedAt, actions.map((action) => ({ ...action, ...varying }))]),
  };
}

/** Returns the status with Stalled set to True if an action has been failing for too long. */
export function withFailedAction(
  status: KVClusterStatus,
  message: string,
  history: StallHistory,
): KVClusterStatus {
  const planned = conditionOf(status, "Stalled");
  if (planned?.status !== "False" || conditionOf(status, "Ready")?.status === "True") return status;
  const { finding, symptoms } = findStalled(
    [{ reason: "ActionFailed", message, stallsAfterMs: stallsAfterMs.rejected }],
    history,
  );
  const stalled = toCondition("Stalled", finding, history);
  return {
    ...status,
    conditions: (status.conditions ?? []).map((one) => (one === planned ? stalled : one)),
    ...recordSymptoms(history, [...(status.symptoms ?? []).map(({ name }) => name), ...symptoms]),
  };
}

/** Returns how long an operation may be blocked before the cluster is reported as Stalled. */
function patienceWith(event: EventReason): number {
  const isRestore = event === "RestoreFailed" || event === "RestoreBlocked";
  return isRestore ? stallsAfterMs.rejected : stallsAfterMs.slow;
}
