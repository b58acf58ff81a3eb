/** This layer's timer period and deadlines, and a condition variable for its background tasks. */

/** The period of all timers in this layer. */
export const TICK_MS = 50;
/** The timeout of a call that no client is waiting for. */
export const BACKGROUND_MS = 5000;
/** How often an idle shard catches up with the store's revision and compaction. */
export const CLOCK_MS = 1000;
/** The timeout of a read for a watch or a backup. A dead connection ends it much earlier. */
export const READ_MS = 60_000;

/** A condition variable. Waiters must check their condition again. */
export class Signal {
  #next: PromiseWithResolvers<void> | null = null;

  wait(): Promise<void> {
    this.#next ??= Promise.withResolvers();
    return this.#next.promise;
  }

  notify(): void {
    this.#next?.resolve();
    this.#next = null;
  }
}
