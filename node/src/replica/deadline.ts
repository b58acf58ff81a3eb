/**
 * When the work for a request must end: at an absolute time, or earlier if its client leaves. It's
 * the deadline and the `Done` channel of Go's `context.Context`. One object is passed through all
 * steps of a request, so no step can start the timeout again by accident. It also carries the
 * request's `StageTimer`, because every step that can wait has the deadline.
 */

import type { Runtime } from "./ports.ts";
import type { Stage, StageTimer } from "./stages.ts";

/** Tells the work for a request that nobody waits for it anymore. It's a cheaper `AbortSignal`. */
export class Cancellation {
  #isCanceled = false;
  #listeners: Set<() => void> | null = null;

  get isCanceled(): boolean {
    return this.#isCanceled;
  }

  /** Calls the listeners. Only the first call has an effect. */
  cancel(): void {
    const listeners = this.#listeners;
    this.#isCanceled = true;
    this.#listeners = null;
    if (listeners !== null) for (const listener of listeners) listener();
  }

  /** Calls `listener` at a later cancellation, unless the returned function is called before. */
  subscribe(listener: () => void): () => void {
    this.#listeners ??= new Set();
    const listeners = this.#listeners.add(listener);
    return () => listeners.delete(listener);
  }
}

type Canceling = Pick<Cancellation, "isCanceled" | "subscribe">;
type Clock = Pick<Runtime, "monotonicMs" | "after">;

/** Is canceled when all of its members are. */
class JointCancellation implements Canceling {
  readonly #members: readonly (Canceling | undefined)[];

  constructor(members: readonly (Canceling | undefined)[]) {
    this.#members = members;
  }

  get isCanceled(): boolean {
    return this.#members.every((one) => one?.isCanceled);
  }

  subscribe(listener: () => void): () => void {
    const check = () => this.isCanceled && listener();
    const stops = this.#members.map((one) => one?.subscribe(check));
    return () => {
      for (const stop of stops) stop?.();
    };
  }
}

/** Passes the stages of shared work on to all requests that wait for it. */
class JointTimer implements StageTimer {
  readonly #members: readonly (StageTimer | undefined)[];

  constructor(members: readonly (StageTimer | undefined)[]) {
    this.#members = members;
  }

  enter(stage: Stage, atMs: number): void {
    for (const one of this.#members) one?.enter(stage, atMs);
  }

  visit(shard: number): void {
    for (const one of this.#members) one?.visit(shard);
  }
}

interface DeadlineOptions {
  /** When the timeout began, on the monotonic clock. Default: now. */
  readonly startedAtMs?: number | undefined;
  readonly cancellation?: Canceling | undefined;
  readonly timer?: StageTimer | undefined;
}

export class Deadline {
  /** The time of the deadline, on this node's monotonic clock. */
  readonly endsAtMs: number;
  /** The time from the start of the work to the deadline. */
  readonly timeoutMs: number;
  /** Undefined for work that no client has requested. */
  readonly timer: StageTimer | undefined;
  readonly #clock: Clock;
  readonly #cancellation: Canceling | undefined;

  constructor(clock: Clock, timeoutMs: number, options?: DeadlineOptions) {
    this.endsAtMs = (options?.startedAtMs ?? clock.monotonicMs()) + timeoutMs;
    this.#clock = clock;
    this.timeoutMs = timeoutMs;
    this.#cancellation = options?.cancellation;
    this.timer = options?.timer;
  }

  /** Records that the request enters a stage now. */
  enter(stage: Stage): void {
    this.timer?.enter(stage, this.#clock.monotonicMs());
  }

  /** The time that is left, in whole milliseconds. It's 0 once the deadline has passed. */
  get leftMs(): number {
    return this.isCanceled ? 0 : Math.max(0, Math.ceil(this.endsAtMs - this.#clock.monotonicMs()));
  }

  /** Whether the time is up, or the client has left. */
  get hasPassed(): boolean {
    return this.hasPassedAt(this.#clock.monotonicMs());
  }

  /** Whether the client has left. */
  get isCanceled(): boolean {
    return this.#cancellation?.isCanceled === true;
  }

  /** Like `hasPassed`, for a caller that has read the clock. */
  hasPassedAt(nowMs: number): boolean {
    return nowMs >= this.endsAtMs || this.isCanceled;
  }

  /** Returns the deadline of a step that may take `timeoutMs`. It's never later than this one. */
  within(timeoutMs: number): Deadline {
    const step = this.restarted(timeoutMs);
    return step.endsAtMs < this.endsAtMs ? step : this;
  }

  /**
   * Starts the timeout again, for a client that is still there, as for each page of a long read.
   * Never use it for the client's write, which could then overwrite a newer one.
   */
  restarted(timeoutMs: number = this.timeoutMs): Deadline {
    const options = { cancellation: this.#cancellation, timer: this.timer };
    return new Deadline(this.#clock, timeoutMs, options);
  }

  /**
   * Returns a deadline for work that goes on after the client has left, such as cleanup.
   * @param timeoutMs default: until the time of this deadline
   */
  detached(timeoutMs: number = this.endsAtMs - this.#clock.monotonicMs()): Deadline {
    return new Deadline(this.#clock, timeoutMs);
  }

  /** Returns the deadline of work that also serves other requests. It passes with the last one. */
  sharedWith(others: readonly Deadline[]): Deadline {
    if (others.length === 0) return this;
    let startedAtMs = this.endsAtMs;
    const members = [this.#cancellation];
    const timers = [this.timer];
    for (const one of others) {
      startedAtMs = Math.max(startedAtMs, one.endsAtMs);
      members.push(one.#cancellation);
      timers.push(one.timer);
    }
    return new Deadline(this.#clock, 0, {
      startedAtMs,
      cancellation: new JointCancellation(members),
      timer: new JointTimer(timers),
    });
  }

  /** Calls `task` when the deadline passes, unless the returned function is called before. */
  onPassed(task: () => void): () => void {
    const stop = (): void => {
      stopTimer();
      unsubscribe?.();
    };
    const run = (): void => {
      stop();
      task();
    };
    const stopTimer = this.#clock.after(this.leftMs, run);
    const unsubscribe = this.#cancellation?.subscribe(run);
    return stop;
  }

  /** Waits for `ms`, or until the deadline passes. */
  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.within(ms).onPassed(resolve));
  }

  /** Waits for work that has a deadline of its own. Resolves with null if this one passes first. */
  race<T>(work: Promise<T>): Promise<T | null> {
    return new Promise((resolve, reject) => {
      void work.then(resolve, reject).finally(this.onPassed(() => resolve(null)));
    });
  }
}

/** Waits for the next turn of the event loop. */
export function nextTurn(runtime: Pick<Runtime, "defer">): Promise<void> {
  return new Promise((resolve) => runtime.defer(resolve));
}
