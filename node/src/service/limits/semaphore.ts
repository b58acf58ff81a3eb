/**
 * Limits how many tasks run at a time. Waiting clients are served round-robin, and each client's
 * tasks in order, so that a client with many tasks can't delay the others for long.
 */
import { ApiError } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import { clientKey } from "./clients.ts";

export class Semaphore {
  readonly #slots: number;
  #inUse = 0;
  /** By client. The first client is served next. */
  readonly #waiting = new Map<string, (() => void)[]>();

  constructor(slots: number) {
    this.#slots = slots;
  }

  /** The number of tasks that are running. */
  get inUse(): number {
    return this.#inUse;
  }

  /**
   * Runs a task as soon as a slot is free.
   * @param client null for work that belongs to no single client
   * @param deadlineMs milliseconds from now
   * @throws ApiError DEADLINE_EXCEEDED if the slot comes after the deadline; the task doesn't run
   */
  async run<T>(client: Identity | null, deadlineMs: number, task: () => Promise<T>): Promise<T> {
    const startedMs = performance.now();
    if (this.#inUse < this.#slots) this.#inUse += 1;
    else await this.#wait(client === null ? "" : clientKey(client));
    try {
      if (performance.now() - startedMs >= deadlineMs) {
        throw new ApiError("DEADLINE_EXCEEDED", "timed out while waiting for other large reads");
      }
      return await task();
    } finally {
      this.#release();
    }
  }

  #wait(key: string): Promise<void> {
    const queue = this.#waiting.get(key) ?? [];
    this.#waiting.set(key, queue);
    return new Promise((resolve) => queue.push(resolve));
  }

  /** Passes the slot to the next client, which then goes to the back of the queue. */
  #release(): void {
    for (const [key, queue] of this.#waiting) {
      this.#waiting.delete(key);
      queue.shift()?.();
      if (queue.length > 0) this.#waiting.set(key, queue);
      return;
    }
    this.#inUse -= 1;
  }
}
