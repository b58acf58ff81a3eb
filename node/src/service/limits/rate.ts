/**
 * Limits a rate with the generic cell rate algorithm (ITU-T I.371). Of everything that was used, it
 * remembers only when that would have ended at the allowed rate.
 */

/** A shorter wait isn't worth a timer or a rejection. */
export const WAIT_MS_MIN = 1;
/** A waiter notices a changed rate after this long. */
const TIMER_MS_MAX = 1000;

/** The pending waits of a call. */
export interface Waits {
  /** Each ends a wait at once, without using its units. null until the first wait. */
  ends: Set<() => void> | null;
}

/** Adds a waiter to a queue. Its `end` removes it, and resolves the returned promise. */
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
  /** Units that may be used in a second. It can be changed at any time. */
  perSecond: number = Number.POSITIVE_INFINITY;
  readonly #burstMs: number;
  readonly #nowMs: () => number;
  #endMs = 0;
  /** In order. null while it's empty. */
  #waiters: Set<Waiter> | null = null;

  /**
   * @param burstMs what the rate allows in this time may be used at once
   * @param nowMs a monotonic clock
   */
  constructor(burstMs: number, nowMs: () => number) {
    this.#burstMs = burstMs;
    this.#nowMs = nowMs;
  }

  /** Whether forgetting it would let its client use more than it may. */
  get isInUse(): boolean {
    return this.#endMs > this.#nowMs();
  }

  /** How long until these units fit into the burst. Negative if they do now. */
  waitMs(units = 0): number {
    if (this.perSecond === Number.POSITIVE_INFINITY) return -1;
    const nowMs = this.#nowMs();
    return this.#endAfter(units, nowMs) - this.#burstMs - nowMs;
  }

  /** Counts units, even beyond the burst. */
  add(units: number): void {
    if (this.perSecond !== Number.POSITIVE_INFINITY)
      this.#endMs = this.#endAfter(units, this.#nowMs());
  }

  /**
   * Counts units as soon as the earlier ones are within the burst.
   * @returns a promise to wait for, unless that is now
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
