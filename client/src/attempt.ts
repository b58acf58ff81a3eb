/**
 * Classifies the result of one attempt to send a request, to decide on retries and errors. Pure. A
 * write counts as having no effect only if a response says so, or if no byte was sent.
 */
import { concernsNode, errorInfo, isErrorCode, type Problem } from "@kvcluster/protocol";
import { KVClientError, ResponseTooLargeError, UnknownOutcomeError } from "./errors.ts";
import { decodeProblem } from "./http/decode-response.ts";
import { type ExchangeOutcome, type HttpResponse, QueuedTooLongError } from "./http/transport.ts";
import type { AttemptOutcome } from "./picking/picker.ts";
import type { AttemptFailure, RequestKind, RetryVerdict } from "./picking/retry-policy.ts";

export interface AttemptView {
  readonly endpoint: string;
  readonly call: { readonly kind: RequestKind; readonly method: string; readonly path: string };
  readonly outcome: ExchangeOutcome;
}

/** Whether the caller's abort, closing the client, or the deadline ended a request attempt. */
export interface Endings {
  readonly isCaller: boolean;
  readonly isClosed: boolean;
  readonly isDeadline: boolean;
}

/** Classifies how an attempt failed. Null for a 2xx status or a status listed in `accept`. */
export function classify(view: AttemptView, accept: readonly number[]): AttemptFailure | null {
  if (view.outcome.type === "failed") {
    if (view.outcome.error instanceof ResponseTooLargeError && view.call.kind === "read") {
      return { type: "final" };
    }
    return { type: view.outcome.sent ? "broken" : "notSent" };
  }
  const { response } = view.outcome;
  const problem = decodeProblem(response);
  if (response.status < 300) return null;
  // Never read a 404 as "no such key" unless it has KVCluster's JSON error body.
  const isOurs = response.status !== 404 || problem !== null;
  if (isOurs && accept.includes(response.status)) return null;
  return problem === null ? classifyForeign(response) : classifyProblem(problem, response);
}

function classifyProblem(problem: Problem, response: HttpResponse): AttemptFailure {
  if (problem.outcome === "unknown") return { type: "broken" };
  if (!problem.retryable) {
    // After a server error such as INTERNAL, a write may or may not have taken effect.
    return { type: problem.status >= 500 && !isWithoutEffect(problem) ? "broken" : "final" };
  }
  return { type: "rejected", retryAfterMs: retryAfterMs(response) };
}

/** Reports whether a non-retryable 5xx error guarantees that nothing was written. */
function isWithoutEffect(problem: Problem): boolean {
  return problem.code === "VALUE_UNREADABLE";
}

/** Classifies a response without a KVCluster error body. After a 5xx, the outcome is unknown. */
function classifyForeign(response: HttpResponse): AttemptFailure {
  return { type: response.status >= 500 ? "broken" : "final" };
}

/** Returns Retry-After in milliseconds. Ignores the date form, which no node uses. */
function retryAfterMs(response: HttpResponse): number | null {
  const text = response.headers["retry-after"];
  return typeof text === "string" && /^\d{1,6}$/.test(text) ? Number(text) * 1_000 : null;
}

/** Whether the request was dropped unsent because it waited too long for a connection. */
export function wasOnlyQueued({ outcome }: AttemptView): boolean {
  return outcome.type === "failed" && outcome.error instanceof QueuedTooLongError;
}

/** Converts a failed attempt to the outcome that is recorded for its endpoint. */
export function describeFailure(view: AttemptView, endings: Endings): AttemptOutcome {
  const { outcome } = view;
  if (outcome.type === "failed") {
    const isOurEnd = endings.isDeadline && !outcome.sent;
    if (endings.isCaller || endings.isClosed || isOurEnd || wasOnlyQueued(view)) {
      return { type: "abandoned" };
    }
    return { type: "failed", reason: describeError(outcome.error) };
  }
  const { response } = outcome;
  if (response.status < 500) return { type: "responded", latencyMs: response.latencyMs };
  const problem = decodeProblem(response);
  if (problem === null) return { type: "failed", reason: `status ${response.status}` };
  return concernsNode(problem.code)
    ? { type: "failed", reason: problem.code }
    : { type: "abandoned" };
}

/** Describes an error, even undici's AggregateError ("happy eyeballs"), which has no message. */
export function describeError(error: Error): string {
  const code = "code" in error && typeof error.code === "string" ? error.code : "";
  if (error.message !== "") return error.message;
  return code === "" ? error.name : code;
}

export interface FailedCall {
  readonly view: AttemptView;
  readonly verdict: RetryVerdict;
  readonly failure: AttemptFailure;
  readonly signals: Endings;
  /** The error of the previous attempt, if there was one. */
  readonly earlier?: KVClientError | null;
}

const PATH_SHOWN_CHARACTERS = 120;

/** Describes a call for error messages. It shortens the key, which may have 4096 bytes. */
export function describeCall({ method, path }: AttemptView["call"]): string {
  const isLong = path.length > PATH_SHOWN_CHARACTERS;
  return `${method} ${isLong ? `${path.slice(0, PATH_SHOWN_CHARACTERS)}…` : path}`;
}

/** Converts a failed call to the error that the caller sees. */
export function toError(failed: FailedCall): KVClientError {
  const { view, verdict } = failed;
  const attempted = `${describeCall(view.call)} at ${view.endpoint}`;
  if (verdict === "outcomeUnknown") {
    const why = view.outcome.type === "failed" ? describeError(view.outcome.error) : describe(view);
    return new UnknownOutcomeError({
      message: `${attempted}: sent, and its outcome is unknown: ${why}`,
      ...context(view),
    });
  }
  if (view.outcome.type === "response")
    return responseError(attempted, view, view.outcome.response);
  return connectionError(attempted, failed, view.outcome.error);
}

function context(view: AttemptView): {
  endpoint: string;
  status: number | null;
  problem: Problem | null;
  cause: unknown;
} {
  const { outcome, endpoint } = view;
  if (outcome.type === "failed") {
    return { endpoint, status: null, problem: null, cause: outcome.error };
  }
  const { response } = outcome;
  return { endpoint, status: response.status, problem: decodeProblem(response), cause: undefined };
}

function describe(view: AttemptView): string {
  if (view.outcome.type === "failed") return describeError(view.outcome.error);
  const problem = decodeProblem(view.outcome.response);
  return problem === null
    ? `status ${view.outcome.response.status} without a problem document, so not from a KVCluster`
    : `${problem.code}: ${problem.detail}`;
}

function responseError(
  attempted: string,
  view: AttemptView,
  response: HttpResponse,
): KVClientError {
  const problem = decodeProblem(response);
  const message = `${attempted}: ${describe(view)}`;
  if (problem === null) return new KVClientError("BAD_RESPONSE", { message, ...context(view) });
  const { code, retryable } = problem;
  const known = isErrorCode(code) ? errorInfo(code).retryable : retryable;
  return new KVClientError(code, { message, ...context(view), retryable: retryable && known });
}

function connectionError(attempted: string, failed: FailedCall, error: Error): KVClientError {
  const { failure, signals, view, earlier = null } = failed;
  const details = { message: `${attempted}: ${describeError(error)}`, ...context(view) };
  if (signals.isClosed) return new KVClientError("CLOSED", details);
  if (signals.isCaller) return new KVClientError("ABORTED", details);
  if (error instanceof ResponseTooLargeError)
    return new KVClientError("RESPONSE_TOO_LARGE", details);
  if (signals.isDeadline) {
    // Mention the previous attempt's error, as the last attempt may have had almost no time.
    const message = details.message + (earlier === null ? "" : `; before that: ${earlier.message}`);
    return new KVClientError("DEADLINE_EXCEEDED", { ...details, message, retryable: true });
  }
  const code = failure.type === "notSent" ? "UNREACHABLE" : "CONNECTION_BROKEN";
  return new KVClientError(code, { ...details, retryable: true });
}
