/** The balancer's own responses: problem documents, its health and its status page. */
import { randomUUID } from "node:crypto";
import type { ServerResponse } from "node:http";
import {
  type ErrorCode,
  EVENT_STREAM_MEDIA_TYPE,
  errorEventOf,
  errorInfo,
  headers,
  needsErrorEvent,
  PROBLEM_MEDIA_TYPE,
  type Problem,
  problemType,
} from "@kvcluster/protocol";

/** The X-KV-Node value of responses that come from the balancer instead of a node. */
export const BALANCER_NAME = "balancer";

export interface OwnProblem {
  readonly code: ErrorCode;
  readonly detail: string;
}

/** Builds a problem document for a balancer error. It always flags an unknown write outcome. */
export function buildProblem({ code, detail }: OwnProblem, requestId: string): Problem {
  const { status, title, retryable } = errorInfo(code);
  return {
    type: problemType(code),
    title,
    status,
    detail,
    code,
    retryable,
    ...(code === "OUTCOME_UNKNOWN" ? { outcome: "unknown" as const } : {}),
    requestId,
  };
}

export function sendProblem(response: ServerResponse, own: OwnProblem): void {
  const requestId = randomUUID();
  const problem = buildProblem(own, requestId);
  const isEvent = needsErrorEvent(response.req, own.code);
  const body = isEvent ? errorEventOf(JSON.stringify(problem)) : JSON.stringify(problem);
  response.writeHead(isEvent ? 200 : problem.status, {
    "content-type": isEvent ? EVENT_STREAM_MEDIA_TYPE : PROBLEM_MEDIA_TYPE,
    "content-length": Buffer.byteLength(body),
    [headers.node]: BALANCER_NAME,
    [headers.requestId]: requestId,
    ...(problem.status === 503 ? { "retry-after": "1" } : {}),
  });
  response.end(body);
}

export function sendJson(response: ServerResponse, status: number, document: unknown): void {
  const body = `${JSON.stringify(document, null, 2)}\n`;
  response.writeHead(status, {
    "content-type": "application/json",
    "content-length": Buffer.byteLength(body),
    "cache-control": "no-store",
    [headers.node]: BALANCER_NAME,
  });
  response.end(body);
}
