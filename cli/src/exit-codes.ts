/** The exit codes of `kv`. Scripts rely on them, so they're part of its interface. */
import { KVClientError, UnknownOutcomeError } from "@kvcluster/client/internal";

export const exitCodes = {
  ok: 0,
  error: 1,
  usage: 2,
  notFound: 3,
  conditionFailed: 4,
  notAllowed: 5,
  unavailable: 6,
  outcomeUnknown: 7,
} as const;

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes];

/** The section of the help text that lists the exit codes. */
export const EXIT_CODES_HELP = `
Exit codes:
  0  success
  1  any other error
  2  invalid arguments
  3  no such key, member, lease, user or role
  4  a condition did not hold (--if-revision, --if-absent, cas, txn)
  5  the token is missing, invalid or not authorized
  6  no node could serve the request; nothing was changed, try again
  7  a write was sent and its outcome is unknown: read before writing again
kv lock and kv elect exit with the code of their command.`;

/** A mistake in the arguments, found after parsing. */
export class UsageError extends Error {
  override readonly name = "UsageError";
}

/** A key, member, lease or other named object doesn't exist. */
export class NotFoundError extends Error {
  override readonly name = "NotFoundError";
}

/** A command that `kv` started has failed. `kv` exits with the same code. */
export class CommandFailedError extends Error {
  override readonly name = "CommandFailedError";
  readonly exitCode: number;

  /**
   * Creates the error for a failed child process.
   * @param exitCode null if a signal ended it
   */
  constructor(message: string, exitCode: number | null) {
    super(message);
    this.exitCode = exitCode ?? exitCodes.error;
  }
}

/** The backup tool has failed. Its message begins with a code, unless it has crashed. */
export class ToolError extends Error {
  override readonly name = "ToolError";
  readonly code: string | null = /^([A-Z]\w+): /m.exec(this.message)?.[1] ?? null;
}

/** The condition of a conditional write or a transaction didn't hold. */
export class ConditionFailedError extends Error {
  override readonly name = "ConditionFailedError";
}

const byCode: Readonly<Record<string, ExitCode>> = {
  INVALID_ARGUMENT: exitCodes.usage,
  INVALID_KEY: exitCodes.usage,
  KEY_NOT_FOUND: exitCodes.notFound,
  MEMBER_NOT_FOUND: exitCodes.notFound,
  LEASE_NOT_FOUND: exitCodes.notFound,
  USER_NOT_FOUND: exitCodes.notFound,
  ROLE_NOT_FOUND: exitCodes.notFound,
  USER_EXISTS: exitCodes.conditionFailed,
  CONDITION_FAILED: exitCodes.conditionFailed,
  UNAUTHENTICATED: exitCodes.notAllowed,
  TOKEN_INVALID: exitCodes.notAllowed,
  TOKEN_EXPIRED: exitCodes.notAllowed,
  TOKEN_NOT_YET_VALID: exitCodes.notAllowed,
  LOGIN_FAILED: exitCodes.notAllowed,
  FORBIDDEN: exitCodes.notAllowed,
  CREDENTIALS: exitCodes.notAllowed,
};

/** Returns the code of a client's error, or null for any other error. */
export function codeOf(error: unknown): string | null {
  return error instanceof KVClientError ? error.code : null;
}

export function exitCodeOf(error: unknown): number {
  if (error instanceof CommandFailedError) return error.exitCode;
  if (error instanceof UsageError) return exitCodes.usage;
  if (error instanceof NotFoundError) return exitCodes.notFound;
  if (error instanceof ConditionFailedError) return exitCodes.conditionFailed;
  if (error instanceof UnknownOutcomeError) return exitCodes.outcomeUnknown;
  if (!(error instanceof KVClientError)) return exitCodes.error;
  return byCode[error.code] ?? (error.retryable ? exitCodes.unavailable : exitCodes.error);
}
