/**
 * Delays the responses to a flood of logins. A client that waits for its responses can then take
 * only a small share of the processor, and no login is rejected for that.
 */

/** Login responses per second, once the burst is used up. */
export const PACED_PER_SECOND = 100;
/** Number of login responses that aren't delayed, so that many clients can start at once. */
export const PACED_BURST = 1000;
export const PACED_DELAY_MS_MAX = 2000;

const INTERVAL_MS = 1000 / PACED_PER_SECOND;

export class Pace {
  /** The time for which the latest rate-limited login response was scheduled, in monotonic ms. */
  #dueMs = Number.NEGATIVE_INFINITY;

  /** Rate-limits responses: counts one more, and returns how long to delay it, in ms. */
  nextDelayMs(nowMs: number): number {
    const dueMs = Math.max(this.#dueMs, nowMs - PACED_BURST * INTERVAL_MS) + INTERVAL_MS;
    this.#dueMs = Math.min(dueMs, nowMs + PACED_DELAY_MS_MAX);
    return Math.max(0, this.#dueMs - nowMs);
  }
}
