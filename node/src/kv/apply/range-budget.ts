/**
 * Bounds the ranges that one command compares and deletes. Every replica reads their keys in its
 * writer thread, and writes the deletions in one batch.
 */
import { type KeySpan, NO_LEASE, type RangeLimits, type StoredRecord } from "../types.ts";
import { isEmptySpan } from "../write-set.ts";
import type { StateView } from "./state.ts";

/** The overhead of a row in bytes, not counting its key. */
const ROW_BYTES = 24;

export const NO_RANGE_LIMITS: RangeLimits = { keysMax: 2 ** 32 - 1, bytesMax: 2 ** 32 - 1 };

/** Returns the existing records of a single key or a key range, in order. */
export function rowsIn(view: StateView, span: KeySpan): ReturnType<StateView["range"]> {
  const { start, end } = span;
  if (end !== null) return isEmptySpan(span) ? [] : view.range(start, end);
  const record = view.get(start);
  return record === undefined ? [] : [{ key: start, record }];
}

/**
 * Returns the bytes that deleting a key adds to the write batch: the event, the deletion, and a row
 * each for a lease and a detached value. The old record doesn't count, because it's written ahead
 * of the batch (mvcc/write/pending-effects.ts).
 */
function deletionBytes(key: Uint8Array, { lease, value }: StoredRecord): number {
  return (2 + Number(lease !== NO_LEASE) + Number(value === null)) * (key.length + ROW_BYTES);
}

/** Returns the most bytes that deleting a key can add to a batch, whatever its record is. */
export function deletionBytesMax(key: Uint8Array): number {
  return 4 * (key.length + ROW_BYTES);
}

export class RangeBudget {
  /** The number of keys that `delete` has counted. */
  deletedKeys = 0;
  usedBytes = 0;
  #keysLeft: number;
  readonly #bytesMax: number;

  constructor({ keysMax, bytesMax }: RangeLimits) {
    this.#keysLeft = keysMax;
    this.#bytesMax = bytesMax;
  }

  /** Counts one key read against the command's range budget. Returns false if it's exceeded. */
  read(): boolean {
    this.#keysLeft -= 1;
    return this.#keysLeft >= 0;
  }

  /** Charges a stored value that is written again. Returns false if that exceeds the budget. */
  copy(value: Uint8Array): boolean {
    this.usedBytes += value.length;
    return this.usedBytes <= this.#bytesMax;
  }

  /** Counts the deletion of a key range against the size limits. Returns false if it's too big. */
  delete(view: StateView, span: KeySpan): boolean {
    for (const { key, record } of rowsIn(view, span)) {
      this.usedBytes += deletionBytes(key, record);
      this.deletedKeys += 1;
      if (!this.read() || this.usedBytes > this.#bytesMax) return false;
    }
    return true;
  }
}
