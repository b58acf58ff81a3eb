/**
 * Limits a rate with the generic cell rate algorithm (ITU-T I.371). Its only state is the time at
 * which all usage so far would have ended at the allowed rate.
 */

/** The minimum wait. A shorter one isn't worth a timer or a rejection. */
export const WAIT_MS_MIN = 1;
/** Maximum timer delay, so that a waiter notices a changed rate within this time. */
const TIMER_MS_MAX = 1000;

/** Tracks where a client call is waiting (rate limits, queues), so the waits can be canceled. */
export interface Waits {
  /** Functions that each cancel one of a call's rate-limit waits. null until the first wait. */
  ends: Set<() => void> | null;
}

/** Adds a waiter to a queue. Calling its `end` removes it and resolves the returned promise. */
export function addWait<Waiter>(
  queue: Set<Waiter>,
  waits: Waits,
  create: (end: () => void) => Waiter,
): Promise<void> {
  waits.ends ??= new Set();
  const { ends } = waits;
  return new Promise((resolve) => {
    const end = (): void => {
      queue.delete(waiter);
      ends.delete(end);
      resolve();
    };
    const waiter = create(end);
    queue.add(waiter);
    ends.add(end);
  });
}

interface Waiter {
  readonly units: number;
  readonly end: () => void;
}

export class Rate {
  /** The units allowed per second. The rate can be changed at any time. */
  perSecond: number = Number.POSITIVE_INFINITY;
  readonly #burstMs: number;
  readonly #nowMs: () => number;
  #endMs = 0;
  /** The waiting calls, oldest first, or null if there are none. */
  #waiters: Set<Waiter> | null = null;

  /**
   * Creates a rate limiter. @param nowMs a monotonic clock
   * @param burstMs the burst size, as the amount that the rate allows in this time
   */
  constructor(burstMs: number, nowMs: () => number) {
    this.#burstMs = burstMs;
    this.#nowMs = nowMs;
  }

  /** Whether recent usage still counts against the rate, so this limiter must be kept. */
  get isInUse(): boolean {
    return this.#endMs > this.#nowMs();
  }

  /** Returns the time until these units fit in the burst. Negative if they already fit. */
  waitMs(units = 0): number {
    if (this.perSecond === Number.POSITIVE_INFINITY) return -1;
    const nowMs = this.#nowMs();
    return this.#endAfter(units, nowMs) - this.#burstMs - nowMs;
  }

  /** Counts units against the rate, even if they exceed the burst size. */
  add(units: number): void {
    if (this.perSecond !== Number.POSITIVE_INFINITY)
      this.#endMs = this.#endAfter(units, this.#nowMs());
  }

  /**
   * Consumes units of the rate limit, after waiting until earlier usage fits in the allowed burst.
   * @returns a promise to await, or undefined if no wait is needed
   */
  take(units: number, waits: Waits): Promise<void> | undefined {
    if (this.#waiters === null && this.waitMs() < WAIT_MS_MIN) {
      this.add(units);
      return undefined;
    }
    if (this.#waiters === null) this.#schedule();
    this.#waiters ??= new Set();
    return addWait(this.#waiters, waits, (end) => ({ units, end }));
  }

  #endAfter(units: number, nowMs: number): number {
    return Math.max(this.#endMs, nowMs) + (units / this.perSecond) * 1000;
  }

  #schedule(): void {
    setTimeout(() => this.#serve(), Math.min(this.waitMs(), TIMER_MS_MAX));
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
