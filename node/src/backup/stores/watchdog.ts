/**
 * Gives up on a task that makes no progress. It counts timer ticks instead of reading a clock, so
 * that a pause of this process isn't blamed on the store.
 */
import { ArchiveError } from "../../archive/index.ts";
import type { StoreLimits } from "./limits.ts";

export interface Watchdog {
  readonly signal: AbortSignal;
  /**
   * Restarts the idle time.
   * @param awaited what the task waits for next, for the error message
   */
  expect(awaited: string, extraMs?: number): void;
}

/**
 * Runs a task until it stalls.
 * @throws ArchiveError ETIMEDOUT, even if it ignores the signal
 */
export async function withWatchdog<T>(
  { idleMsMax, requestMsMax }: StoreLimits,
  task: (watchdog: Watchdog) => Promise<T>,
): Promise<T> {
  const controller = new AbortController();
  const expired = Promise.withResolvers<never>();
  const tickMs = idleMsMax / 10;
  let elapsedMs = 0;
  let next = { awaited: "the store", byMs: idleMsMax };
  const timer = setInterval(() => {
    elapsedMs += tickMs;
    if (elapsedMs < Math.min(next.byMs, requestMsMax)) return;
    expired.reject(new ArchiveError("ETIMEDOUT", `timed out waiting for ${next.awaited}`));
    controller.abort();
  }, tickMs);
  const expect = (awaited: string, extraMs = 0): void => {
    next = { awaited, byMs: elapsedMs + idleMsMax + extraMs };
  };
  try {
    return await Promise.race([expired.promise, task({ signal: controller.signal, expect })]);
  } finally {
    clearInterval(timer);
  }
}
