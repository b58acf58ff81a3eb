/**
 * Limits a rate with the generic cell rate algorithm (ITU-T I.371). Its only state is the time at
 * which all usage so far would have ended at the allowed rate.
 */
import type { Cancellation, Runtime } from "../../replica/index.ts";

/** The minimum wait. A shorter one isn't worth a timer or a rejection. */
export const WAIT_MS_MIN = 1;
/** Maximum timer delay, so that a waiter notices a changed rate within this time. */
const TIMER_MS_MAX = 1000;

/** Adds an entry to a queue. Its `end`, or a cancellation, removes it and resolves the promise. */
export function addWait<Entry>(
  queue: Set<Entry>,
  call: Cancellation,
  create: (end: () => void) => Entry,
): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      queue.delete(entry);
      unsubscribe();
      resolve();
    };
    const entry = create(end);
    const unsubscribe = call.subscribe(end);
    queue.add(entry);
  });
}

interface PacedCall {
  readonly units: number;
  readonly end: () => void;
}

export class Rate {
  /** The units allowed per second. The rate can be changed at any time. */
  perSecond: number;
  readonly #burstMs: number;
  readonly #runtime: Runtime;
  #endMs = 0;
  /** The waiting calls, oldest first, or null if there are none. */
  #waiters: Set<PacedCall> | null = null;

  /** @param burstMs the burst size, as the amount that the rate allows in this time */
  constructor(runtime: Runtime, burstMs: number, perSecond: number = Number.POSITIVE_INFINITY) {
    this.perSecond = perSecond;
    this.#burstMs = burstMs;
    this.#runtime = runtime;
  }

  /** Whether recent usage still counts against the rate, so this limiter must be kept. */
  get isInUse(): boolean {
    return this.#endMs > this.#runtime.monotonicMs();
  }

  /** Returns the time until these units fit in the burst. Negative if they already fit. */
  waitMs(units = 0): number {
    if (this.perSecond === Number.POSITIVE_INFINITY) return -1;
    const nowMs = this.#runtime.monotonicMs();
    return this.#endAfter(units, nowMs) - this.#burstMs - nowMs;
  }

  /** Counts units against the rate, even if they exceed the burst size. */
  add(units: number): void {
    if (this.perSecond !== Number.POSITIVE_INFINITY)
      this.#endMs = this.#endAfter(units, this.#runtime.monotonicMs());
  }

  /**
   * Consumes units of the rate limit, after waiting until earlier usage fits in the allowed burst.
   * @returns a promise to await, or undefined if no wait is needed
   */
  take(units: number, call: Cancellation): Promise<void> | undefined {
    if (this.#waiters === null && this.waitMs() < WAIT_MS_MIN) {
      this.add(units);
      return undefined;
    }
    if (this.#waiters === null) this.#schedule();
    this.#waiters ??= new Set();
    return addWait(this.#waiters, call, (end) => ({ units, end }));
  }

  #endAfter(units: number, nowMs: number): number {
    return Math.max(this.#endMs, nowMs) + (units / this.perSecond) * 1000;
  }

  #schedule(): void {
    this.#runtime.after(Math.min(this.waitMs(), TIMER_MS_MAX), () => this.#serve());
  }

  #serve(): void {
    for (const { units, end } of this.#waiters ?? []) {
      if (this.waitMs() >= WAIT_MS_MIN) {
        this.#schedule();
        return;
      }
      this.add(units);
      end();
    }
    this.#waiters = null;
  }
}
