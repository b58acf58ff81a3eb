/**
 * Counts rejections by reason and logs them, at most so many lines a second: a flood of bad tokens
 * must not fill the disk. Never sees a token.
 */
import { LineLimit } from "../service/index.ts";
import { type AuthFailureReason, authFailureReasons } from "./reasons.ts";

/** The part of a pino logger that auth writes to. */
export interface AuthLog {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

export interface RejectedRequest {
  readonly reason: AuthFailureReason;
  readonly detail: string;
  /** Of a verified token; null when none was verified. */
  readonly subject: string | null;
}

export interface FailureLog {
  record(rejected: RejectedRequest): void;
  /** Rejections since start, for every reason. */
  counts(): ReadonlyMap<AuthFailureReason, number>;
}

/** Lines in one window; the first line of the next one tells how many were left out. */
export const FAILURE_LINES_MAX = 20;

export function createFailureLog(log: AuthLog, nowMs: () => number): FailureLog {
  const counts = new Map<AuthFailureReason, number>(authFailureReasons.map((r) => [r, 0]));
  const limit = new LineLimit(FAILURE_LINES_MAX);
  return {
    record({ reason, detail, subject }) {
      counts.set(reason, (counts.get(reason) ?? 0) + 1);
      const suppressed = limit.admit(nowMs());
      if (suppressed !== null)
        log.info({ reason, detail, subject, suppressed }, "request rejected");
    },
    counts: () => counts,
  };
}
