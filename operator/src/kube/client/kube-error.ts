/**
 * The error of a request to the API server, with a stable code. Maps HTTP responses (metav1.Status)
 * to codes.
 */
import type { KubeErrorCode } from "../../reconcile/index.ts";
import { isRecord, numberOf, recordOf, recordsOf, textOf } from "./decode-json.ts";

export interface KubeErrorDetails extends ErrorOptions {
  /** HTTP status; null when there was no response. */
  readonly status?: number | null;
  /** How long the API server asked the client to wait before a retry. */
  readonly retryAfterMs?: number | null;
}

/** A failed request to the API server. Callers act on `code`. */
export class KubeError extends Error {
  override readonly name: string = "KubeError";
  readonly code: KubeErrorCode;
  readonly status: number | null;
  readonly retryAfterMs: number | null;

  constructor(code: KubeErrorCode, message: string, details: KubeErrorDetails = {}) {
    super(message, details);
    this.code = code;
    this.status = details.status ?? null;
    this.retryAfterMs = details.retryAfterMs ?? null;
  }
}

/** Whether `error` is a KubeError of one of these codes. */
export function isKubeError(error: unknown, ...codes: readonly KubeErrorCode[]): boolean {
  return error instanceof KubeError && (codes.length === 0 || codes.includes(error.code));
}

export interface FailedResponse {
  /** The request's method and path, such as `GET /api/v1/…`, without the query. */
  readonly requestLine: string;
  readonly status: number;
  readonly body: string;
  /** Header `Retry-After`, in seconds; `""` when it was not sent. */
  readonly retryAfter: string;
  /** Whether to omit the server's message, because it might quote a secret request body. */
  readonly isConcealed: boolean;
}

const byReason: ReadonlyMap<string, KubeErrorCode> = new Map([
  ["NotFound", "notFound"],
  ["AlreadyExists", "alreadyExists"],
  ["Conflict", "conflict"],
  ["Gone", "gone"],
  ["Expired", "gone"],
  ["Forbidden", "forbidden"],
  ["Unauthorized", "unauthorized"],
  ["Invalid", "invalid"],
  ["BadRequest", "invalid"],
  ["TooManyRequests", "tooManyRequests"],
  ["ServerTimeout", "unavailable"],
  ["Timeout", "timeout"],
]);

const byStatus: ReadonlyMap<number, KubeErrorCode> = new Map([
  [401, "unauthorized"],
  [403, "forbidden"],
  [404, "notFound"],
  [409, "conflict"],
  [410, "gone"],
  [429, "tooManyRequests"],
  [504, "timeout"],
]);

const MESSAGE_CHARACTERS_MAX = 1000;

/**
 * The start of the API server's message when an applied object has an unknown field or a value of
 * the wrong type. Kubernetes 1.37 returns 500 for it, but a retry can never succeed.
 */
const UNTYPED_APPLY = "failed to create typed patch object";

/** A pod that two budgets select can never be evicted (Kubernetes 1.37 returns 500). */
const MANY_BUDGETS = "This pod has more than one PodDisruptionBudget";

/** Converts a non-2xx response to a KubeError. */
export function errorOfResponse(response: FailedResponse): KubeError {
  const { requestLine, status, body, isConcealed } = response;
  const said = parseStatus(body);
  const reason = textOf(said["reason"]) ?? "";
  const words = textOf(said["message"]) ?? body;
  const budget = budgetIn(said);
  const all = budget === null ? words : `${words} ${budget}`;
  const reported = isConcealed ? "" : `: ${all.slice(0, MESSAGE_CHARACTERS_MAX)}`;
  const isForever = words.startsWith(UNTYPED_APPLY) || words.includes(MANY_BUDGETS);
  const isRejected = status === 500 && isForever;
  const plain = byReason.get(reason) ?? byStatus.get(status) ?? codeOfClass(status);
  const known = budget === null ? plain : "disruptionBudget";
  const code = isRejected ? "invalid" : known;
  return new KubeError(code, `${requestLine} returned ${status} ${reason}${reported}`, {
    status,
    retryAfterMs: retryAfterMs(response.retryAfter, said),
  });
}

/** Returns the message of the disruption budget that blocked an eviction, or null if none did. */
function budgetIn(reported: Readonly<Record<string, unknown>>): string | null {
  const causes = recordsOf(recordOf(reported["details"])?.["causes"]);
  const cause = causes.find(({ reason }) => reason === "DisruptionBudget");
  return cause === undefined ? null : (textOf(cause["message"]) ?? "");
}

/** The error in a watch's ERROR event, whose object is a metav1.Status. */
export function errorOfWatchEvent(requestLine: string, object: unknown): KubeError {
  const reported = recordOf(object) ?? {};
  const status = numberOf(reported["code"]) ?? 500;
  return errorOfResponse({
    requestLine: `watching ${requestLine}`,
    status,
    body: JSON.stringify(reported),
    retryAfter: "",
    isConcealed: false,
  });
}

function codeOfClass(status: number): KubeErrorCode {
  if (status >= 500) return "unavailable";
  return status >= 400 ? "invalid" : "malformed";
}

function parseStatus(body: string): Readonly<Record<string, unknown>> {
  try {
    const reported: unknown = JSON.parse(body);
    return isRecord(reported) ? reported : {};
  } catch {
    // The body is empty or a proxy's error page, not a Status. The caller reports the raw text.
    return {};
  }
}

function retryAfterMs(header: string, reported: Readonly<Record<string, unknown>>): number | null {
  const inBody = numberOf(recordOf(reported["details"])?.["retryAfterSeconds"]);
  const seconds = /^\d{1,6}$/.test(header) ? Number(header) : inBody;
  return seconds === null || seconds === undefined ? null : seconds * 1000;
}
