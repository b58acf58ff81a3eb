/** Polls a condition until it's true or a deadline passes, so tests never use a fixed sleep. */
import assert from "node:assert/strict";

/** The default time to wait, which is long enough even on a busy machine. */
export const WAIT_MS = 60_000;
const EVERY_MS = 50;

export interface WaitOptions {
  readonly withinMs?: number;
  readonly everyMs?: number;
}

/** Sleeps for the given time, such as between two polls. */
export function pause(ms: number): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, ms));
}

/**
 * Polls until the check returns neither null nor false. An exception counts as "not yet", and is
 * reported if the deadline passes.
 */
export async function eventually<T>(
  what: string,
  check: () => Promise<T | null | false> | T | null | false,
  { withinMs = WAIT_MS, everyMs = EVERY_MS }: WaitOptions = {},
): Promise<T> {
  const deadlineMs = performance.now() + withinMs;
  for (;;) {
    let lastError: unknown = null;
    try {
      const value = await check();
      if (value !== null && value !== false) return value;
    } catch (error) {
      lastError = error;
    }
    if (performance.now() > deadlineMs) {
      const why = lastError instanceof Error ? `: ${lastError.message}` : "";
      assert.fail(`not within ${withinMs} ms: ${what}${why}`);
    }
    await pause(everyMs);
  }
}

/** Calls `task` for each item, with limited concurrency. */
export async function forEachAtMost<T>(
  items: readonly T[],
  concurrency: number,
  task: (item: T) => Promise<void>,
): Promise<void> {
  const queue = items.values();
  const work = async (): Promise<void> => {
    for (const item of queue) await task(item);
  };
  await Promise.all(Array.from({ length: concurrency }, work));
}
