/** The clock of this directory. It is injected, so that tests control time. */

/** Wall-clock time, monotonic time and timers, all in ms. */
export interface KubeClock {
  /** Returns ms since the epoch, which may jump. For timestamps that people or Kubernetes read. */
  readonly now: () => number;
  /** Returns ms since an arbitrary point, and never decreases. For timeouts and expiry. */
  readonly monotonic: () => number;
  /** Calls `run` once after `ms`. The returned function cancels the timer. */
  readonly after: (ms: number, run: () => void) => () => void;
}

export const systemClock: KubeClock = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  after: (ms, run) => {
    const timer = setTimeout(run, ms);
    return () => clearTimeout(timer);
  },
};

/** Resolves after `ms`, or as soon as `signal` aborts. Callers must check the signal afterwards. */
export function pause(clock: KubeClock, ms: number, signal: AbortSignal): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const finish = (): void => {
      cancel();
      signal.removeEventListener("abort", finish);
      resolve();
    };
    const cancel = clock.after(ms, finish);
    signal.addEventListener("abort", finish, { once: true });
  });
}

/** An AbortSignal that fires when its parent does or when its time is up, whichever is first. */
export class Deadline {
  readonly signal: AbortSignal;
  readonly #controller = new AbortController();
  readonly #clock: KubeClock;
  readonly #parent: AbortSignal | undefined;
  readonly #abort = (): void => this.#controller.abort();
  #cancel: () => void = () => undefined;
  #isExpired = false;

  constructor(clock: KubeClock, ms: number, parent?: AbortSignal) {
    this.#clock = clock;
    this.#parent = parent;
    this.signal = this.#controller.signal;
    if (parent?.aborted === true) this.#abort();
    parent?.addEventListener("abort", this.#abort, { once: true });
    this.extend(ms);
  }

  /** Whether the deadline expired, as opposed to being aborted by its parent signal. */
  get isExpired(): boolean {
    return this.#isExpired;
  }

  /** Restarts the timer, for example after data has arrived. */
  extend(ms: number): void {
    this.#cancel();
    this.#cancel = this.#clock.after(ms, () => {
      this.#isExpired = true;
      this.#abort();
    });
  }

  /** Stops the timer. The parent signal can still abort the deadline. */
  stopTimer(): void {
    this.#cancel();
  }

  /** Removes the timer and the listener on the parent signal. Call it in a `finally`. */
  release(): void {
    this.#cancel();
    this.#parent?.removeEventListener("abort", this.#abort);
  }
}

/** Formats ms since the epoch as metav1.MicroTime, which Leases and Events require. */
export function microTime(ms: number): string {
  return new Date(ms).toISOString().replace("Z", "000Z");
}
