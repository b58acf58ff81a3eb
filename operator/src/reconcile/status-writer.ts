/**
 * Records the Events of a pass, adds its failures to the planned status, and writes that status.
 */
import {
  type Condition,
  canonicalJson,
  type EventIntent,
  type EventReason,
  eventReasons,
  formatTime,
  type KVCluster,
  type KVClusterStatus,
  parseTime,
  type Rejection,
  statusLimits,
  withFailedAction,
} from "../model/index.ts";
import type { Decision } from "./decision.ts";
import {
  type Attempts,
  CONFLICT_CODE,
  codeOf,
  type Failure,
  isRejection,
  REJECTED_EVICTION_CODE,
} from "./failure.ts";
import type { ReconcileOptions } from "./ports.ts";

export interface StatusWriterOptions extends Pick<ReconcileOptions, "kube" | "clock"> {
  readonly operatorClass: string;
  readonly decision: Decision;
  readonly attempts: Attempts;
}

export class StatusWriter {
  readonly #options: StatusWriterOptions;
  /** The cluster ID of the store, if this reconcile has bootstrapped it. */
  #newClusterId: string | undefined;
  /** The status that this reconcile last wrote, and the KVCluster version that it was for. */
  #written: { readonly cluster: KVCluster; readonly status: KVClusterStatus } | null = null;
  /** Events that this reconcile has recorded, so a second status write doesn't repeat them. */
  readonly #recorded = new Set<string>();

  constructor(options: StatusWriterOptions) {
    this.#options = options;
  }

  /** Claims an unassigned KVCluster by writing this operator's class to its status. */
  async claim(): Promise<void> {
    const { decision, operatorClass } = this.#options;
    const { spec, status = {} } = decision.cluster;
    if (spec.operatorClass !== undefined || status.operatorClass !== undefined) return;
    await this.#put({ ...status, operatorClass });
  }

  noteNewStore(clusterId: string): void {
    this.#newClusterId = clusterId;
  }

  /** Returns the computed status, whether or not it can be written. */
  status(): KVClusterStatus {
    const { decision, attempts, clock, operatorClass } = this.#options;
    const { metadata, status: live = {} } = decision.cluster;
    const planned = decision.plan?.status;
    // Keep the cluster ID in the status, because it prevents a second bootstrap. It's replaced only
    // when the cluster with that ID was recovered as a new one.
    const kept = live.clusterId === planned?.recoveredFrom ? undefined : live.clusterId;
    const clusterId = kept ?? this.#newClusterId ?? planned?.clusterId;
    const status = {
      ...(planned ?? live),
      operatorClass,
      ...(clusterId === undefined ? {} : { clusterId }),
    };
    const { generation } = metadata;
    const isPlanned = planned !== undefined;
    const context = { live, generation, now: clock.now(), isPlanned };
    return reportFailures(status, attempts.failures, context);
  }

  /**
   * Records the Events, then writes the status. After a crash in between, the next reconcile
   * records them again. If the KVCluster has changed meanwhile, it replans and retries once.
   * @throws ClusterLost
   */
  async publish(): Promise<void> {
    await this.#recordEvents();
    if (await this.#write()) return;
    await this.#options.decision.renew();
    await this.#recordEvents();
    if (!(await this.#write())) throw new Error("the resource changed twice during the write");
  }

  /** Writes the status. Returns false if the resource has changed since it was read. */
  async #write(): Promise<boolean> {
    const { cluster } = this.#options.decision;
    const written = this.#written?.cluster === cluster ? this.#written.status : cluster.status;
    const status = this.status();
    if (canonicalJson(status) === canonicalJson(written ?? {})) return true;
    try {
      await this.#put(status);
      return true;
    } catch (error) {
      if (codeOf(error) === CONFLICT_CODE) return false;
      throw error;
    }
  }

  async #put(status: KVClusterStatus): Promise<void> {
    const { kube, decision } = this.#options;
    const { cluster } = decision;
    await kube.writeStatus(cluster, status);
    this.#written = { cluster, status };
  }

  async #recordEvents(): Promise<void> {
    const { kube, decision, attempts } = this.#options;
    for (const event of withRejections(decision.events, attempts.failures)) {
      const key = JSON.stringify(event);
      if (this.#recorded.has(key)) continue;
      this.#recorded.add(key);
      await attempts.make(`record the event ${event.reason}`, () =>
        kube.recordEvent(decision.cluster, event),
      );
    }
  }
}

/** The Degraded reason for a failed action. See `docs/operations/conditions.md`. */
const ACTION_FAILED_REASON = "ActionFailed";

/** Maximum length of the message of an Event or a condition, so that it stays readable. */
const MESSAGE_CHARACTERS_MAX = 400;

/** The cluster becomes Degraded if an action, such as an eviction, is rejected for this long. */
const REJECTED_FOR_MS = 300_000;

/** Codes of errors that are transient, or expected during a membership or leader change. */
const passingCodes: ReadonlySet<string> = new Set([
  ...["conflict", "notFound", "alreadyExists", "gone"],
  ...["tooManyRequests", "unavailable", "timeout", "aborted"],
  ...["UNREACHABLE", "CONNECTION_BROKEN", "DEADLINE_EXCEEDED", "OUTCOME_UNKNOWN"],
  ...["CHANGE_REJECTED", "NO_LEADER", "OVERLOADED", "SHUTTING_DOWN", "STARTING"],
]);

export interface ReportContext {
  /** The resource's stored status. A condition that stays True keeps its transition time. */
  readonly live: KVClusterStatus;
  readonly generation: number;
  /** The current time, in ms since the epoch. */
  readonly now: number;
  /** Whether this reconcile computed the status. False if it reuses the stored status. */
  readonly isPlanned: boolean;
}

/**
 * Adds failures to a status. The first permanent one makes the cluster Degraded, or is appended if
 * it already is. A transient one is appended to Progressing, if that is True.
 */
export function reportFailures(
  status: KVClusterStatus,
  failures: readonly Failure[],
  context: ReportContext,
): KVClusterStatus {
  const rejections = failures
    .filter(isRejection)
    .slice(0, statusLimits.rejections)
    .map((failure) => toRejection(failure, context));
  const lasting = failures.find((failure) => isLasting(failure, rejections, context));
  const failure = lasting ?? failures[0];
  if (failure === undefined) return status;
  const text = describe(failure, rejections).slice(0, MESSAGE_CHARACTERS_MAX);
  const before = status.conditions ?? [];
  const conditions =
    lasting === undefined
      ? appendTo(before, "Progressing", { text, ...context })
      : degrade(before, { text, ...context });
  const reported = { ...status, conditions, ...(rejections.length === 0 ? {} : { rejections }) };
  return lasting === undefined || !context.isPlanned
    ? reported
    : withFailedAction(reported, text, context);
}

function toRejection({ attempted, code }: Failure, { live, now }: ReportContext): Rejection {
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

function isLasting(
  failure: Failure,
  rejections: readonly Rejection[],
  { now }: ReportContext,
): boolean {
  const rejection = rejectionOf(failure, rejections);
  if (rejection === undefined) return !passingCodes.has(failure.code);
  return now - (parseTime(rejection.since) ?? now) > REJECTED_FOR_MS;
}

/** Rewrites the Event of a rejected eviction, so that it doesn't report a restart. */
function withRejections(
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

interface Report extends ReportContext {
  readonly text: string;
}

function appendTo(
  conditions: readonly Condition[],
  type: Condition["type"],
  { text, isPlanned }: Report,
): readonly Condition[] {
  if (!isPlanned) return conditions;
  return conditions.map((condition) =>
    condition.type === type && condition.status === "True"
      ? { ...condition, message: `${condition.message} ${text}` }
      : condition,
  );
}

function degrade(conditions: readonly Condition[], report: Report): readonly Condition[] {
  const { text, live, generation, now } = report;
  const known = conditions.find(({ type }) => type === "Degraded");
  const isOwn = known?.reason === ACTION_FAILED_REASON;
  if (known?.status === "True" && !isOwn) return appendTo(conditions, "Degraded", report);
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
