/**
 * Keys to work on, with the semantics of client-go's workqueue: a key is queued at most once, never
 * handed to two workers, and queued again if it was added while a worker processed it. Failed
 * keys are retried with exponential backoff, and a token bucket limits the rate of all retries.
 */
import type { KubeClock } from "../kube/index.ts";

// The rate limit of retries, like `rate.Limiter` in client-go.
interface TokenBucketSettings {
  readonly perSecond: number;
  readonly burst: number;
}

class TokenBucket {
  readonly #settings: TokenBucketSettings;
  readonly #monotonic: () => number;
  /** The available tokens. Negative when future tokens are already reserved. */
  #tokens: number;
  #filledAt: number;

  constructor(settings: TokenBucketSettings, monotonic: () => number) {
    this.#settings = settings;
    this.#monotonic = monotonic;
    this.#tokens = settings.burst;
    this.#filledAt = monotonic();
  }

  /**
   * Reserves a token, possibly a future one.
   * @returns the ms until it's available
   */
  reserve(): number {
    const { perSecond, burst } = this.#settings;
    const now = this.#monotonic();
    const gained = ((now - this.#filledAt) / 1_000) * perSecond;
    this.#tokens = Math.min(burst, this.#tokens + gained) - 1;
    this.#filledAt = now;
    return this.#tokens >= 0 ? 0 : (-this.#tokens / perSecond) * 1_000;
  }
}

export interface WorkQueueSettings {
  readonly backoffBaseMs: number;
  readonly backoffMaxMs: number;
  readonly retries: TokenBucketSettings;
}

/** The default retry settings, the same as in client-go and controller-runtime. */
export const defaultWorkQueueSettings: WorkQueueSettings = {
  backoffBaseMs: 5,
  backoffMaxMs: 1_000_000,
  retries: { perSecond: 10, burst: 100 },
};

export interface WorkQueueOptions {
  readonly clock: KubeClock;
  /** Returns a random number from 0 to 1, for jitter. */
  readonly random: () => number;
  readonly settings?: WorkQueueSettings;
}

interface Waiting {
  readonly at: number;
  readonly cancel: () => void;
}

export class WorkQueue {
  readonly #clock: KubeClock;
  readonly #random: () => number;
  readonly #settings: WorkQueueSettings;
  readonly #bucket: TokenBucket;
  /** The dirty set: keys that are queued, or will be when their worker is done. */
  readonly #dirty = new Set<string>();
  /** Keys that are being processed, with their start times. */
  readonly #processing = new Map<string, number>();
  readonly #queue: string[] = [];
  readonly #waiting = new Map<string, Waiting>();
  readonly #failures = new Map<string, number>();
  readonly #takers: ((key: string | null) => void)[] = [];
  #isShutDown = false;

  constructor({ clock, random, settings }: WorkQueueOptions) {
    this.#clock = clock;
    this.#random = random;
    this.#settings = settings ?? defaultWorkQueueSettings;
    this.#bucket = new TokenBucket(this.#settings.retries, clock.monotonic);
  }

  /** The number of keys that are waiting for a worker. */
  get depth(): number {
    return this.#queue.length;
  }

  /** The number of keys that workers are processing. */
  get inProgress(): number {
    return this.#processing.size;
  }

  /** The ms since the longest-running key was taken, or 0 if no key is being processed. */
  get longestMs(): number {
    const now = this.#clock.monotonic();
    return Math.max(0, ...[...this.#processing.values()].map((since) => now - since));
  }

  add(key: string): void {
    if (this.#isShutDown || this.#dirty.has(key)) return;
    this.#dirty.add(key);
    if (this.#processing.has(key)) return;
    this.#queue.push(key);
    this.#handOut();
  }

  /** Adds the key after a delay. The earliest delay wins, and taking the key cancels it. */
  addAfter(key: string, ms: number): void {
    if (this.#isShutDown) return;
    if (ms <= 0) {
      this.add(key);
      return;
    }
    const at = this.#clock.monotonic() + ms;
    const known = this.#waiting.get(key);
    if (known !== undefined && known.at <= at) return;
    known?.cancel();
    const cancel = this.#clock.after(ms, () => {
      this.#waiting.delete(key);
      this.add(key);
    });
    this.#waiting.set(key, { at, cancel });
  }

  /**
   * Requeues a failed key with backoff.
   * @returns the delay in ms
   */
  addRateLimited(key: string): number {
    const failures = this.#failures.get(key) ?? 0;
    this.#failures.set(key, failures + 1);
    const { backoffBaseMs, backoffMaxMs } = this.#settings;
    const plain = Math.min(backoffMaxMs, backoffBaseMs * 2 ** Math.min(failures, 40));
    const own = plain * (0.5 + 0.5 * this.#random());
    const ms = Math.max(own, this.#bucket.reserve());
    this.addAfter(key, ms);
    return ms;
  }

  /** Resets a key's backoff after its work has succeeded. */
  forget(key: string): void {
    this.#failures.delete(key);
  }

  /** Waits for the next key and returns it. Returns null once the queue is shut down. */
  take(): Promise<string | null> {
    if (this.#isShutDown) return Promise.resolve(null);
    return new Promise((resolve) => {
      this.#takers.push(resolve);
      this.#handOut();
    });
  }

  /** Marks a key as processed. Must follow every `take`, whether or not the work succeeded. */
  done(key: string): void {
    this.#processing.delete(key);
    if (!this.#dirty.has(key) || this.#isShutDown) return;
    this.#queue.push(key);
    this.#handOut();
  }

  /** Stops handing out keys. Workers exit at their next `take`. */
  shutDown(): void {
    this.#isShutDown = true;
    for (const { cancel } of this.#waiting.values()) cancel();
    this.#waiting.clear();
    this.#queue.length = 0;
    this.#dirty.clear();
    for (const resolve of this.#takers.splice(0)) resolve(null);
  }

  #handOut(): void {
    while (this.#takers.length > 0) {
      const key = this.#queue.shift();
      if (key === undefined) return;
      this.#dirty.delete(key);
      this.#processing.set(key, this.#clock.monotonic());
      this.#waiting.get(key)?.cancel();
      this.#waiting.delete(key);
      this.#takers.shift()?.(key);
    }
  }
}
