/** The longest delay of a Node timer, about 24 days. A longer one would fire at once. */
export const TIMER_MS_MAX = 2_147_483_647;

/** Waits for a time, or until the signal is aborted. Never rejects: callers check the signal. */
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
