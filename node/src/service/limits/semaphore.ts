/**
 * Limits how many tasks run at a time. Waiting clients are served round-robin, and each client's
 * tasks in order, so that a client with many tasks can't delay the others for long.
 */
import { ApiError } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import { clientKey } from "./clients.ts";
import { currentOwner, type TaskOwner } from "./scheduler.ts";

type Key = string | TaskOwner;

/** Who needs a slot, and for which shards (`ReplicaPort.shards`). */
export interface SlotUse {
  readonly client: Identity | null;
  readonly shards: number | undefined;
}

/**
 * A set of shards gets no further slot once it holds this many for each free one, so those that
 * wait for a slow shard leave some to the others (dynamic thresholds, Choudhury and Hahne 1998).
 */
const HELD_PER_FREE_SLOT = 2;

export class Semaphore {
  /** Called when a task has to wait for a slot. */
  onWait: (client: Identity | null) => void = () => undefined;
  readonly #slots: number;
  readonly #slotsPerClient: number;
  #inUse = 0;
  /** The slots in use, by client. */
  readonly #held = new Map<Key, number>();
  readonly #heldByShards = new Map<number, number>();
  /** The waiting tasks by client. The first client is served next. */
  readonly #waiting = new Map<Key, { readonly shards: number; readonly queue: (() => void)[] }>();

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
  run<T>(client: Identity | null, deadlineMs: number, task: () => Promise<T>): Promise<T> {
    return this.runOn({ client, shards: 0 }, deadlineMs, task);
  }

  /** Like `run`, for a task that may wait for shards. A client has its limit for each set. */
  async runOn<T>(use: SlotUse, deadlineMs: number, task: () => Promise<T>): Promise<T> {
    const startedMs = performance.now();
    const { client, shards = 0 } = use;
    const own = client === null ? currentOwner() : clientKey(client);
    const key = shards === 0 ? own : `${shards}/${client === null ? "" : own}`;
    if (this.#mayHoldMore(key, shards)) this.#count(key, shards, 1);
    else {
      this.onWait(client);
      await this.#wait(key, shards);
    }
    try {
      if (performance.now() - startedMs >= deadlineMs) {
        throw new ApiError("DEADLINE_EXCEEDED", "timed out while waiting for other large reads");
      }
      return await task();
    } finally {
      this.#count(key, shards, -1);
      this.#startWaiting();
    }
  }

  #wait(key: Key, shards: number): Promise<void> {
    const waiting = this.#waiting.get(key) ?? { shards, queue: [] };
    this.#waiting.set(key, waiting);
    return new Promise((resolve) => waiting.queue.push(resolve));
  }

  #mayHoldMore(key: Key, shards: number): boolean {
    const ofShards = shards === 0 ? 0 : (this.#heldByShards.get(shards) ?? 0);
    if (ofShards >= HELD_PER_FREE_SLOT * (this.#slots - this.#inUse)) return false;
    return (this.#held.get(key) ?? 0) < this.#slotsPerClient;
  }

  #count(key: Key, shards: number, change: 1 | -1): void {
    addTo(this.#held, key, change);
    if (shards !== 0) addTo(this.#heldByShards, shards, change);
    this.#inUse += change;
  }

  /** Passes free slots to the next clients, which then go to the back of the queue. */
  #startWaiting(): void {
    for (const [key, waiting] of this.#waiting) {
      if (this.#inUse === this.#slots) return;
      const { shards, queue } = waiting;
      if (!this.#mayHoldMore(key, shards)) continue;
      this.#waiting.delete(key);
      this.#count(key, shards, 1);
      queue.shift()?.();
      if (queue.length > 0) this.#waiting.set(key, waiting);
    }
  }
}

/** One semaphore for each set of shards, so that a slow shard delays only its own tasks. */
export class ShardSemaphores {
  /** Called when a task has to wait for a slot. */
  onWait: Semaphore["onWait"] = () => undefined;
  readonly #slots: number;
  readonly #byShards = new Map<number, Semaphore>();

  constructor(slots: number) {
    this.#slots = slots;
  }

  /** Runs a task of the current task owner as soon as its shards have a free slot. */
  run<T>(shards: number, task: () => Promise<T>): Promise<T> {
    return this.runOn({ client: null, shards }, Number.POSITIVE_INFINITY, task);
  }

  /** Like `Semaphore.run`, with the slots of a set of shards. */
  async runOn<T>(use: SlotUse, deadlineMs: number, task: () => Promise<T>): Promise<T> {
    const { client, shards = 0 } = use;
    const semaphore = this.#byShards.get(shards) ?? new Semaphore(this.#slots);
    semaphore.onWait = this.onWait;
    this.#byShards.set(shards, semaphore);
    try {
      return await semaphore.run(client, deadlineMs, task);
    } finally {
      const isIdle = this.#byShards.get(shards)?.inUse === 0;
      if (isIdle) this.#byShards.delete(shards);
    }
  }
}

function addTo<K>(counts: Map<K, number>, key: K, change: number): void {
  const count = (counts.get(key) ?? 0) + change;
  if (count === 0) counts.delete(key);
  else counts.set(key, count);
}
