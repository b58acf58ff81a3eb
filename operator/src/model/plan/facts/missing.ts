/**
 * How long the operator itself has seen that a member needs a replacement while the store had a
 * quorum. It is counted from look to look, so that neither a clock that jumps nor an operator that
 * was away makes an absence longer.
 */
import type { MissingStatus } from "../../api/types.ts";
import { formatTime, parseTime } from "../../time.ts";
import { MISSING_STEP_MS, MISSING_STEP_MS_MAX } from "../limits.ts";
import { type Facts, leaderOf } from "./facts.ts";
import { lossOf } from "./loss.ts";
import type { MemberFact } from "./member-facts.ts";

/** Null when the member isn't missing. */
export function missingOf(facts: Facts, member: MemberFact): MissingStatus | null {
  const { cluster, now, spec } = facts;
  const before = cluster.status?.members?.find(({ nodeId }) => nodeId === member.nodeId)?.missing;
  // Only with a quorum is a leader ready.
  if (leaderOf(facts)?.isHealthy !== true) return before ?? null;
  if (lossOf(facts, member) === null) return null;
  const seenAt = formatTime(now);
  if (before === undefined) return { seconds: 0, seenAt };
  if (before.seconds >= spec.repair.replaceAfterSeconds) return before;
  const sinceMs = (parseTime(seenAt) ?? now) - (parseTime(before.seenAt) ?? now);
  if (sinceMs >= 0 && sinceMs < MISSING_STEP_MS) return before;
  const countedMs = Math.max(0, Math.min(sinceMs, MISSING_STEP_MS_MAX));
  return { seconds: before.seconds + countedMs / 1000, seenAt };
}

/** ms since the epoch at which a missing member may be replaced, if it stays missing until then. */
export function replaceableAt(facts: Facts, member: MemberFact): number {
  const missing = missingOf(facts, member) ?? { seconds: 0, seenAt: formatTime(facts.now) };
  const leftMs = (facts.spec.repair.replaceAfterSeconds - missing.seconds) * 1000;
  return (parseTime(missing.seenAt) ?? facts.now) + leftMs;
}
