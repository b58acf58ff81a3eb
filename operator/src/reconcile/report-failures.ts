/** Puts the failures of a pass into the status that was planned. Pure. */
import {
  type Condition,
  type EventIntent,
  type EventReason,
  eventReasons,
  formatTime,
  type KVClusterStatus,
  parseTime,
  type Rejection,
  statusLimits,
  withFailedAction,
} from "../model/index.ts";
import { type Failure, isRejection, REJECTED_EVICTION_CODE } from "./failure.ts";

/** Reason of a Degraded condition that this file makes; `docs/operations/conditions.md`. */
export const ACTION_FAILED_REASON = "ActionFailed";

/** An Event's or condition's message is for people: enough to act on, not a page. */
const MESSAGE_CHARACTERS_MAX = 400;

/** A rejection that passes by itself and has not for so long is a fault. */
const REJECTED_FOR_MS = 300_000;

/** What passes by itself, or is expected while the cluster changes: no reason to alarm anybody. */
const passingCodes: ReadonlySet<string> = new Set([
  ...["conflict", "notFound", "alreadyExists", "gone"],
  ...["tooManyRequests", "unavailable", "timeout", "aborted"],
  ...["UNREACHABLE", "CONNECTION_BROKEN", "DEADLINE_EXCEEDED", "OUTCOME_UNKNOWN"],
  ...["CHANGE_REJECTED", "NO_LEADER", "OVERLOADED", "SHUTTING_DOWN", "STARTING"],
]);

export interface Told {
  /** As the resource has it: a condition that was True before keeps its time. */
  readonly live: KVClusterStatus;
  readonly generation: number;
  /** ms since the epoch. */
  readonly now: number;
  /** False: the status is the live one, whose messages tell of earlier failures. */
  readonly isPlanned: boolean;
}

/**
 * The first failure that does not pass by itself makes the cluster Degraded, unless it is so for a
 * reason of its own, to which the failure is added. Passing ones are told with Progressing, if
 * something progresses.
 */
export function tellFailures(
  status: KVClusterStatus,
  failures: readonly Failure[],
  told: Told,
): KVClusterStatus {
  const rejections = failures
    .filter(isRejection)
    .slice(0, statusLimits.rejections)
    .map((failure) => toRejection(failure, told));
  const lasting = failures.find((failure) => isLasting(failure, rejections, told));
  const failure = lasting ?? failures[0];
  if (failure === undefined) return status;
  const text = describe(failure, rejections).slice(0, MESSAGE_CHARACTERS_MAX);
  const before = status.conditions ?? [];
  const conditions =
    lasting === undefined
      ? appendTo(before, "Progressing", { text, ...told })
      : degrade(before, { text, ...told });
  const reported = { ...status, conditions, ...(rejections.length === 0 ? {} : { rejections }) };
  return lasting === undefined || !told.isPlanned
    ? reported
    : withFailedAction(reported, text, told);
}

function toRejection({ attempted, code }: Failure, { live, now }: Told): Rejection {
  const known = live.rejections?.find((one) => one.action === attempted && one.code === code);
  return known ?? { action: attempted, code, since: formatTime(now) };
}

function rejectionOf(failure: Failure, rejections: readonly Rejection[]): Rejection | undefined {
  return rejections.find(
    ({ action, code }) => action === failure.attempted && code === failure.code,
  );
}

function describe(failure: Failure, rejections: readonly Rejection[]): string {
  const { attempted, code, message } = failure;
  const rejection = rejectionOf(failure, rejections);
  const since = rejection === undefined ? "" : ` since ${rejection.since}`;
  return `Could not ${attempted} (${code}${since}): ${message}`;
}

function isLasting(failure: Failure, rejections: readonly Rejection[], { now }: Told): boolean {
  const rejection = rejectionOf(failure, rejections);
  if (rejection === undefined) return !passingCodes.has(failure.code);
  return now - (parseTime(rejection.since) ?? now) > REJECTED_FOR_MS;
}

/** An eviction that was rejected restarts nothing: the Event says that instead. */
export function withRejections(
  events: readonly EventIntent[],
  failures: readonly Failure[],
): readonly EventIntent[] {
  const rejections = failures.filter(({ code }) => code === REJECTED_EVICTION_CODE);
  if (rejections.length === 0) return events;
  const reason: EventReason = "EvictionRejected";
  return [
    ...events.filter((event) => event.reason !== "RestartingPod"),
    ...rejections.map(({ attempted, message }) => ({
      type: eventReasons[reason],
      reason,
      note: `Could not ${attempted}: ${message}`,
    })),
  ];
}

interface News extends Told {
  readonly text: string;
}

function appendTo(
  conditions: readonly Condition[],
  type: Condition["type"],
  { text, isPlanned }: News,
): readonly Condition[] {
  if (!isPlanned) return conditions;
  return conditions.map((condition) =>
    condition.type === type && condition.status === "True"
      ? { ...condition, message: `${condition.message} ${text}` }
      : condition,
  );
}

function degrade(conditions: readonly Condition[], news: News): readonly Condition[] {
  const { text, live, generation, now } = news;
  const known = conditions.find(({ type }) => type === "Degraded");
  const isOwn = known?.reason === ACTION_FAILED_REASON;
  if (known?.status === "True" && !isOwn) return appendTo(conditions, "Degraded", news);
  const before = live.conditions?.find(({ type }) => type === "Degraded");
  const made: Condition = {
    type: "Degraded",
    status: "True",
    reason: ACTION_FAILED_REASON,
    message: text,
    observedGeneration: generation,
    lastTransitionTime: before?.status === "True" ? before.lastTransitionTime : formatTime(now),
  };
  return known === undefined
    ? [...conditions, made]
    : conditions.map((condition) => (condition === known ? made : condition));
}
