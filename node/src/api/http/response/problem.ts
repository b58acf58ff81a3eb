/** Converts any error to a problem document (RFC 9457). */
import {
  type ErrorCode,
  EVENT_STREAM_MEDIA_TYPE,
  errorEventOf,
  errorInfo,
  formatEtag,
  PROBLEM_MEDIA_TYPE,
  type Problem,
  problemType,
} from "@kvcluster/protocol";
import { ApiError, codeOf, toApiError } from "../../../service/index.ts";
import { ageHeaders } from "../request/parameters.ts";
import type { PlainResponse, Route } from "../route.ts";

/** Maximum length of an error's detail, which can echo the request but reserves no memory. */
const DETAIL_CHARS_MAX = 1024;
const REALM = 'Bearer realm="kvcluster"';

/** The WWW-Authenticate header for an error code (RFC 6750 §3); null if it needs none. */
export function challengeFor(code: ErrorCode): string | null {
  switch (code) {
    case "UNAUTHENTICATED":
    case "LOGIN_FAILED":
      // RFC 6750 §3.1: a request without credentials gets no error attribute.
      return REALM;
    case "TOKEN_INVALID":
    case "TOKEN_EXPIRED":
    case "TOKEN_NOT_YET_VALID":
      return `${REALM}, error="invalid_token"`;
    case "FORBIDDEN":
      return `${REALM}, error="insufficient_scope"`;
    default:
      return null;
  }
}

/** Errors of fastify and of connections that the client caused. */
const knownCodes: Readonly<Record<string, ErrorCode>> = {
  FST_ERR_BAD_URL: "BAD_REQUEST",
  FST_ERR_CTP_INVALID_MEDIA_TYPE: "UNSUPPORTED_MEDIA_TYPE",
  FST_ERR_CTP_INVALID_TYPE: "UNSUPPORTED_MEDIA_TYPE",
  FST_ERR_MAX_PARAM_LENGTH: "INVALID_PARAMETER",
  // The client disconnected while it was sending its body.
  ECONNRESET: "BAD_REQUEST",
  ECONNABORTED: "BAD_REQUEST",
};

/** Errors of fastify have a status. One below 500 is caused by the client. */
function isClientError(error: unknown): boolean {
  return (
    codeOf(error).startsWith("FST_ERR_") && Number(Reflect.get(Object(error), "statusCode")) < 500
  );
}

/**
 * Converts any error to an ApiError.
 * @param route null if no route matched
 */
export function errorOf(error: unknown, route: Route | null): ApiError {
  const known = knownCodes[codeOf(error)] ?? (isClientError(error) ? "BAD_REQUEST" : undefined);
  if (known === undefined || !(error instanceof Error)) {
    return toApiError(error, route?.mutates === true);
  }
  return new ApiError(known, error.message, { cause: error });
}

/** Default for Retry-After: about the length of an election. */
const RETRY_AFTER_MS = 1000;

function problemHeaders({ code, extras }: ApiError, clusterId: string | null): string[] {
  const { status } = errorInfo(code);
  const list = ["content-type", PROBLEM_MEDIA_TYPE, "cache-control", "no-store"];
  if (status === 503 || status === 429) {
    list.push("retry-after", String(Math.ceil((extras.waitMs ?? RETRY_AFTER_MS) / 1000)));
  }
  const challenge = challengeFor(code);
  if (challenge !== null) list.push("www-authenticate", challenge);
  if (extras.allow !== undefined) list.push("allow", extras.allow);
  if (code === "CONDITION_FAILED" && extras.revision !== undefined && extras.revision > 0) {
    list.push("etag", formatEtag(clusterId, extras.revision));
  }
  return [...list, ...ageHeaders(extras.age ?? null)];
}

/**
 * The response to an error.
 * @param clusterId of this node, null while it has none
 */
export function problemResponse(
  error: ApiError,
  requestId: string,
  clusterId: string | null,
): PlainResponse {
  const { code, extras } = error;
  const { status, title, retryable } = errorInfo(code);
  const problem: Problem = {
    type: problemType(code),
    title,
    status,
    detail: error.message.slice(0, DETAIL_CHARS_MAX),
    code,
    retryable,
    ...(extras.outcome === undefined ? {} : { outcome: extras.outcome }),
    ...(extras.reason === undefined ? {} : { reason: extras.reason }),
    ...(extras.revision === undefined ? {} : { revision: extras.revision }),
    requestId,
  };
  return {
    type: "plain",
    status,
    headers: problemHeaders(error, clusterId),
    body: JSON.stringify(problem),
  };
}

/** Converts the response to an error into an event stream with only an error event. */
export function asErrorEvent({ body }: PlainResponse): PlainResponse {
  const list = ["content-type", EVENT_STREAM_MEDIA_TYPE, "cache-control", "no-store"];
  return { type: "plain", status: 200, headers: list, body: errorEventOf(String(body)) };
}
