/**
 * Limits how much of a shared queue each client occupies, like a TCP window. What doesn't fit in a
 * client's window waits here, so the queue itself always has space for other clients.
 */
import { ApiError, toApiError } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import { clientKey } from "./clients.ts";

/** How long a write of unknown outcome keeps counting against its client's share of the queue. */
export const UNKNOWN_MS = 1000;
/** A client may queue up to four times the free queue space, so at most 4/5 of the queue. */
const WAITING_PER_FREE_UNIT = 4;

/** The limits on each client's running and waiting tasks. All sizes use the same unit. */
export interface WindowLimits {
  /** The name of this kind of task, for error messages. */
  readonly name: string;
  /** Maximum total size of one client's running tasks. A larger task runs alone. */
  readonly windowSize: number;
  /** Overhead added to the size of each running task, to limit the number of tasks. */
  readonly overheadSize: number;
  /** Maximum total size of the waiting tasks of all clients. */
  readonly waitingSizeMax: number;
}

/** Describes a task that needs room in a shared queue: its client, size and deadline. */
export interface WindowUse {
  readonly identity: Identity | null;
  /** As `ReplicaPort.shards`. A client has one window for each set, as each shard has a queue. */
  readonly shards?: number | undefined;
  readonly size: number;
  readonly deadlineMs: number;
}

interface Waiter {
  readonly size: number;
  start(): void;
}

interface Window {
  readonly key: string;
  runningSize: number;
  waitingSize: number;
  /** The client's waiting tasks, oldest first. */
  readonly waiters: Set<Waiter>;
}

export class ClientWindows {
  readonly #limits: WindowLimits;
  /** The running and waiting tasks of each client that has any. */
  readonly #windows = new Map<string, Window>();
  #waitingSize = 0;
  #last: { readonly identity: Identity | null; readonly key: string } = { identity: null, key: "" };

  constructor(limits: WindowLimits) {
    this.#limits = limits;
  }

  /**
   * Runs a task as soon as it fits in its client's window. A client's tasks start in order.
   * @param task receives the time until the deadline, in ms
   * @throws ApiError OVERLOADED, DEADLINE_EXCEEDED; the task doesn't run then
   */
  async run<T>(use: WindowUse, task: (deadlineMs: number) => Promise<T>): Promise<T> {
    const window = this.#windowOf(use);
    const size = use.size + this.#limits.overheadSize;
    let { deadlineMs } = use;
    if (window.waiters.size === 0 && this.#fits(window, size)) window.runningSize += size;
    else deadlineMs = await this.#wait(window, use);
    try {
      const result = await task(deadlineMs);
      this.#release(window, size);
      return result;
    } catch (error) {
      if (toApiError(error, true).extras.outcome !== "unknown") this.#release(window, size);
      else setTimeout(() => this.#release(window, size), UNKNOWN_MS).unref();
      throw error;
    }
  }

  #fits({ runningSize }: Window, size: number): boolean {
    return runningSize === 0 || runningSize + size <= this.#limits.windowSize;
  }

  /** Waits until a task fits its client's concurrency limit. Returns the ms to its deadline. */
  #wait(window: Window, { size, deadlineMs }: WindowUse): Promise<number> {
    const { name, overheadSize, waitingSizeMax } = this.#limits;
    if (window.waitingSize >= WAITING_PER_FREE_UNIT * (waitingSizeMax - this.#waitingSize)) {
      throw new ApiError("OVERLOADED", `this client has too many ${name} waiting`);
    }
    const endsAtMs = performance.now() + deadlineMs;
    const { promise, resolve, reject } = Promise.withResolvers<number>();
    const leave = (): void => {
      window.waiters.delete(waiter);
      window.waitingSize -= size;
      this.#waitingSize -= size;
    };
    const timer = setTimeout(() => {
      leave();
      reject(new ApiError("DEADLINE_EXCEEDED", `timed out behind this client's other ${name}`));
      this.#release(window, 0);
    }, deadlineMs);
    const start = (): void => {
      clearTimeout(timer);
      leave();
      resolve(Math.max(1, endsAtMs - performance.now()));
    };
    const waiter = { size: size + overheadSize, start };
    window.waiters.add(waiter);
    window.waitingSize += size;
    this.#waitingSize += size;
    return promise;
  }

  #release(window: Window, size: number): void {
    window.runningSize -= size;
    for (const waiter of window.waiters) {
      if (!this.#fits(window, waiter.size)) break;
      window.runningSize += waiter.size;
      waiter.start();
    }
    if (window.runningSize === 0) this.#windows.delete(window.key);
  }

  #windowOf({ identity, shards }: WindowUse): Window {
    // Cache the client's key: building and hashing it costs more than the rest of `run`.
    if (this.#last.identity !== identity) {
      this.#last = { identity, key: identity === null ? "" : clientKey(identity) };
    }
    const key = shards ? `${shards}/${this.#last.key}` : this.#last.key;
    const known = this.#windows.get(key);
    if (known !== undefined) return known;
    const window = { key, runningSize: 0, waitingSize: 0, waiters: new Set<Waiter>() };
    this.#windows.set(key, window);
    return window;
  }
}
