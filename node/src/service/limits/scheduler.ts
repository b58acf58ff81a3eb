/**
 * Shares the event loop between the work for clients and Raft. That work is synchronous: a read can
 * wait for the disk, and thousands of watches can have an event to send. Too much of it in one
 * iteration of the loop would delay heartbeats until the followers elect another leader.
 *
 * So all of it gets one time slice per iteration, and the rest waits for the next slice. Each kind
 * of work has its own queue with a guaranteed part of the slice, so no kind can starve another.
 * Within a queue, clients take turns.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import type { Runtime } from "../../replica/index.ts";

/** An object that identifies one client, or null for work that serves many clients or none. */
export type TaskOwner = object | null;

/** Tracks which client the running code works for, so its tasks are scheduled as that client's. */
const owners = new AsyncLocalStorage<TaskOwner>();

/** Runs `work`, and assigns all tasks that it queues, even asynchronously, to `owner`. */
export function onBehalfOf<T>(owner: TaskOwner, work: () => T): T {
  return owners.run(owner, work);
}

/** Returns the client on whose behalf the running code works, or null. */
export function currentOwner(): TaskOwner {
  return owners.getStore() ?? null;
}

/** The time per event loop turn for all client work, well below the 100 ms between heartbeats. */
export const TIME_SLICE_MS = 20;
/** The maximum time that one queue gets in a time slice. */
export const QUEUE_MS_MAX = 10;
/** The running time that each task queue gets, even if other queues used up the time slice. */
export const QUEUE_GUARANTEED_MS = 2;
/** Work on a long list yields after this long, so that it delays other tasks only briefly. */
const STEP_MS = 1;

/** Whether several clients compete for the node's time, which shortens each queue's turn. */
interface Contention {
  readonly isContended: boolean;
}

/** The current time slice, which all queues of a scheduler share. */
interface TimeSlice {
  spentMs: number;
  readonly clients: Contention;
  readonly monotonicMs: () => number;
  /** Starts a new slice in the next iteration of the event loop. */
  readonly requestNext: () => void;
}

/** The tasks of one kind of work. Owners are served round-robin, and their tasks in order. */
export class TaskQueue {
  /** The time that this queue has used in the current slice. Only the scheduler resets it. */
  spentMs = 0;
  /** The waiting tasks by owner. The first owner is served next. */
  readonly #waiting = new Map<TaskOwner, (() => void)[]>();
  readonly #slice: TimeSlice;

  constructor(slice: TimeSlice) {
    this.#slice = slice;
  }

  get isEmpty(): boolean {
    return this.#waiting.size === 0;
  }

  /** Whether this task queue may do more work before the scheduler yields to the event loop. */
  get hasTime(): boolean {
    if (this.spentMs < QUEUE_GUARANTEED_MS) return true;
    if (this.#slice.clients.isContended) return false;
    return this.spentMs < QUEUE_MS_MAX && this.#slice.spentMs < TIME_SLICE_MS;
  }

  /** Runs a synchronous task: at once if there's time left, otherwise in a later slice. */
  run<T>(task: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const begin = (): void => {
        try {
          resolve(this.measure(task));
        } catch (error) {
          reject(error);
        }
      };
      if (this.isEmpty && this.hasTime) begin();
      else this.defer(begin);
    });
  }

  /** Like `Array.prototype.map`, but lets other tasks run after each millisecond. */
  async map<T, R>(items: readonly T[], act: (item: T, index: number) => R): Promise<readonly R[]> {
    const { monotonicMs } = this.#slice;
    const results: R[] = [];
    for (let next = 0; next < items.length; next = results.length) {
      await this.run(() => {
        const endMs = monotonicMs() + STEP_MS;
        for (const item of items.slice(next)) {
          results.push(act(item, results.length));
          if (monotonicMs() >= endMs) break;
        }
      });
    }
    return results;
  }

  /** Runs a task in a later slice. It must not throw, and reports its own time with `charge`. */
  defer(task: () => void): void {
    const owner = currentOwner();
    const tasks = this.#waiting.get(owner) ?? [];
    tasks.push(task);
    this.#waiting.set(owner, tasks);
    this.#slice.requestNext();
  }

  /** Runs the next waiting task. Only the scheduler calls this. */
  runNext(): void {
    const [[owner, tasks] = [null, []]] = this.#waiting;
    const task = tasks.shift();
    this.#waiting.delete(owner);
    if (tasks.length > 0) this.#waiting.set(owner, tasks);
    if (task !== undefined) onBehalfOf(owner, task);
  }

  /** Counts work against the current slice. */
  charge(ms: number): void {
    this.spentMs += ms;
    this.#slice.spentMs += ms;
    // Request the next time slice only once this one is used up, to avoid needless callbacks.
    if (!this.hasTime) this.#slice.requestNext();
  }

  /** Runs a task now, and counts its time against the current slice. */
  measure<T>(task: () => T): T {
    const startedMs = this.#slice.monotonicMs();
    try {
      return task();
    } finally {
      this.charge(this.#slice.monotonicMs() - startedMs);
    }
  }
}

/** A node has one scheduler for all its APIs. */
export class Scheduler {
  /** The queue for reads of the store, and for encrypting and decrypting values. */
  readonly reads: TaskQueue;
  /** The queue for sending watch events and backups. */
  readonly sends: TaskQueue;
  /** The queue for encoding and decoding long bodies, which must not wait behind watches. */
  readonly bodies: TaskQueue;
  /** The queue for requests on gRPC streams, such as lease renewals. */
  readonly streamRequests: TaskQueue;
  /** The queue for incoming HTTP/2 frames. */
  readonly frames: TaskQueue;
  readonly #queues: readonly TaskQueue[];
  readonly #slice: TimeSlice;
  readonly #runtime: Runtime;
  #isNextRequested = false;

  constructor(runtime: Runtime, clients: Contention = { isContended: false }) {
    const monotonicMs = (): number => runtime.monotonicMs();
    this.#runtime = runtime;
    this.#slice = { spentMs: 0, clients, monotonicMs, requestNext: () => this.#requestNext() };
    this.reads = new TaskQueue(this.#slice);
    this.sends = new TaskQueue(this.#slice);
    this.bodies = new TaskQueue(this.#slice);
    this.streamRequests = new TaskQueue(this.#slice);
    this.frames = new TaskQueue(this.#slice);
    this.#queues = [this.reads, this.sends, this.bodies, this.streamRequests, this.frames];
  }

  #requestNext(): void {
    if (this.#isNextRequested) return;
    this.#isNextRequested = true;
    this.#runtime.defer(() => this.#beginSlice());
  }

  #beginSlice(): void {
    this.#isNextRequested = false;
    this.#slice.spentMs = 0;
    for (const queue of this.#queues) queue.spentMs = 0;
    for (let queue = this.#next(); queue !== null; queue = this.#next()) queue.runNext();
    if (this.#queues.some(({ isEmpty }) => !isEmpty)) this.#requestNext();
  }

  /** Returns the runnable queue that has used the least time. */
  #next(): TaskQueue | null {
    let next: TaskQueue | null = null;
    for (const queue of this.#queues) {
      if (queue.isEmpty || !queue.hasTime) continue;
      if (next === null || queue.spentMs < next.spentMs) next = queue;
    }
    return next;
  }
}
