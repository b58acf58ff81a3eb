/**
 * The one way from the console to a node: sends the token, ends at a deadline, and turns every
 * rejection into a KVClientError. Never repeats a write.
 */
import { KVClientError, UnknownOutcomeError } from "@kvcluster/client/browser";
import { headers as names } from "@kvcluster/protocol";
import { type Signal, signal } from "@preact/signals";
import { decodeJson, readProblem } from "./decode-response.ts";

export interface RequestOptions {
  readonly method?: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  /** Sent as JSON. */
  readonly json?: unknown;
  /** Sent as it is; excludes `json`. */
  readonly body?: Uint8Array<ArrayBuffer> | string;
  readonly headers?: Readonly<Record<string, string>>;
  /** Cancels the request when the user leaves the page. */
  readonly signal?: AbortSignal;
  /** For the whole response. */
  readonly timeoutMs?: number;
}

const TIMEOUT_MS_DEFAULT = 10_000;
/** The node's own deadline comes first, so that it's the node that says what happened. */
const RESPONSE_GRACE_MS = 1_000;

/** The node that responded last; null before. Behind a balancer, it changes. */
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

/** The error for a response that isn't a success. */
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
 * A response with a status below 400. Its body isn't read yet.
 * @param path with its query, from `/v1` on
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

/** The document of a response. @throws KVClientError */
export async function fetchJson<T>(path: string, options: RequestOptions = {}): Promise<T> {
  const response = await send(path, options);
  try {
    return decodeJson<T>(await response.text());
  } catch (error) {
    const what = `${options.method ?? "GET"} ${path.split("?")[0]}`;
    throw toFailure(error, what, options);
  }
}
