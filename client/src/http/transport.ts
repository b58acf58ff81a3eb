/** How the client sends HTTP requests: with undici on servers, and with `fetch` in browsers. */

/** A response's headers by their lower-case names. */
export interface ResponseHeaders {
  readonly etag?: string | undefined;
  readonly connection?: string | undefined;
  readonly [name: string]: string | readonly string[] | undefined;
}

export interface ExchangeRequest {
  readonly origin: string;
  readonly method: "GET" | "PUT" | "POST" | "PATCH" | "DELETE";
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Uint8Array | null;
  /** Maximum size of the response. A larger one is aborted. */
  readonly responseBytesMax: number;
  /** Fires at the deadline and when the caller gives up. */
  readonly signal: AbortSignal;
  /** Called for the response's headers and for each piece of its body. */
  readonly onProgress?: () => void;
}

export interface HttpResponse {
  readonly status: number;
  readonly headers: ResponseHeaders;
  readonly body: Uint8Array;
  /** The time from the call until the response's headers arrived. */
  readonly latencyMs: number;
}

export type ExchangeOutcome =
  | { readonly type: "response"; readonly response: HttpResponse }
  /** The request failed. If `sent` is false, no byte left this process, so it had no effect. */
  | { readonly type: "failed"; readonly sent: boolean; readonly error: Error };

/** Thrown if a request waited so long for a connection that its deadline header is outdated. */
export class QueuedTooLongError extends Error {
  override readonly name = "QueuedTooLongError";
}

/** A GET whose response is streamed. */
export interface StreamRequest extends Pick<ExchangeRequest, "origin" | "path" | "headers"> {
  readonly signal: AbortSignal | undefined;
  /** Time limit until the response's headers arrive. */
  readonly headersTimeoutMs: number;
  /** Time limit for each chunk of the body. */
  readonly silenceMs?: number;
}

export interface StreamResponse extends Pick<HttpResponse, "status" | "headers"> {
  /** The body. Leaving a loop over it closes the connection. */
  readonly body: AsyncIterable<Uint8Array>;
}

export interface ConnectionSettings {
  /** Maximum connections to one endpoint. Further requests wait for a free one. */
  readonly connectionsPerEndpointMax: number;
  readonly connectTimeoutMs: number;
  /** How long an idle connection is kept open. It's shorter than the server's limit. */
  readonly idleTimeoutMs: number;
  /** Time limit from the request's last byte to the response's headers. */
  readonly headersTimeoutMs: number;
  /** Time limit between two chunks of a response's body. */
  readonly bodyIdleTimeoutMs: number;
}

/** A pool of connections. It never retries. */
export interface Transport {
  /** Maximum requests in flight, if the runtime limits them. */
  readonly requestsMax?: number;
  /** Sends a request and collects its response. The promise always resolves. */
  exchange(request: ExchangeRequest): Promise<ExchangeOutcome>;
  /** Opens a stream. */
  open(request: StreamRequest): Promise<StreamResponse>;
  /** Closes all connections. */
  destroy(): Promise<void>;
}
