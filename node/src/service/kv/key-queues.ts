/**
 * Runs tasks one at a time per key, in the order of their arrival. Transactions that compare the
 * same value would otherwise all read it together, and all but one would conflict.
 */
import { ApiError } from "../api-error.ts";

/**
 * Runs tasks one at a time per key, in the order of their arrival. Transactions that compare the
 * same value would otherwise all read it together, and all but one would conflict.
 */
export class KeyQueues {
  /** For each key, when its last task and all before it will have ended. */
  readonly #tails = new Map<string, Promise<unknown>>();

  /**
   * A task joins the queues of all its keys at once, so no two tasks can wait for each other.
   * @throws ApiError DEADLINE_EXCEEDED if the task can't start within `waitMs`
   */
  async run<T>(keys: readonly string[], waitMs: number, task: () => Promise<T>): Promise<T> {
    const earlier = keys.flatMap((key) => this.#tails.get(key) ?? []);
    const ended = Promise.withResolvers<void>();
    const tail: Promise<unknown> = Promise.all([...earlier, ended.promise]).then(() => {
      for (const key of keys) if (this.#tails.get(key) === tail) this.#tails.delete(key);
    });
    for (const key of keys) this.#tails.set(key, tail);
    try {
      if (earlier.length > 0) await within(waitMs, Promise.all(earlier));
      return await task();
    } finally {
      ended.resolve();
    }
  }
}

async function within(waitMs: number, ready: Promise<unknown>): Promise<void> {
  const late = Promise.withResolvers<never>();
  const why = "too many transactions compare the same value; nothing was changed";
  const timer = setTimeout(() => late.reject(new ApiError("DEADLINE_EXCEEDED", why)), waitMs);
  try {
    await Promise.race([ready, late.promise]);
  } finally {
    clearTimeout(timer);
  }
}
