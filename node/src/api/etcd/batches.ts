/** Groups the requests of a stream, so that a method can serve many with one round trip. */
import { setImmediate as nextTurn } from "node:timers/promises";

/**
 * Yields what has arrived since the last batch: at least one item and at most `itemsMax`, in order.
 * It reads at most one batch ahead. An error of the source is thrown after the items before it.
 */
export async function* inBatches<T>(
  source: AsyncIterable<T>,
  itemsMax: number,
): AsyncGenerator<readonly T[], void, void> {
  let batch: T[] = [];
  let isOpen = true;
  let changed = Promise.withResolvers<void>();
  const notify = (): void => {
    changed.resolve();
    changed = Promise.withResolvers();
  };
  const read = async (): Promise<void> => {
    for await (const item of source) {
      if (batch.push(item) === 1) notify();
      while (isOpen && batch.length >= itemsMax) await changed.promise;
      if (!isOpen) return;
    }
  };
  const close = (): void => {
    isOpen = false;
    notify();
  };
  const reading = read();
  reading.then(close, close);
  try {
    while (isOpen || batch.length > 0) {
      if (batch.length === 0) {
        await changed.promise;
        // The other requests from the same read of the socket follow within this turn.
        await nextTurn();
        continue;
      }
      const items = batch;
      batch = [];
      notify();
      yield items;
    }
    await reading;
  } finally {
    close();
  }
}
