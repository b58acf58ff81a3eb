/** The inputs of a condition, and its timestamps (Kubernetes API conventions). */
import type { Condition, KVClusterStatus } from "../../api/types.ts";
import { formatTime } from "../../time.ts";
import type { Grace } from "../facts/symptoms.ts";
import type { DegradedReason } from "./reasons.ts";

export interface Finding<Reason extends string> {
  readonly status: Condition["status"];
  readonly reason: Reason;
  /** The human-readable message. It has no ages or counters, so that it stays stable. */
  readonly message: string;
}

/** Builds a condition. Its time changes only with `status`, not with the reason or the message. */
export function toCondition(
  type: Condition["type"],
  finding: Finding<string>,
  context: { readonly live: KVClusterStatus; readonly generation: number; readonly now: number },
): Condition {
  const before = conditionOf(context.live, type);
  return {
    type,
    ...finding,
    observedGeneration: context.generation,
    lastTransitionTime:
      before?.status === finding.status ? before.lastTransitionTime : formatTime(context.now),
  };
}

/** The condition of this type, or null if the status has none. */
export function conditionOf(
  status: KVClusterStatus | undefined,
  type: Condition["type"],
): Condition | null {
  return status?.conditions?.find((condition) => condition.type === type) ?? null;
}

/** Something that is wrong with a cluster: the input of the conditions Degraded and Stalled. */
export interface Problem {
  readonly reason: DegradedReason;
  readonly message: string;
  /** The problem is reported only after this grace period. Omitted: at once. */
  readonly grace?: Grace;
  /**
   * How long the problem may be reported before a cluster that isn't Ready becomes Stalled. Omitted
   * if the operator or Kubernetes will solve it, or if it doesn't block the spec.
   */
  readonly stallsAfterMs?: number;
}

/** The conditions that make people and tools intervene, each with its value in a healthy store. */
const HEALTHY = [
  ["Available", "True"],
  ["Degraded", "False"],
  ["Stalled", "False"],
] as const;

/** The reasons of work that a pod's dry run may have blocked. The caches know nothing of that. */
const BLOCKED_BY_DRY_RUN: readonly string[] = ["RollFailing", "MoveBlocked", "Replacing"];

/** Whether a planned status reports trouble that the live one doesn't, or ends such a block. */
export function hasNewAlarm(live: KVClusterStatus | undefined, planned: KVClusterStatus): boolean {
  const [before, after] = [conditionOf(live, "Progressing"), conditionOf(planned, "Progressing")];
  const wasBlocked = before?.status === "False" && BLOCKED_BY_DRY_RUN.includes(before.reason);
  if (wasBlocked && after?.status === "True") return true;
  return HEALTHY.some(([type, healthy]) => {
    const [was, is] = [conditionOf(live, type), conditionOf(planned, type)];
    if (is === null || is.status === healthy) return false;
    // The stored message may end with a failed action, which isn't planned.
    return (
      was?.status !== is.status || was.reason !== is.reason || !was.message.startsWith(is.message)
    );
  });
}
