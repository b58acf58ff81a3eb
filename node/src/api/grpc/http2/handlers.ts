/**
 * Counts the unfinished calls of a connection. A handler continues after its stream was reset, so
 * the limit on streams doesn't bound them ("rapid reset", CVE-2023-44487).
 */
import type { MemoryClient } from "../../../service/index.ts";

/** Beyond this many handlers, the connection rejects the clients that have left them behind. */
export const HANDLERS_MAX = 2_000;
/** A client with fewer handlers of closed streams isn't held responsible. */
export const ABANDONED_MAX = 16;

function keyOf(client: MemoryClient): string {
  return client === null ? "" : `${client.issuer}\n${client.subject}`;
}

export class Handlers {
  #count = 0;
  /** Handlers of closed streams, by client. */
  readonly #abandoned = new Map<string, number>();

  /** Whether no client may start another one. @param extra raises `HANDLERS_MAX` */
  isFull(extra: number): boolean {
    return this.#count >= 2 * (HANDLERS_MAX + extra);
  }

  /** Whether the handler that was started last may work for this client. */
  allows(client: MemoryClient, extra: number): boolean {
    if (this.#count <= HANDLERS_MAX + extra) return true;
    return (this.#abandoned.get(keyOf(client)) ?? 0) < ABANDONED_MAX;
  }

  start(): void {
    this.#count += 1;
  }

  /** A stream has closed before its handler has finished. */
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
