/**
 * Shares the event loop between reads and everything else. A read of the state is synchronous, and
 * waits for the disk when what it needs is in no cache. On a slow disk, many such reads in one turn
 * of the loop would delay heartbeats until the followers elect another leader. So reads get a few
 * milliseconds of each turn, and the others wait for the next one, in order.
 */

/** A heartbeat every 100 ms must get through, on a disk that needs some of them for one row. */
export const READ_TURN_MS = 10;
/** Slice of the work on many items. A read waits for one slice of each large batch, not for all. */
const SLICE_MS = 1;

export class ReadTurns {
  readonly #monotonicMs: () => number;
  #spentMs = 0;
  #isTurnAwaited = false;
  #waiting: (() => void)[] = [];

  constructor(monotonicMs: () => number = () => performance.now()) {
    this.#monotonicMs = monotonicMs;
  }

  /** Runs a synchronous read, in this turn if it has time left. */
  run<T>(read: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const begin = (): void => {
        try {
          resolve(this.#measure(read));
        } catch (error) {
          reject(error);
        }
      };
      if (this.#waiting.length > 0 || this.#spentMs >= READ_TURN_MS) this.#waiting.push(begin);
      else begin();
    });
  }

  /** Does the same to each of many items. It takes its turn among others for each slice of them. */
  async map<T, R>(items: readonly T[], act: (item: T, place: number) => R): Promise<readonly R[]> {
    const results: R[] = [];
    for (let next = 0; next < items.length; next = results.length) {
      await this.run(() => {
        const endMs = this.#monotonicMs() + SLICE_MS;
        for (const item of items.slice(next)) {
          results.push(act(item, results.length));
          if (this.#monotonicMs() >= endMs) break;
        }
      });
    }
    return results;
  }

  #measure<T>(read: () => T): T {
    const startedMs = this.#monotonicMs();
    try {
      return read();
    } finally {
      this.#spentMs += this.#monotonicMs() - startedMs;
      // Until then, reads of several turns may count as one: they cost next to nothing.
      if (this.#spentMs >= READ_TURN_MS) this.#awaitTurn();
    }
  }

  #awaitTurn(): void {
    if (this.#isTurnAwaited) return;
    this.#isTurnAwaited = true;
    setImmediate(() => this.#beginTurn());
  }

  #beginTurn(): void {
    this.#isTurnAwaited = false;
    this.#spentMs = 0;
    while (this.#spentMs < READ_TURN_MS) {
      const begin = this.#waiting.shift();
      if (begin === undefined) return;
      begin();
    }
  }
}
