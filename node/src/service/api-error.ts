/** The one error that request handling throws on purpose; everything else becomes INTERNAL. */
import type { ErrorCode } from "@kvcluster/protocol";

/** What a problem document says beyond its code and detail. */
export interface ApiErrorExtras {
  readonly cause?: unknown;
  /** A write that may or may not have taken effect. */
  readonly outcome?: "unknown";
  /** CHANGE_REJECTED: the core's reason. */
  readonly reason?: string;
  /** CONDITION_FAILED: the key's modRevision, 0 when absent; revision errors: the store's. */
  readonly revision?: number;
  /** LIMIT_REACHED: the client may go on after so long. Left out: about a second. */
  readonly waitMs?: number;
  /** LIMIT_REACHED: the API answers when this resolves, with the milliseconds that it took. */
  readonly delay?: Promise<number>;
  /** Of a stale read that found no key: the age of what it read, in ms. */
  readonly age?: number | "unknown" | null;
  /** METHOD_NOT_ALLOWED: the methods that the path has. */
  readonly allow?: string;
}

/** An expected rejection with a code of the error table. */
export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly code: ErrorCode;
  readonly extras: ApiErrorExtras;

  /** @param detail what was attempted, with its values; never a stored value or a secret. */
  constructor(code: ErrorCode, detail: string, extras: ApiErrorExtras = {}) {
    // Nobody reads the stack of a rejection, and it's a tenth of a get that finds no key.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(detail, extras.cause === undefined ? undefined : { cause: extras.cause });
    Error.stackTraceLimit = stackTraceLimit;
    this.code = code;
    this.extras = extras;
  }
}
