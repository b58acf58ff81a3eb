/** Runs a node's periodic work from one timer, because each wake-up costs more than most tasks. */
import { AsyncLocalStorage } from "node:async_hooks";

/** The timer's period, and the one that it has while a task needs it, as those of shards do. */
const TICK_MS = { usual: 100, short: 50 } as const;

/** The tasks that have the same period. */
interface Group {
  readonly tasks: Set<() => void>;
  waitedMs: number;
}

export class Ticker {
  readonly #groups = new Map<number, Group>();
  /** Tasks must not run in the context of the request that happened to start the timer. */
  readonly #tick = AsyncLocalStorage.bind(() => this.#runDue());
  #timer: NodeJS.Timeout | undefined;
  #tickMs = 0;
  #tickedAtMs = 0;

  /**
   * Implements `Runtime.every`. A period is rounded to the nearest tick. One that is too short for
   * that gets a timer of its own.
   */
  readonly every = (ms: number, task: () => void): (() => void) => {
    if (ms < TICK_MS.usual && ms !== TICK_MS.short) {
      const timer = setInterval(task, ms).unref();
      return () => clearInterval(timer);
    }
    const group = this.#groups.get(ms) ?? { tasks: new Set(), waitedMs: 0 };
    const own = (): void => task();
    this.#groups.set(ms, group);
    group.tasks.add(own);
    this.#adjustTimer();
    return () => {
      if (!group.tasks.delete(own) || group.tasks.size > 0) return;
      this.#groups.delete(ms);
      this.#adjustTimer();
    };
  };

  #adjustTimer(): void {
    const neededMs = this.#groups.has(TICK_MS.short) ? TICK_MS.short : TICK_MS.usual;
    const tickMs = this.#groups.size === 0 ? 0 : neededMs;
    if (tickMs === this.#tickMs) return;
    clearInterval(this.#timer);
    this.#tickMs = tickMs;
    this.#tickedAtMs = performance.now();
    this.#timer = tickMs === 0 ? undefined : setInterval(this.#tick, tickMs).unref();
  }

  /** Like `setInterval`, it runs a task only once after a pause, however many periods it missed. */
  #runDue(): void {
    const nowMs = performance.now();
    const elapsedMs = Math.max(this.#tickMs, nowMs - this.#tickedAtMs);
    this.#tickedAtMs = nowMs;
    for (const [ms, group] of this.#groups) {
      group.waitedMs += elapsedMs;
      if (group.waitedMs < ms - this.#tickMs / 2) continue;
      // Make up for an early run, or Raft's clock would be fast on a busy node.
      group.waitedMs = Math.min(0, group.waitedMs - ms);
      for (const task of group.tasks) task();
    }
  }
}
