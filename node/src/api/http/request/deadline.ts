/**
 * The deadline of a request: what it asks for, within what the node allows. For a write, time that
 * has passed before the node could work on it counts, so that it never takes effect later than its
 * caller expects.
 */

import type { IncomingHttpHeaders } from "node:http";
import { headers } from "@kvcluster/protocol";
import type { TimeoutsConfig } from "../../../config/index.ts";
import { ApiError } from "../../../service/index.ts";
import type { Query } from "./query.ts";

/**
 * Milliseconds from now. A longer deadline than the node allows is shortened, since clients can't
 * know each node's limits. @throws ApiError INVALID_PARAMETER, INVALID_HEADER
 */
export function readDeadline(
  query: Query,
  requestHeaders: IncomingHttpHeaders,
  timeouts: TimeoutsConfig,
): number {
  const { requestDefaultMs, requestMaxMs } = timeouts;
  const fromQuery = query.integer("timeout", 1, Number.MAX_SAFE_INTEGER);
  const header = requestHeaders[headers.timeoutMs];
  if (header === undefined) return Math.min(fromQuery ?? requestDefaultMs, requestMaxMs);
  if (fromQuery !== null) {
    throw new ApiError("INVALID_PARAMETER", "timeout cannot be combined with X-KV-Timeout-Ms");
  }
  const milliseconds = /^\d{1,15}$/.test(String(header)) ? Number(header) : 0;
  if (milliseconds >= 1) return Math.min(milliseconds, requestMaxMs);
  throw new ApiError("INVALID_HEADER", "X-KV-Timeout-Ms must be a whole number of at least 1");
}

/** Time that a request has spent at proxies. @throws ApiError INVALID_HEADER */
function readElapsed(requestHeaders: IncomingHttpHeaders): number {
  const header = requestHeaders[headers.elapsedMs];
  if (header === undefined) return 0;
  if (/^\d{1,9}$/.test(String(header))) return Number(header);
  throw new ApiError("INVALID_HEADER", "X-KV-Elapsed-Ms must be a whole number");
}

/**
 * What is left of a write's deadline.
 * @param sinceArrivalMs time since its first bytes may have reached this machine
 * @throws ApiError DEADLINE_EXCEEDED, INVALID_HEADER
 */
export function remainingDeadline(
  deadlineMs: number,
  sinceArrivalMs: number,
  requestHeaders: IncomingHttpHeaders,
): number {
  const spentMs = sinceArrivalMs + readElapsed(requestHeaders);
  if (spentMs < deadlineMs) return deadlineMs - spentMs;
  const spent = `${Math.round(spentMs)} ms`;
  throw new ApiError("DEADLINE_EXCEEDED", `the write took ${spent} to arrive and was not executed`);
}
