/**
 * The deadline of a request: the one it asks for, capped by the node's maximum. For a write, the
 * time before the node could start on it counts too, so it never takes effect later than its caller
 * expects.
 */
import type { IncomingHttpHeaders } from "node:http";
import { headers } from "@kvcluster/protocol";
import Type, { type TProperties } from "typebox";
import type { TimeoutsConfig } from "../../../config/index.ts";
import { ApiError } from "../../../service/index.ts";
import type { Fields } from "./validation.ts";

const timeout = Type.Integer({ minimum: 1, description: "Request deadline in milliseconds" });

/** Query parameters of every route. */
export const deadlineParameters: TProperties = { timeout };

/** The request header that sets a timeout, which every route accepts. */
export const deadlineHeaders: TProperties = { "X-KV-Timeout-Ms": timeout };

/** Headers of every route that mutates. */
export const elapsedHeaders: TProperties = {
  "X-KV-Elapsed-Ms": Type.Integer({
    minimum: 0,
    maximum: 999_999_999,
    description: "Set by proxies: milliseconds already spent, which reduce the deadline",
  }),
};

/**
 * The timeout of a validated request, in milliseconds. One above the node's maximum is
 * shortened, since clients can't know each node's limits.
 * @throws ApiError INVALID_PARAMETER
 */
export function readTimeout(
  query: Fields,
  requestHeaders: IncomingHttpHeaders,
  { requestDefaultMs, requestMaxMs }: TimeoutsConfig,
): number {
  const parameter = query["timeout"];
  const header = requestHeaders[headers.timeoutMs];
  if (parameter !== undefined && header !== undefined) {
    throw new ApiError("INVALID_PARAMETER", "timeout cannot be combined with X-KV-Timeout-Ms");
  }
  return Math.min(Number(parameter ?? header ?? requestDefaultMs), requestMaxMs);
}

/**
 * Returns when a write's timeout began, on the monotonic clock.
 * @param arrivedAtMs the earliest time at which its first bytes may have reached this machine
 * @throws ApiError DEADLINE_EXCEEDED if the timeout is over
 */
export function startOfWrite(
  timeoutMs: number,
  arrivedAtMs: number,
  requestHeaders: IncomingHttpHeaders,
): number {
  const startedAtMs = arrivedAtMs - Number(requestHeaders[headers.elapsedMs] ?? 0);
  const spentMs = performance.now() - startedAtMs;
  if (spentMs < timeoutMs) return startedAtMs;
  const spent = `${Math.round(spentMs)} ms`;
  throw new ApiError("DEADLINE_EXCEEDED", `the write took ${spent} to arrive and was not executed`);
}

/** Like `readTimeout`, for a request that isn't validated yet. It ignores an invalid value. */
export function peekTimeout(
  query: string,
  requestHeaders: IncomingHttpHeaders,
  { requestDefaultMs, requestMaxMs }: TimeoutsConfig,
): number {
  const asked = Number(
    /(?:^|&)timeout=(\d+)/.exec(query)?.[1] ?? requestHeaders[headers.timeoutMs],
  );
  return Math.min(asked >= 1 ? asked : requestDefaultMs, requestMaxMs);
}
