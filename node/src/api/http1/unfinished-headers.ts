/**
 * Limits how many connections are in the middle of a request with many headers. Those can take
 * 150 KB of heap before there is a call to charge for them.
 */

/** Maximum connections partway through sending many headers. Beyond it, the oldest is closed. */
export const UNFINISHED_HEADERS_MAX = 128;

export class UnfinishedHeaders {
  /** The abort functions of the connections with unfinished headers, oldest first. */
  readonly #connections = new Set<() => void>();

  /** Tracks a connection with unfinished headers. Over the limit, it aborts the oldest one. */
  add(abort: () => void): void {
    if (this.#connections.add(abort).size <= UNFINISHED_HEADERS_MAX) return;
    const [oldest = abort] = this.#connections;
    this.#connections.delete(oldest);
    oldest();
  }
}
