/**
 * Sends JSON requests and streams to the API server, using the client library's authentication and
 * HTTP. Bodies bypass the library's models, which drop unknown fields. Also handles timeouts,
 * retries and the mapping of failures to error codes.
 */
import {
  IsomorphicFetchHttpLibrary,
  type KubeConfig,
  RequestContext,
  type ResponseContext,
} from "@kubernetes/client-node";
import { Deadline, type KubeClock, pause } from "../clock.ts";
import { Credentials } from "./credentials.ts";
import { errorOfResponse, isKubeError, KubeError } from "./kube-error.ts";
import { resourceIn } from "./resources.ts";

export interface KubeRequest {
  readonly method: "GET" | "POST" | "PUT" | "PATCH" | "DELETE";
  /** The absolute URL path, with encoded names: `/api/v1/…`. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  /** The request body, which is sent as JSON. */
  readonly body?: unknown;
  /** The body's content type. Default: `application/json`. */
  readonly contentType?: string;
  readonly signal?: AbortSignal | undefined;
  /** The timeout of each attempt: for the whole response, or a stream's start. Default: 30 s. */
  readonly timeoutMs?: number;
  /** Maximum retries, default 3. Writes retry on 429, reads also on 5xx and network errors. */
  readonly retriesMax?: number;
  /** Whether the body is secret. If so, errors omit the server's message, which may quote it. */
  readonly isConcealed?: boolean;
}

export interface ConnectionOptions {
  readonly config: KubeConfig;
  readonly clock: KubeClock;
  /** Returns a random number from 0 to 1, for jitter. */
  readonly random: () => number;
  readonly onResponse?: (response: KubeResponse) => void;
}

/** For metrics: a request that completed or failed. */
export interface KubeResponse {
  readonly method: string;
  /** The plural name of the requested resource, such as `pods`, or else the request's path. */
  readonly resource: string;
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;
  /** The time until the response began. */
  readonly durationMs: number;
}

const TIMEOUT_MS = 30_000;
const RETRIES_MAX = 3;
const RETRY_BASE_MS = 250;
/** The longest `Retry-After` delay for which a request may block a worker. */
const RETRY_AFTER_MAX_MS = 10_000;
const USER_AGENT = "kvcluster-operator";

/** The state that a connection passes to the connections derived from it. */
interface Shared {
  readonly credentials?: Credentials;
  readonly signal?: AbortSignal;
}

/** Sends requests to the API server, with time limits and retries. Throws `KubeError`. */
export class KubeConnection {
  readonly #http = new IsomorphicFetchHttpLibrary();
  readonly #credentials: Credentials;
  readonly #options: ConnectionOptions;
  readonly #signal: AbortSignal | undefined;

  constructor(options: ConnectionOptions, shared: Shared = {}) {
    this.#options = options;
    this.#credentials = shared.credentials ?? new Credentials(options.config, options.clock);
    this.#signal = shared.signal;
  }

  /** Returns a view of this connection whose requests are canceled when `signal` aborts. */
  within(signal: AbortSignal): KubeConnection {
    return new KubeConnection(this.#options, {
      credentials: this.#credentials,
      signal: this.#signal === undefined ? signal : AbortSignal.any([this.#signal, signal]),
    });
  }

  /**
   * Sends a request and returns the decoded body of its 2xx response.
   * @throws KubeError
   */
  async request(wanted: KubeRequest): Promise<unknown> {
    const request = this.#limited(wanted);
    const text = await this.#repeat(request, () => this.#attempt(request));
    try {
      return text === "" ? null : JSON.parse(text);
    } catch (cause) {
      throw new KubeError("malformed", `${requestLine(request)} returned invalid JSON`, { cause });
    }
  }

  /**
   * Opens a stream that lasts until the server closes it, it fails or `signal` aborts. The caller
   * must detect an idle stream.
   * @throws KubeError
   */
  async stream(wanted: KubeRequest): Promise<AsyncIterable<Uint8Array>> {
    const request = this.#limited(wanted);
    const deadline = this.#deadline(request);
    try {
      const response = await this.#send(request, deadline);
      const body = response.body.stream();
      if (body === null)
        throw new KubeError("malformed", `${requestLine(request)} returned no body`);
      deadline.stopTimer();
      return this.#chunks(request, body, deadline);
    } catch (error) {
      deadline.release();
      throw this.#failure(request, error, deadline);
    }
  }

  #limited(request: KubeRequest): KubeRequest {
    const ours = this.#signal;
    if (ours === undefined) return request;
    const signal = request.signal === undefined ? ours : AbortSignal.any([ours, request.signal]);
    return { ...request, signal };
  }

  async *#chunks(
    request: KubeRequest,
    body: AsyncIterable<Uint8Array>,
    deadline: Deadline,
  ): AsyncGenerator<Uint8Array> {
    try {
      yield* body;
    } catch (error) {
      throw this.#failure(request, error, deadline);
    } finally {
      deadline.release();
    }
  }

  async #repeat(request: KubeRequest, attempt: () => Promise<string>): Promise<string> {
    const retriesMax = request.retriesMax ?? RETRIES_MAX;
    for (let retries = 0; ; retries++) {
      try {
        return await attempt();
      } catch (error) {
        const delayMs = this.#retryDelay(request, error, retries);
        if (retries >= retriesMax || delayMs === null) throw error;
        const never = new AbortController().signal;
        await pause(this.#options.clock, delayMs, request.signal ?? never);
      }
    }
  }

  /** Returns the ms to wait before a retry, or null if a retry would be unsafe or pointless. */
  #retryDelay(request: KubeRequest, error: unknown, retries: number): number | null {
    if (request.signal?.aborted === true || !(error instanceof KubeError)) return null;
    // The credentials may have been rotated, so retry once with the current ones.
    if (error.code === "unauthorized" && error.status === 401) return retries === 0 ? 0 : null;
    const mayRepeat =
      error.code === "tooManyRequests" ||
      (request.method === "GET" && isKubeError(error, "unavailable", "timeout"));
    if (!mayRepeat) return null;
    if (error.retryAfterMs !== null) {
      return error.retryAfterMs <= RETRY_AFTER_MAX_MS ? error.retryAfterMs : null;
    }
    return RETRY_BASE_MS * 2 ** retries * (0.5 + this.#options.random());
  }

  async #attempt(request: KubeRequest): Promise<string> {
    const deadline = this.#deadline(request);
    try {
      const response = await this.#send(request, deadline);
      return await response.body.text();
    } catch (error) {
      throw this.#failure(request, error, deadline);
    } finally {
      deadline.release();
    }
  }

  #deadline(request: KubeRequest): Deadline {
    return new Deadline(this.#options.clock, request.timeoutMs ?? TIMEOUT_MS, request.signal);
  }

  /** Sends one attempt and returns its response with the body unread. Throws unless it's 2xx. */
  async #send(request: KubeRequest, deadline: Deadline): Promise<ResponseContext> {
    const { clock, onResponse } = this.#options;
    const startedAt = clock.monotonic();
    let status = 0;
    try {
      const context = contextOf(this.#credentials.server, request);
      context.setSignal(deadline.signal);
      await this.#credentials.applyTo(context);
      const response = await this.#http.send(context).toPromise();
      status = response.httpStatusCode;
      if (status >= 200 && status < 300) return response;
      throw errorOfResponse({
        requestLine: requestLine(request),
        status,
        body: await response.body.text(),
        retryAfter: response.headers["retry-after"] ?? "",
        isConcealed: request.isConcealed ?? false,
      });
    } finally {
      if (status === 401) this.#credentials.forget();
      onResponse?.({
        method: request.method,
        resource: resourceIn(request.path),
        status,
        durationMs: clock.monotonic() - startedAt,
      });
    }
  }

  #failure(request: KubeRequest, error: unknown, deadline: Deadline): KubeError {
    if (request.signal?.aborted === true) {
      return new KubeError("aborted", `${requestLine(request)} was aborted`, { cause: error });
    }
    if (deadline.isExpired) {
      this.#credentials.forget();
      const limit = request.timeoutMs ?? TIMEOUT_MS;
      return new KubeError("timeout", `${requestLine(request)} had no response within ${limit} ms`);
    }
    if (error instanceof KubeError) return error;
    const why = reasonOf(error);
    return new KubeError("unavailable", `${requestLine(request)} failed: ${why}`, { cause: error });
  }
}

function requestLine(request: KubeRequest): string {
  return `${request.method} ${request.path}`;
}

function contextOf(server: string, request: KubeRequest): RequestContext {
  const context = new RequestContext(`${server}${request.path}`, request.method);
  for (const [name, value] of Object.entries(request.query ?? {})) {
    context.setQueryParam(name, value);
  }
  // Accept the JWKS media type too: without it, the API server responds with 406 to a request for
  // its token signing keys.
  context.setHeaderParam("Accept", "application/json, application/jwk-set+json");
  context.setHeaderParam("User-Agent", USER_AGENT);
  if (request.body !== undefined) {
    context.setHeaderParam("Content-Type", request.contentType ?? "application/json");
    context.setBody(JSON.stringify(request.body));
  }
  return context;
}

/** Returns the underlying cause that undici hides behind "fetch failed". */
function reasonOf(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause instanceof Error ? `${error.message}: ${error.cause.message}` : error.message;
}
