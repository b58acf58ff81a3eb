/**
 * Tells a watch which revisions its own client wrote while the watch was being created. Such a
 * write can reach the store first. Making it wait instead would let one failing watch stop all
 * writes.
 */
import { type Bytes, toBytes } from "./entries.ts";

/** What an acknowledged write did. */
export interface WriteEffect {
  /** The store's revision after the write, or 0 if it's unknown. */
  readonly revision: number;
  /** Whether the write created that revision. */
  readonly hasChanged: boolean;
}

interface Recording {
  first: number;
  readonly isWatched: (key: Uint8Array) => boolean;
  readonly pending: Set<Promise<void>>;
}

export class OwnWrites {
  readonly #recordings = new Set<Recording>();

  /**
   * Reports a write that has just begun, and returns it.
   * @param key the only key that it can change, if that is known
   */
  track<T>(write: Promise<T>, effectOf: (result: T) => WriteEffect, key?: Bytes): Promise<T> {
    for (const recording of this.#recordings) {
      const note = (result: T): void => {
        const { revision, hasChanged } = effectOf(result);
        if (revision === 0) return;
        recording.first = Math.min(recording.first, hasChanged ? revision : revision + 1);
      };
      const ended: Promise<void> = write
        // The write's caller gets its error.
        .then(note, () => undefined)
        .finally(() => recording.pending.delete(ended));
      if (key === undefined || recording.isWatched(toBytes(key))) recording.pending.add(ended);
    }
    return write;
  }

  /**
   * Records the writes that begin from now on.
   * @returns a function that stops recording. Once those that matter have ended, it resolves with the
   *   first revision that is one of them or follows one, or with Infinity.
   */
  record(isWatched: Recording["isWatched"]): () => Promise<number> {
    const recording: Recording = { first: Number.POSITIVE_INFINITY, isWatched, pending: new Set() };
    this.#recordings.add(recording);
    return async () => {
      this.#recordings.delete(recording);
      await Promise.all(recording.pending);
      return recording.first;
    };
  }
}

export function effectOfDelete(result: { revision: number; deleted: number } | null): WriteEffect {
  return { revision: result?.revision ?? 0, hasChanged: (result?.deleted ?? 0) > 0 };
}
