/**
 * Charges open streams to the memory budget. A stream counts until it's closed, which can be long
 * after its response.
 */
import type { MemoryBudget, MemoryClient } from "../../service/index.ts";
import type { RequestHeaders } from "./http2/index.ts";

/** Memory of an open stream, without its headers. */
export const STREAM_BYTES: number = 2 * 1024;

interface Stream {
  readonly owner: MemoryClient;
  streamBytes: number;
  destroy(): unknown;
}

export class OpenStreams {
  readonly #budget: MemoryBudget;
  /** The oldest comes first. */
  readonly #anonymous = new Set<Stream>();

  constructor(budget: MemoryBudget) {
    this.#budget = budget;
  }

  /** Returns false if the client has used up its share. */
  open(stream: Stream, headers: RequestHeaders): boolean {
    let bytes = STREAM_BYTES;
    for (const value of headers.values()) bytes += value.length;
    while (!this.#budget.streams.tryReserve(stream.owner, bytes)) {
      // Unauthenticated clients can't be distinguished. A login is brief, so the oldest is closed.
      const [oldest] = this.#anonymous;
      if (stream.owner !== null || oldest === undefined) return false;
      this.close(oldest);
      oldest.destroy();
    }
    stream.streamBytes = bytes;
    if (stream.owner === null) this.#anonymous.add(stream);
    return true;
  }

  /** Only the first call has an effect. */
  close(stream: Stream): void {
    this.#budget.streams.release(stream.owner, stream.streamBytes);
    stream.streamBytes = 0;
    if (stream.owner === null) this.#anonymous.delete(stream);
  }
}
