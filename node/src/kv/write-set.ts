/**
 * The keys that a transaction has written so far. A delete is kept as its range, so the size
 * depends on the number of operations and not on the number of deleted keys. Pure.
 */
import type { KeySpan, TransactionPut } from "./types.ts";

/** A key that was put, or a range that was deleted. */
export interface Written {
  readonly range: KeySpan;
  /** The put, or null if the range was deleted. */
  readonly put: TransactionPut | null;
}

export class WriteSet {
  /** The writes so far, disjoint and in key order. */
  readonly #writes: Written[] = [];

  /** Adds a put. Returns false, and adds nothing, if the key was already put or deleted. */
  put(put: TransactionPut): boolean {
    const range = { start: put.key, end: null };
    const at = this.#search((written) => !endsBefore(written, put.key));
    const next = this.#writes[at];
    if (next === undefined) this.#writes.push({ range, put });
    else if (endsBefore(range, next.range.start)) this.#writes.splice(at, 0, { range, put });
    else return false;
    return true;
  }

  /**
   * Adds a delete. Deletes may overlap.
   * @returns the parts of the range that weren't deleted before, in key order; null if the range
   * has a key that was put
   */
  delete(range: KeySpan): readonly KeySpan[] | null {
    const earlier = this.overlapping(range);
    if (earlier.some(({ put }) => put !== null)) return null;
    const parts = subtract(range, earlier).filter((part) => !isEmptySpan(part));
    for (const part of parts) this.#insert({ range: part, put: null });
    return parts;
  }

  /** Returns the writes that affect a range, in key order. */
  overlapping(range: KeySpan): readonly Written[] {
    if (isEmptySpan(range)) return [];
    const first = this.#search((written) => !endsBefore(written, range.start));
    const end = this.#search(({ start }) => endsBefore(range, start));
    return this.#writes.slice(first, end);
  }

  #insert(write: Written): void {
    const at = this.#search((written) => !endsBefore(written, write.range.start));
    this.#writes.splice(at, 0, write);
  }

  /** Returns the index of the first write that passes a monotonic test, by binary search. */
  #search(passes: (written: KeySpan) => boolean): number {
    let [low, high] = [0, this.#writes.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const write = this.#writes[middle];
      if (write === undefined || passes(write.range)) high = middle;
      else low = middle + 1;
    }
    return low;
  }
}

/** Returns the parts of a range that the writes don't cover. Some may be empty. */
function subtract(range: KeySpan, writes: readonly Written[]): readonly KeySpan[] {
  if (range.end === null) return writes.length === 0 ? [range] : [];
  const gaps: KeySpan[] = [];
  let { start } = range;
  for (const { range: written } of writes) {
    if (compareKeys(start, written.start) < 0) gaps.push({ start, end: written.start });
    if (written.end?.length === 0) return gaps;
    start = written.end ?? nextKey(written.start);
  }
  return [...gaps, { start, end: range.end }];
}

/** Whether `key` sorts after every key of the given single key or key range. */
export function endsBefore({ start, end }: KeySpan, key: Uint8Array): boolean {
  return end === null ? compareKeys(start, key) < 0 : end.length > 0 && compareKeys(end, key) <= 0;
}

/** Whether no key can be in the span, because its start isn't before its end. */
export function isEmptySpan(span: KeySpan): boolean {
  return span.end !== null && endsBefore(span, span.start);
}

/** Returns the smallest key that sorts after `key`. */
export function nextKey(key: Uint8Array): Uint8Array {
  const next = new Uint8Array(key.length + 1);
  next.set(key);
  return next;
}

function compareKeys(one: Uint8Array, other: Uint8Array): number {
  const length = Math.min(one.length, other.length);
  for (let at = 0; at < length; at += 1) {
    const difference = (one[at] ?? 0) - (other[at] ?? 0);
    if (difference !== 0) return difference;
  }
  return one.length - other.length;
}
