/** The client's errors. Their codes are the protocol's, and a few that arise in the client. */
import type { ErrorCode, Problem } from "@kvcluster/protocol";

/** Thrown when a response exceeds the size limit, so that it can't exhaust the memory. */
export class ResponseTooLargeError extends Error {
  override readonly name = "ResponseTooLargeError";
}

/** Codes of errors that arise in the client, not in a node. */
export type ClientErrorCode =
  /** No endpoint could be reached; the request was never sent. */
  | "UNREACHABLE"
  /** A read was sent, and the connection broke before the response was complete. */
  | "CONNECTION_BROKEN"
  /** The caller's AbortSignal fired; nothing was changed. */
  | "ABORTED"
  /** The response doesn't come from KVCluster, or this client can't decode it. */
  | "BAD_RESPONSE"
  /** A response longer than `limits.responseBytesMax`. */
  | "RESPONSE_TOO_LARGE"
  /** The lease has ended or may end at any time, and so has a lock that depends on it. */
  | "LEASE_LOST"
  /** The client was closed. */
  | "CLOSED"
  /** The token or secret is unreadable or malformed. */
  | "CREDENTIALS"
  /** An argument is invalid or ambiguous. Nothing was sent. */
  | "INVALID_ARGUMENT";

export interface KVClientErrorDetails {
  readonly message: string;
  /** HTTP status of the response, null when there was none. */
  readonly status?: number | null;
  readonly problem?: Problem | null;
  /** Base URL of the endpoint of the last attempt. */
  readonly endpoint?: string | null;
  readonly retryable?: boolean;
  readonly cause?: unknown;
}

/** A failed request. It changed nothing, unless it's an `UnknownOutcomeError`. */
export class KVClientError extends Error {
  override readonly name: string = "KVClientError";
  /** A stable code from the error reference, or a `ClientErrorCode`. Newer nodes may add codes. */
  readonly code: ErrorCode | ClientErrorCode | (string & {});
  /** The HTTP status, or null if there was no response. */
  readonly status: number | null;
  /** The node's problem document (RFC 9457), or null if there was none. */
  readonly problem: Problem | null;
  /** The base URL of the last attempt's endpoint, or null. */
  readonly endpoint: string | null;
  /** Whether the same request may succeed later. The client has already used up its own retries. */
  readonly retryable: boolean;

  constructor(code: KVClientError["code"], details: KVClientErrorDetails) {
    super(details.message, details.cause === undefined ? undefined : { cause: details.cause });
    this.code = code;
    this.status = details.status ?? null;
    this.problem = details.problem ?? null;
    this.endpoint = details.endpoint ?? null;
    this.retryable = details.retryable ?? false;
  }
}

/**
 * A write that was sent but got no conclusive response. It may have taken effect, or may still do
 * so. Before you write again, wait until two seconds after the call's deadline, read the key, and
 * make the write conditional (`ifRevision` or `ifAbsent`).
 */
export class UnknownOutcomeError extends KVClientError {
  override readonly name: string = "UnknownOutcomeError";
  constructor(details: KVClientErrorDetails) {
    super("OUTCOME_UNKNOWN", { ...details, retryable: false });
  }
}
