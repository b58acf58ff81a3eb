/**
 * Limits how many tasks run at a time. Waiting clients are served round-robin, and each client's
 * tasks in order, so that a client with many tasks can't delay the others for long.
 */
import { ApiError } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import { clientKey } from "./clients.ts";
import { currentOwner, type TaskOwner } from "./scheduler.ts";

type Key = string | TaskOwner;

export class Semaphore {
  /** Called when a task has to wait for a slot. */
  onWait: (client: Identity | null) => void = () => undefined;
  readonly #slots: number;
  readonly #slotsPerClient: number;
  #inUse = 0;
  /** The slots in use, by client. */
  readonly #held = new Map<Key, number>();
  /** The waiting tasks by client. The first client is served next. */
  readonly #waiting = new Map<Key, (() => void)[]>();

  constructor(slots: number, slotsPerClient: number = slots) {
    this.#slots = slots;
    this.#slotsPerClient = slotsPerClient;
  }

  /** The number of tasks that are running. */
  get inUse(): number {
    return this.#inUse;
  }

  /**
   * Runs a task as soon as a slot is free.
   * @param client null means the current task owner (`onBehalfOf`), if there is one
   * @param deadlineMs milliseconds from now
   * @throws ApiError DEADLINE_EXCEEDED if no slot is free in time; the task doesn't run
   */
  async run<T>(client: Identity | null, deadlineMs: number, task: () => Promise<T>): Promise<T> {
    const startedMs = performance.now();
    const key = client === null ? currentOwner() : clientKey(client);
    if (this.#inUse < this.#slots && this.#mayHoldMore(key)) this.#count(key, 1);
    else {
      this.onWait(client);
      await this.#wait(key);
    }
    try {
      if (performance.now() - startedMs >= deadlineMs) {
        throw new ApiError("DEADLINE_EXCEEDED", "timed out while waiting for other large reads");
      }
      return await task();
    } finally {
      this.#release(key);
    }
  }

  #wait(key: Key): Promise<void> {
    const queue = this.#waiting.get(key) ?? [];
    this.#waiting.set(key, queue);
    return new Promise((resolve) => queue.push(resolve));
  }

  #mayHoldMore(key: Key): boolean {
    return (this.#held.get(key) ?? 0) < this.#slotsPerClient;
  }

  #count(key: Key, change: 1 | -1): void {
    const held = (this.#held.get(key) ?? 0) + change;
    if (held === 0) this.#held.delete(key);
    else this.#held.set(key, held);
    this.#inUse += change;
  }

  /** Passes the slot to the next client, which then goes to the back of the queue. */
  #release(releasing: Key): void {
    this.#count(releasing, -1);
    for (const [key, queue] of this.#waiting) {
      if (!this.#mayHoldMore(key)) continue;
      this.#waiting.delete(key);
      this.#count(key, 1);
      queue.shift()?.();
      if (queue.length > 0) this.#waiting.set(key, queue);
      return;
    }
  }
}
