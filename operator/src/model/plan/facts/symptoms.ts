/**
 * Grace periods. A symptom is a state that is normal for a moment and a problem if it lasts.
 * Kubernetes has no timestamp for most of them, so `status.symptoms` records when the operator
 * first saw each one. A symptom that is absent in one pass starts over.
 */
import { statusLimits } from "../../api/status-schema.ts";
import type { KVClusterStatus } from "../../api/types.ts";
import { formatTime, parseTime } from "../../time.ts";
import { STUCK_AFTER_MS } from "../limits.ts";

export interface Grace {
  /** Identifies a problem across reconciles, such as `PodNotReady/demo-1`. */
  readonly symptom: string;
  readonly ms: number;
}

/** The grace period for a running majority without a known leader. Elections take seconds. */
export const leaderless: Grace = { symptom: "NoLeader", ms: STUCK_AFTER_MS };

/** The symptom that a store without a leader has lost some copies of its data. */
export const COPIES_MISSING = "CopiesMissing";

/** Returns the ID by which the status tracks an unready pod whose node reports being ready. */
export function podNotReady(pod: string): string {
  return `PodNotReady/${pod}`;
}

/** Names the symptom that a volume claim has no volume yet. */
export function claimUnbound(claim: string): string {
  return `ClaimUnbound/${claim}`;
}

export interface History {
  /** The status that the KVCluster has now. */
  readonly live: KVClusterStatus | undefined;
  /** The current time, in ms since the epoch. */
  readonly now: number;
}

/** Returns when a symptom was first seen. Ignores future times, which a wrong clock wrote. */
function firstSeen({ live, now }: History, symptom: string): number {
  const recorded = live?.symptoms?.find(({ name }) => name === symptom);
  return Math.min(now, parseTime(recorded?.since ?? "") ?? now);
}

/** Whether a symptom that is present now has outlasted its grace period. */
export function hasLasted(history: History, { symptom, ms }: Grace): boolean {
  return history.now - firstSeen(history, symptom) >= ms;
}

/** Returns `status.symptoms`: each current sign of trouble, and when it was first seen. */
export function recordSymptoms(
  history: History,
  present: readonly string[],
): Pick<KVClusterStatus, "symptoms"> {
  const symptoms = [...new Set(present)]
    .slice(0, statusLimits.symptoms)
    .map((name) => ({ name, since: formatTime(firstSeen(history, name)) }));
  return symptoms.length === 0 ? {} : { symptoms };
}
