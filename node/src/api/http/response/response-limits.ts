/**
 * Bounds what answers that nobody reads can hold in memory: bytes of large responses over all
 * connections, how long these may wait, and requests that a client sends ahead on one connection.
 * Small responses to requests that wait for nobody pass by untouched: they are the hot path.
 */
import type { ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { ApiError } from "../../../service/index.ts";

/** Answers up to this are bounded by the number of connections alone. */
const SMALL_BYTES = 65_536;
/** Requests sent ahead on one connection: all of one chunk would be in memory at once. */
export const REQUESTS_AHEAD_MAX = 16;
/** 64 KiB a second. Else a client that sends a byte now and then could keep a response waiting. */
const SLOWEST_BYTES_PER_MS = 64;

/** A response. It closes when its client's connection has taken it, or is gone. */
interface Closing {
  once(event: "close", listener: () => void): unknown;
}

/** What one connection holds. */
interface Held {
  /** Requests that came while an earlier one had no whole response yet. */
  ahead: number;
  bytes: number;
}

export class ResponseLimits {
  readonly #bytesMax: number;
  readonly #graceMs: number;
  #bytes = 0;
  readonly #held = new WeakMap<Socket, Held>();

  /**
   * @param bytesMax of large responses that are not yet taken by the clients' connections
   * @param graceMs that a client has to take such a response, beside a second for each 64 KiB
   */
  constructor(bytesMax: number, graceMs: number) {
    this.#bytesMax = bytesMax;
    this.#graceMs = graceMs;
  }

  /** Bytes of large responses in memory. */
  get bytes(): number {
    return this.#bytes;
  }

  /** @throws ApiError OVERLOADED for a request that was sent too far ahead of its response */
  admit(socket: Socket, response: ServerResponse): void {
    // Else the connection is busy with the response to an earlier request.
    if (response.socket !== null) return;
    const held = this.#heldBy(socket);
    if (held.ahead >= REQUESTS_AHEAD_MAX) {
      const detail = `${REQUESTS_AHEAD_MAX} requests of this connection wait for their responses`;
      throw new ApiError("OVERLOADED", detail);
    }
    held.ahead += 1;
    response.once("close", () => {
      held.ahead -= 1;
    });
  }

  /**
   * Takes room for a response until its client has taken it; one at least has room. A client that
   * is too slow loses its connection.
   * @throws ApiError OVERLOADED
   */
  hold(socket: Socket, response: Closing, bytes: number): void {
    if (bytes <= SMALL_BYTES || socket.destroyed) return;
    if (this.#bytes > 0 && this.#bytes + bytes > this.#bytesMax) {
      const detail = `${this.#bytes} bytes of responses wait to be read (limits.responseBytesMax)`;
      throw new ApiError("OVERLOADED", detail);
    }
    const held = this.#heldBy(socket);
    this.#bytes += bytes;
    held.bytes += bytes;
    const cutAfterMs = this.#graceMs + held.bytes / SLOWEST_BYTES_PER_MS;
    const cut = setTimeout(() => socket.destroy(), cutAfterMs).unref();
    response.once("close", () => {
      clearTimeout(cut);
      this.#release(held, Math.min(bytes, held.bytes));
    });
  }

  /** A response that waits behind another one is not told that the connection is gone. */
  #heldBy(socket: Socket): Held {
    const known = this.#held.get(socket);
    if (known !== undefined) return known;
    const held: Held = { ahead: 0, bytes: 0 };
    this.#held.set(socket, held);
    socket.once("close", () => this.#release(held, held.bytes));
    return held;
  }

  #release(held: Held, bytes: number): void {
    held.bytes -= bytes;
    this.#bytes -= bytes;
  }
}
