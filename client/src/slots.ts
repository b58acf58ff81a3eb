/**
 * Limits a client's requests in flight, and so its connections. A request waits here before its
 * timers start, and is certain to be unsent meanwhile. Few connections are enough for a near and
 * healthy store, so the limit grows only while calls wait and responses are slow.
 */

/** How often the limit can double. */
const GROWTH_MS = 250;
/** The mean response time from which more connections help. */
const SLOW_MS = 50;

export class Slots {
  readonly #initial: number;
  readonly #max: number;
  /** The waiting requests in their order. Those that continue a call are in the first set. */
  readonly #queues = [new Set<() => void>(), new Set<() => void>()] as const;
  #limit: number;
  #used = 0;
  #released = 0;
  #growth: ReturnType<typeof setTimeout> | undefined;

  constructor(initial: number, max: number) {
    this.#max = Math.max(1, max);
    this.#initial = Math.max(1, Math.min(initial, max));
    this.#limit = this.#initial;
  }

  /** Takes a slot, which the caller must release. Returns false if the signal is aborted first. */
  async take(signal: AbortSignal, isContinued: boolean): Promise<boolean> {
    if (this.#used < this.#limit) {
      this.#used += 1;
      return true;
    }
    if (signal.aborted) return false;
    const queue = this.#queues[isContinued ? 0 : 1];
    if (this.#growth === undefined) this.#measure();
    return await new Promise((resolve) => {
      const leave = (): void => resolve(!queue.delete(start));
      const start = (): void => {
        signal.removeEventListener("abort", leave);
        resolve(true);
      };
      signal.addEventListener("abort", leave, { once: true });
      queue.add(start);
    });
  }

  release(): void {
    this.#used -= 1;
    this.#released += 1;
    this.#admit();
    if (this.#used === 0) this.#limit = this.#initial;
  }

  #admit(): void {
    for (const queue of this.#queues) {
      for (const start of queue) {
        if (this.#used >= this.#limit) return;
        queue.delete(start);
        this.#used += 1;
        start();
      }
    }
    clearTimeout(this.#growth);
    this.#growth = undefined;
  }

  #measure(): void {
    this.#released = 0;
    this.#growth = setTimeout(() => {
      // Little's law gives the mean response time.
      const isSlow = this.#limit * GROWTH_MS >= SLOW_MS * this.#released;
      if (isSlow) this.#limit = Math.min(2 * this.#limit, this.#max);
      this.#measure();
      this.#admit();
    }, GROWTH_MS);
  }
}
