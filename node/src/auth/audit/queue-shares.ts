/**
 * Divides the memory for waiting entries among clients. A client may use only as much as remains
 * free, so one that floods gets half, two get a third each, and there is room for a quiet one.
 */

import { fairShare } from "../../service/index.ts";
import type { ClientName } from "./entry-lines.ts";

export const QUEUE_BYTES_MAX: number = 16 * 2 ** 20;
/** An audit entry counts as at most this size in the queue, so that even a huge one fits. */
const ENTRY_BYTES_MAX = QUEUE_BYTES_MAX / 4;

export class QueueShares {
  readonly #used = new Map<ClientName, number>();
  #freeBytes = QUEUE_BYTES_MAX;

  fits(client: ClientName, bytes: number): boolean {
    const counted = Math.min(bytes, ENTRY_BYTES_MAX);
    return (this.#used.get(client) ?? 0) + counted <= fairShare(this.#freeBytes - counted, 1);
  }

  /** Reserves audit queue memory, even above the limit. Returns a function that releases it. */
  take(client: ClientName, bytes: number): () => void {
    const counted = Math.min(bytes, ENTRY_BYTES_MAX);
    this.#add(client, counted);
    return () => this.#add(client, -counted);
  }

  #add(client: ClientName, bytes: number): void {
    const used = (this.#used.get(client) ?? 0) + bytes;
    if (used === 0) this.#used.delete(client);
    else this.#used.set(client, used);
    this.#freeBytes -= bytes;
  }
}
