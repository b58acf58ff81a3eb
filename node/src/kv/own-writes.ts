/** The writes of a transaction so far, which its later operations see. Pure. */
import type { KeySpan, StoredRecord, TransactionPut } from "./types.ts";

/** A key and its record. */
export interface Row<R extends StoredRecord> {
  readonly key: Uint8Array;
  readonly record: R;
}

/** The first rows of a range, in key order. */
export interface Rows<R extends StoredRecord> {
  readonly rows: readonly Row<R>[];
  /** The range has more keys. */
  readonly more: boolean;
}

export interface OwnWrite<R extends StoredRecord> {
  readonly key: Uint8Array;
  /** null: the key is deleted. */
  readonly put: TransactionPut | null;
  /** The record that it replaces. null: there is none. undefined: it hasn't been read. */
  previous: R | null | undefined;
}

/** A key in a transaction's result: as it was stored, or as the transaction wrote it. */
export type SeenKey<R extends StoredRecord> =
  | Row<R>
  | { readonly key: Uint8Array; readonly put: TransactionPut; readonly previous: R | null };

function compareKeys(one: Uint8Array, other: Uint8Array): number {
  const length = Math.min(one.length, other.length);
  for (let at = 0; at < length; at += 1) {
    const difference = (one[at] ?? 0) - (other[at] ?? 0);
    if (difference !== 0) return difference;
  }
  return one.length - other.length;
}

export class OwnWrites<R extends StoredRecord> {
  /** In the order of the operations, which is also the order of the events. */
  readonly all: OwnWrite<R>[] = [];
  readonly #sorted: OwnWrite<R>[] = [];

  /** Returns false, and adds nothing, if the key has been written already. */
  add(write: OwnWrite<R>): boolean {
    const at = this.#firstFrom(write.key);
    if (this.#has(at, write.key)) return false;
    this.#sorted.splice(at, 0, write);
    this.all.push(write);
    return true;
  }

  /** The writes in a range, in key order. */
  within({ start, end }: KeySpan): readonly OwnWrite<R>[] {
    const first = this.#firstFrom(start);
    if (end === null) return this.#sorted.slice(first, this.#has(first, start) ? first + 1 : first);
    return this.#sorted.slice(first, end.length === 0 ? undefined : this.#firstFrom(end));
  }

  #has(at: number, key: Uint8Array): boolean {
    const found = this.#sorted[at];
    return found !== undefined && compareKeys(found.key, key) === 0;
  }

  #firstFrom(key: Uint8Array): number {
    let [low, high] = [0, this.#sorted.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareKeys(this.#sorted[middle]?.key ?? key, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Lays the writes in a range over its stored rows. Both are in key order, and so is the result. */
export function overlay<R extends StoredRecord>(
  { rows, more }: Rows<R>,
  written: readonly OwnWrite<R>[],
): readonly SeenKey<R>[] {
  const keys: SeenKey<R>[] = [];
  let next = 0;
  for (const { key, put, previous = null } of written) {
    let row = rows[next];
    for (; row !== undefined && compareKeys(row.key, key) < 0; row = rows[next]) {
      keys.push(row);
      next += 1;
    }
    // Stored keys that weren't read may come before this one.
    if (row === undefined && more) break;
    if (row !== undefined && compareKeys(row.key, key) === 0) next += 1;
    if (put !== null) keys.push({ key, put, previous });
  }
  return keys.concat(rows.slice(next));
}
