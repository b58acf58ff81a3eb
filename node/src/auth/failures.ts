/**
 * Authentication failures: their reasons, and how they are counted and logged. A client learns only
 * the error code. A detail never contains a token, a signature or a secret.
 */
import { LineLimit } from "../service/index.ts";

/** The part of a pino logger that auth writes to. */
export interface AuthLog {
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
  error(fields: object, message: string): void;
}

export interface RejectedRequest {
  readonly reason: AuthFailureReason;
  readonly detail: string;
  /** The subject of the verified token, or null if no token was verified. */
  readonly subject: string | null;
}

/** Counts and logs rejections. It's rate-limited, so that bad tokens can't fill the disk. */
export interface FailureLog {
  record(rejected: RejectedRequest): void;
  /** Returns the number of rejections since startup, for each reason. */
  counts(): ReadonlyMap<AuthFailureReason, number>;
}

/** Maximum log lines per second. The next line reports how many were suppressed. */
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

/** All failure reasons, in the order of the checks. They are the label values of the metric. */
export const authFailureReasons = [
  "tokenMissing",
  "schemeUnsupported",
  "tokenTooLarge",
  "tokenMalformed",
  "algorithmRejected",
  "issuerUnknown",
  "keyUnknown",
  "signatureInvalid",
  "audienceWrong",
  "claimsInvalid",
  "lifetimeTooLong",
  "tokenNotYetValid",
  "tokenExpired",
  "passwordRemoved",
  "verbMissing",
  "loginFailed",
  "loginLimited",
] as const;

export type AuthFailureReason = (typeof authFailureReasons)[number];

/** The rejection of a token. It's an expected outcome, so it's a value and not an exception. */
export interface AuthFailure {
  readonly type: "rejected";
  readonly reason: AuthFailureReason;
  /** Details of the failure, only for the log. */
  readonly detail: string;
  /** The token's subject, only if it's verified or configured, so that a client can't choose it. */
  readonly subject: string | null;
}

export function reject(
  reason: AuthFailureReason,
  detail: string,
  subject: string | null = null,
): AuthFailure {
  return { type: "rejected", reason, detail, subject };
}

/** Keys or policies that cannot be used; the message names the file and what is wrong with it. */
export class AuthConfigurationError extends Error {
  override readonly name = "AuthConfigurationError";
}
