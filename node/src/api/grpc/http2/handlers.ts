/**
 * Counts the unfinished calls of a connection. A handler continues after its stream was reset, so
 * the limit on streams doesn't bound them ("rapid reset", CVE-2023-44487).
 */
import { clientKey, type MemoryClient } from "../../../service/index.ts";

/** Above this many handlers, a connection rejects the clients that have abandoned many calls. */
export const HANDLERS_MAX = 2_000;
/** A client can be rejected once this many handlers still run for streams that it has closed. */
export const ABANDONED_MAX = 16;

function keyOf(client: MemoryClient): string {
  return client === null ? "" : clientKey(client);
}

export class Handlers {
  #count = 0;
  /** The number of handlers that are still running for closed streams, by client. */
  readonly #abandoned = new Map<string, number>();

  /** Whether a connection runs too many request handlers to start one. `extra` raises the limit. */
  isFull(extra: number): boolean {
    return this.#count >= 2 * (HANDLERS_MAX + extra);
  }

  /** Whether a client may start a call: not on a busy connection where it has canceled many. */
  allows(client: MemoryClient, extra: number): boolean {
    if (this.#count <= HANDLERS_MAX + extra) return true;
    return (this.#abandoned.get(keyOf(client)) ?? 0) < ABANDONED_MAX;
  }

  start(): void {
    this.#count += 1;
  }

  /** Records that a stream has closed before its handler has finished. */
  abandon(client: MemoryClient): void {
    this.#addAbandoned(keyOf(client), 1);
  }

  finish(client: MemoryClient, isAbandoned: boolean): void {
    this.#count -= 1;
    if (isAbandoned) this.#addAbandoned(keyOf(client), -1);
  }

  #addAbandoned(key: string, change: number): void {
    const count = (this.#abandoned.get(key) ?? 0) + change;
    if (count === 0) this.#abandoned.delete(key);
    else this.#abandoned.set(key, count);
  }
}
