/**
 * Bounds the time that a node spends on verifying tokens. Anyone can send one, and a long token or
 * a public-key signature takes up to milliseconds. Once such tokens have used their share of the
 * time, they wait here. Addresses are served round-robin, those without a recent failure first.
 */
import { LRUCache } from "lru-cache";
import type { Cancellation, Runtime } from "../../replica/index.ts";
import { addWait, Rate } from "../limits/rate.ts";

/** Token verification may use 200 ms of CPU per second, in bursts of at most 10 ms. */
const SHARE = { msPerSecond: 200, burstMs: 50 } as const;

export class VerificationQueue {
  readonly #runtime: Runtime;
  readonly #spent: Rate;
  /** The waiting verifications by address. The first address is served next. */
  readonly #waiting = new Map<string, Set<() => void>>();
  /** Client addresses whose most recent token was invalid or granted no permissions. */
  readonly #failed = new LRUCache<string, true>({ max: 4096 });
  #isServing = false;

  constructor(runtime: Runtime) {
    this.#runtime = runtime;
    this.#spent = new Rate(runtime, SHARE.burstMs, SHARE.msPerSecond);
  }

  /** Whether a token must queue for verification: others wait, or the CPU budget is used up. */
  get isBusy(): boolean {
    return this.#isServing || this.#spent.waitMs() > 0;
  }

  /**
   * Records a verification's duration.
   * @param isUseful whether the token grants anything
   */
  charge(address: string, ms: number, isUseful: boolean): void {
    this.#spent.add(ms);
    if (isUseful) this.#failed.delete(address);
    else this.#failed.set(address, true);
  }

  /** Queues a call until its token may be verified. It also resolves if the call ends first. */
  wait(address: string, call: Cancellation): Promise<void> {
    const queue = this.#waiting.get(address) ?? new Set();
    this.#waiting.set(address, queue);
    if (!this.#isServing) this.#runtime.defer(this.#serve);
    this.#isServing = true;
    return addWait(queue, call, (end) => end);
  }

  /** Starts one token verification per event loop turn, while their time budget lasts. */
  readonly #serve = (): void => {
    const waitMs = this.#spent.waitMs();
    if (waitMs > 0) {
      this.#runtime.after(waitMs, this.#serve);
      return;
    }
    const { 0: first = [], 1: last = [] } = Object.groupBy(this.#waiting, ([address]) =>
      Number(this.#failed.has(address)),
    );
    for (const [address, queue] of [...first, ...last]) {
      this.#waiting.delete(address);
      const [start] = queue;
      if (start === undefined) continue;
      start();
      this.#waiting.set(address, queue);
      this.#runtime.defer(this.#serve);
      return;
    }
    this.#isServing = false;
  };
}
