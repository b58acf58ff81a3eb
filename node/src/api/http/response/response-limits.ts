/**
 * Bounds the memory of responses that clients don't read. Large responses count against the memory
 * budget and must be read within a time limit, and a connection can pipeline only a few requests.
 * Small responses to requests that aren't pipelined skip all of this: they are the hot path.
 */
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { type AdmittedCall, ApiError } from "../../../service/index.ts";
import { abortHttp1 } from "../../../tls/index.ts";

/** Responses up to this are bounded by the number of connections alone. */
const SMALL_BYTES = 65_536;
/** Requests sent ahead on one connection: all of one chunk would be in memory at once. */
export const REQUESTS_AHEAD_MAX = 16;
/** Further ones, which are rejected. A single read can have thousands. */
const REJECTED_AHEAD_MAX = 48;
/** 64 KiB a second. Else a client that sends a byte now and then could keep a response waiting. */
const SLOWEST_BYTES_PER_MS = 64;

/** A response. It closes when its client's connection has taken it, or is gone. */
interface Closing {
  once(event: "close", listener: () => void): unknown;
}

interface Requester {
  readonly socket: Socket;
  readonly admitted: Pick<AdmittedCall, "holdResponse" | "releaseResponse">;
}

/** A large response that its client hasn't read yet. */
interface Unread {
  readonly admitted: Requester["admitted"];
  readonly bytes: number;
}

interface ConnectionState {
  /** Requests that arrived while an earlier one had no complete response yet. */
  pipelined: number;
  readonly unread: Set<Unread>;
}

export class ResponseLimits {
  readonly #graceMs: number;
  readonly #connections = new WeakMap<Socket, ConnectionState>();

  /** @param graceMs the time to read a large response, in addition to a second for each 64 KiB */
  constructor(graceMs: number) {
    this.#graceMs = graceMs;
  }

  /**
   * Destroys the connection of a client that ignores the rejections.
   * @throws ApiError OVERLOADED if the connection has too many pipelined requests
   */
  admit(socket: Socket, response: ServerResponse): void {
    // A response has no socket while the connection is busy with an earlier one.
    if (response.socket !== null) return;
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
  hold({ socket, admitted }: Requester, response: Closing, bytes: number): void {
    if (bytes <= SMALL_BYTES || socket.destroyed) return;
    admitted.holdResponse(bytes);
    const state = this.#stateOf(socket);
    const unread = { admitted, bytes };
    state.unread.add(unread);
    let unreadBytes = 0;
    for (const one of state.unread) unreadBytes += one.bytes;
    const timeoutMs = this.#graceMs + unreadBytes / SLOWEST_BYTES_PER_MS;
    const timeout = setTimeout(() => socket.destroy(), timeoutMs).unref();
    response.once("close", () => {
      clearTimeout(timeout);
      this.#release(state, unread);
    });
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
    if (state.unread.delete(unread)) unread.admitted.releaseResponse(unread.bytes);
  }
}
