/** 24 days, the longest timer of Node. A longer one would fire at once. */
export const TIMER_MS_MAX = 2_147_483_647;

/** Waiting that a signal ends early, without an error: whoever waits looks at the signal anyway. */
export function pause(ms: number, signal: AbortSignal): Promise<void> {
  if (ms <= 0 || signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    signal.addEventListener("abort", end, { once: true });
  });
}
