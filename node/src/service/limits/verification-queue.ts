/**
 * Bounds the time that a node spends on tokens that are invalid or grant nothing. Anyone can send
 * them, and a long token or a public-key signature takes up to milliseconds. Once they have used
 * their share of the time, all such verifications wait here, and addresses are served round-robin.
 */
import { addWait, Rate, type Waits } from "./rate.ts";

/** They may take this much of each second, and 10 ms at once. */
const SHARE = { msPerSecond: 200, burstMs: 50 } as const;

export class VerificationQueue {
  readonly #spent = new Rate(SHARE.burstMs, () => performance.now());
  /** By address. The first one is served next. */
  readonly #waiting = new Map<string, Set<() => void>>();
  #isServing = false;

  constructor() {
    this.#spent.perSecond = SHARE.msPerSecond;
  }

  /** Whether a verification has to `wait`. */
  get isBusy(): boolean {
    return this.#isServing || this.#spent.waitMs() > 0;
  }

  /** Counts the time spent on a token that is invalid or grants nothing. */
  charge(ms: number): void {
    this.#spent.add(ms);
  }

  /** Resolves when it's the call's turn, or when the call has ended. */
  wait(address: string, call: Waits): Promise<void> {
    const queue = this.#waiting.get(address) ?? new Set();
    this.#waiting.set(address, queue);
    if (!this.#isServing) setImmediate(this.#serve);
    this.#isServing = true;
    return addWait(queue, call, (end) => end);
  }

  /** Starts one verification in each turn of the event loop, as far as the share allows. */
  readonly #serve = (): void => {
    const waitMs = this.#spent.waitMs();
    if (waitMs > 0) {
      setTimeout(this.#serve, waitMs);
      return;
    }
    for (const [address, queue] of this.#waiting) {
      this.#waiting.delete(address);
      const [start] = queue;
      if (start === undefined) continue;
      start();
      this.#waiting.set(address, queue);
      setImmediate(this.#serve);
      return;
    }
    this.#isServing = false;
  };
}
