/**
 * `ApiError`, the expected error of request handling, and the conversion of all other errors to it.
 * Each API maps its code to an HTTP or gRPC status.
 */
import type { ErrorCode } from "@kvcluster/protocol";
import { codeOf, ReplicaError } from "../replica/index.ts";

/** Fields of the error response beside its code and detail (RFC 9457 extension members). */
export interface ApiErrorExtras {
  readonly cause?: unknown;
  /** Set for a write that may or may not have taken effect. */
  readonly outcome?: "unknown";
  /** The Raft core's reason for a CHANGE_REJECTED error. */
  readonly reason?: string;
  /** For CONDITION_FAILED, the key's modRevision (or 0). For revision errors, the store's. */
  readonly revision?: number;
  /** LIMIT_REACHED: how long the client should wait before it retries. Default: about a second. */
  readonly waitMs?: number;
  /** For LIMIT_REACHED: the response is delayed until this resolves, with the delay in ms. */
  readonly delay?: Promise<number>;
  /** For a stale read that found no key, the age of the data that it read, in ms. */
  readonly age?: number | "unknown" | null;
  /** The HTTP methods that the path supports, for a METHOD_NOT_ALLOWED error. */
  readonly allow?: string;
}

/** An expected rejection, with a code from the protocol's error table. */
export class ApiError extends Error {
  override readonly name = "ApiError";
  readonly code: ErrorCode;
  readonly extras: ApiErrorExtras;

  /** @param detail what was attempted; never a stored value or a secret */
  constructor(code: ErrorCode, detail: string, extras: ApiErrorExtras = {}) {
    // Skip the stack trace. It's never used, and costs a tenth of a get that finds no key.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(detail, extras.cause === undefined ? undefined : { cause: extras.cause });
    Error.stackTraceLimit = stackTraceLimit;
    this.code = code;
    this.extras = extras;
  }
}

function fromReplica(error: ReplicaError): ApiError {
  return new ApiError(error.code, error.message, {
    cause: error,
    ...(error.code === "OUTCOME_UNKNOWN" ? { outcome: "unknown" as const } : {}),
    ...(error.reason === null ? {} : { reason: error.reason }),
  });
}

/**
 * Converts any error to an `ApiError`. An unexpected one becomes INTERNAL and loses its message,
 * which belongs in the log and not in a response.
 *
 * @param mutates whether the call writes, so that an unexpected error leaves its outcome unknown
 */
export function toApiError(error: unknown, mutates: boolean): ApiError {
  if (error instanceof ApiError) return error;
  if (error instanceof ReplicaError) return fromReplica(error);
  // Encryption failed, before anything was proposed.
  if (error instanceof Error && codeOf(error) === "SEALING_KEY_MISSING") {
    return new ApiError("SEALING_KEY_MISSING", error.message, { cause: error });
  }
  const extras = { cause: error, ...(mutates ? ({ outcome: "unknown" } as const) : {}) };
  // Report a failed disk read as CORRUPT, whether the cause is damaged data or an I/O error.
  if (["CORRUPT", "IO"].includes(codeOf(error))) {
    return new ApiError("CORRUPT", "the disk of this node is damaged", extras);
  }
  return new ApiError("INTERNAL", "internal error; see the node's log for the cause", extras);
}

/** Reports whether a write that has failed with this error may have taken effect. */
export function isUnknown(error: unknown): boolean {
  return toApiError(error, true).extras.outcome === "unknown";
}
