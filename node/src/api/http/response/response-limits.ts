/**
 * Bounds the memory of responses that clients don't read. Large responses count against the memory
 * budget and must be read within a time limit, and a connection can pipeline only a few requests.
 * A request stays in memory until its response is read, so pipelined and large ones count, too.
 * Small responses to small requests that aren't pipelined skip all of this: they are the hot path.
 */
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { type AdmittedCall, ApiError } from "../../../service/index.ts";
import { abortHttp1, HEADERS_MAX, hasTooManyHeaders } from "../../http1/index.ts";

/** Size up to which a response reserves no memory. The connection limit bounds such responses. */
const SMALL_BYTES = 65_536;
/** Estimated memory of one HTTP request and its response, including a short response body. */
const EXCHANGE_BYTES = 8192;
/** Memory of a header's name or value, in addition to its text. */
const HEADER_STRING_BYTES = 48;
/** Maximum pipelined requests per connection, as all those in one read are in memory at once. */
export const REQUESTS_AHEAD_MAX = 16;
/** How many pipelined requests beyond the limit get an error response. Thousands may arrive. */
const REJECTED_AHEAD_MAX = 48;
/** Pipelined requests per second that all clients without permissions may send together. */
const ANONYMOUS_AHEAD_PER_SECOND = 1000;
/** Minimum read rate, 64 KiB a second. Otherwise, a trickling client could hold a response. */
const SLOWEST_BYTES_PER_MS = 64;

/** A response, which closes once it's written to its connection or the connection is lost. */
interface Closing {
  /** The response's socket, or null while the connection is busy with an earlier response. */
  readonly socket: Socket | null;
  once(event: "close", listener: () => void): unknown;
}

interface Requester {
  readonly socket: Socket;
  readonly admitted: Pick<
    AdmittedCall,
    "owner" | "holdRequest" | "holdResponse" | "releaseResponse"
  >;
}

/** Memory that is reserved until a client has read its response. */
interface Unread {
  readonly admitted: Requester["admitted"];
  readonly bytes: number;
  timeout?: NodeJS.Timeout;
}

interface ConnectionState {
  /** The number of requests that arrived while an earlier one had no complete response yet. */
  pipelined: number;
  readonly unread: Set<Unread>;
}

export class ResponseLimits {
  readonly #graceMs: number;
  readonly #connections = new WeakMap<Socket, ConnectionState>();
  /** Pipelined requests of clients without permissions, in the current second. */
  #anonymous = { second: 0, requests: 0 };

  /** A client gets `graceMs`, plus a second for each 64 KiB, to read a large response. */
  constructor(graceMs: number) {
    this.#graceMs = graceMs;
  }

  /**
   * Reserves memory for a request's headers. It closes the connection if a pipelined request
   * doesn't fit in memory, or if the client keeps pipelining after being rejected.
   * @throws ApiError OVERLOADED if there's no memory or the connection has too many pipelined
   * requests; HEADERS_TOO_LARGE
   */
  admit(requester: Requester, response: ServerResponse): void {
    const { socket } = requester;
    const { url = "", rawHeaders } = response.req;
    const bytes = rawHeaders.reduce(
      (sum, one) => sum + HEADER_STRING_BYTES + one.length,
      url.length,
    );
    const isPipelined = response.socket === null;
    try {
      if (isPipelined && requester.admitted.owner === null) this.#countAnonymous();
      if (isPipelined || bytes > EXCHANGE_BYTES)
        this.#reserve(requester, response, EXCHANGE_BYTES + bytes);
      // Charge large headers to the call, since its handler keeps them even after a disconnect.
      if (bytes > EXCHANGE_BYTES) requester.admitted.holdRequest(bytes);
    } catch (error) {
      if (isPipelined) abortHttp1(socket);
      throw error;
    }
    if (hasTooManyHeaders(response.req))
      throw new ApiError("HEADERS_TOO_LARGE", `the request has more than ${HEADERS_MAX} headers`);
    if (!isPipelined) return;
    const state = this.#stateOf(socket);
    state.pipelined += 1;
    response.once("close", () => {
      state.pipelined -= 1;
    });
    if (state.pipelined <= REQUESTS_AHEAD_MAX) return;
    if (state.pipelined > REQUESTS_AHEAD_MAX + REJECTED_AHEAD_MAX) abortHttp1(socket);
    const detail = `${REQUESTS_AHEAD_MAX} requests of this connection wait for their responses`;
    throw new ApiError("OVERLOADED", detail);
  }

  /**
   * Reserves memory for a response until its client has read it. A client that reads too slowly is
   * disconnected.
   * @throws ApiError OVERLOADED
   */
  hold(requester: Requester, response: Closing, bytes: number): void {
    const { socket } = requester;
    const smallBytes = response.socket === null ? EXCHANGE_BYTES / 2 : SMALL_BYTES;
    if (bytes <= smallBytes || socket.destroyed) return;
    let unreadBytes = bytes;
    for (const one of this.#stateOf(socket).unread) unreadBytes += one.bytes;
    const timeoutMs = this.#graceMs + unreadBytes / SLOWEST_BYTES_PER_MS;
    const unread = this.#reserve(requester, response, bytes);
    unread.timeout = setTimeout(() => socket.destroy(), timeoutMs).unref();
  }

  /**
   * Rate-limits pipelining by clients without permissions.
   * @throws ApiError OVERLOADED
   */
  #countAnonymous(): void {
    const second = Math.floor(performance.now() / 1000);
    if (second !== this.#anonymous.second) this.#anonymous = { second, requests: 0 };
    this.#anonymous.requests += 1;
    if (this.#anonymous.requests <= ANONYMOUS_AHEAD_PER_SECOND) return;
    throw new ApiError("OVERLOADED", "too many requests without permissions are pipelined");
  }

  #reserve({ socket, admitted }: Requester, response: Closing, bytes: number): Unread {
    const unread: Unread = { admitted, bytes };
    if (socket.destroyed) return unread;
    admitted.holdResponse(bytes);
    const state = this.#stateOf(socket);
    state.unread.add(unread);
    response.once("close", () => this.#release(state, unread));
    return unread;
  }

  #stateOf(socket: Socket): ConnectionState {
    const known = this.#connections.get(socket);
    if (known !== undefined) return known;
    const state: ConnectionState = { pipelined: 0, unread: new Set() };
    this.#connections.set(socket, state);
    // A response that waits behind another one gets no event when the connection closes.
    socket.once("close", () => {
      for (const unread of state.unread) this.#release(state, unread);
    });
    return state;
  }

  #release(state: ConnectionState, unread: Unread): void {
    clearTimeout(unread.timeout);
    if (state.unread.delete(unread)) unread.admitted.releaseResponse(unread.bytes);
  }
}
