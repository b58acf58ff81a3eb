/**
 * Sends all of the console's requests to a node. It adds the token, enforces a deadline, and turns
 * every rejection into a KVClientError. Never repeats a write that may have had an effect.
 */
import { backoffMs, KVClientError, pause, UnknownOutcomeError } from "@kvcluster/client/browser";
import { headers as names } from "@kvcluster/protocol";
import { type Signal, signal } from "@preact/signals";
import { decodeJson, readProblem } from "./decode-response.ts";

export interface RequestOptions {
  readonly method?: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  /** A request body that is sent as JSON. */
  readonly json?: unknown;
  /** A request body that is sent unchanged. It can't be combined with `json`. */
  readonly body?: Uint8Array<ArrayBuffer> | string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Cancels the request when the user leaves the page. */
  readonly signal?: AbortSignal;
  /** Time limit for receiving the whole response. */
  readonly timeoutMs?: number;
}

const TIMEOUT_MS_DEFAULT = 10_000;
/** Extra time beyond the node's deadline, so that the node's own error can arrive. */
const RESPONSE_GRACE_MS = 1_000;

/** The name of the node that responded last, or null. Behind a load balancer, it varies. */
export const respondingNode: Signal<string | null> = signal(null);

let token: string | null = null;
let whenRejected: (why: string) => void = () => {};

export function setToken(next: string | null): void {
  token = next;
}

/** @param listener called when a node rejects a token that it accepted before */
export function onTokenRejected(listener: (why: string) => void): void {
  whenRejected = listener;
}

export function authorization(): Readonly<Record<string, string>> {
  return token === null ? {} : { authorization: `Bearer ${token}` };
}

function isOfToken(code: string): boolean {
  return code === "UNAUTHENTICATED" || code.startsWith("TOKEN_");
}

/** Converts an unsuccessful response to an error. */
export async function rejectionOf(response: Response, what: string): Promise<KVClientError> {
  const problem = await readProblem(response);
  const code = problem?.code ?? "BAD_RESPONSE";
  if (isOfToken(code) && token !== null) whenRejected(problem?.detail ?? "");
  const details = {
    message: `${what}: ${problem?.detail ?? `status ${response.status}`}`,
    status: response.status,
    problem,
    retryable: problem?.retryable ?? false,
  };
  return code === "OUTCOME_UNKNOWN"
    ? new UnknownOutcomeError(details)
    : new KVClientError(code, details);
}

function toFailure(cause: unknown, what: string, options: RequestOptions): KVClientError {
  if (options.signal?.aborted === true) {
    return new KVClientError("ABORTED", { message: `${what} was cancelled`, cause });
  }
  const isLate = cause instanceof DOMException && cause.name === "TimeoutError";
  const why = isLate ? "no response in time" : "the node can't be reached";
  const details = { message: `${what}: ${why}`, cause };
  const { method = "GET" } = options;
  if (method !== "GET") return new UnknownOutcomeError(details);
  return new KVClientError("CONNECTION_BROKEN", { ...details, retryable: true });
}

/**
 * Sends a request. Returns a response with a status below 400, whose body is still unread.
 * @param path begins with `/v1` and includes the query
 * @throws KVClientError
 */
export async function send(path: string, options: RequestOptions = {}): Promise<Response> {
  const { method = "GET", json, timeoutMs = TIMEOUT_MS_DEFAULT } = options;
  const what = `${method} ${path.split("?")[0]}`;
  const deadline = AbortSignal.timeout(timeoutMs + RESPONSE_GRACE_MS);
  try {
    const response = await fetch(path, {
      method,
      headers: {
        ...authorization(),
        ...(path.startsWith("/v1/") ? { [names.timeoutMs]: String(timeoutMs) } : {}),
        ...(json === undefined ? {} : { "content-type": "application/json" }),
        ...options.headers,
      },
      body: json === undefined ? (options.body ?? null) : JSON.stringify(json),
      signal: AbortSignal.any([
        deadline,
        ...(options.signal === undefined ? [] : [options.signal]),
      ]),
      cache: "no-store",
      credentials: "omit",
    });
    respondingNode.value = response.headers.get(names.node) ?? respondingNode.value;
    if (response.ok) return response;
    throw await rejectionOf(response, what);
  } catch (error) {
    throw error instanceof KVClientError ? error : toFailure(error, what, options);
  }
}

/**
 * Sends a request and returns the response's JSON document.
 * @throws KVClientError
 */
export async function fetchJson<T>(path: string, options: RequestOptions = {}): Promise<T> {
  const response = await send(path, options);
  try {
    return decodeJson<T>(await response.text());
  } catch (error) {
    const what = `${options.method ?? "GET"} ${path.split("?")[0]}`;
    throw toFailure(error, what, options);
  }
}

const RETRIES_MAX = 8;
const backoff = { backoffBaseMs: 250, backoffMaxMs: 3_000, retryAfterMaxMs: 3_000 };

/** Like `fetchJson`, for a step of a long task, which a rate limit or an election shouldn't end. */
export async function fetchRetrying<T>(path: string, options: RequestOptions = {}): Promise<T> {
  const { signal = new AbortController().signal } = options;
  for (let number = 0; ; number += 1) {
    try {
      return await fetchJson<T>(path, options);
    } catch (error) {
      const isRetryable = error instanceof KVClientError && error.retryable;
      if (!isRetryable || error instanceof UnknownOutcomeError || number === RETRIES_MAX)
        throw error;
    }
    await pause(backoffMs({ number, retryAfterMs: null }, backoff, Math.random), signal);
  }
}
