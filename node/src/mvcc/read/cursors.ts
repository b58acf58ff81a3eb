/**
 * Cursors over the keys of a range at one revision, in key order: the current records, merged with
 * superseded versions from the history. A cursor reads small batches and returns after a batch
 * without a match, so that a long search doesn't block the thread.
 */
import { currentKey, decodeRecord, type Revision, type StoredRecord } from "../../kv/index.ts";
import type { EngineIterator, EngineRow } from "../engine.ts";
import { decodeRow } from "../errors.ts";
import type { StoredRow } from "./records.ts";

/** A cursor's result: a row, null at the end, or undefined if the caller must call again. */
export type CursorResult = StoredRow | null | undefined;

export interface RowSource {
  next(): CursorResult;
  /**
   * Skips to the first row at or after `key`, which must be in the range and ahead of the cursor.
   * @returns false if that row had already been read, so that no seek was needed
   */
  skipTo(key: Uint8Array): boolean;
}

/** It's `subarray(1)`, without that method's slow search for a constructor. */
function withoutTag({ buffer, byteOffset, length }: Uint8Array): Uint8Array {
  return new Uint8Array(buffer, byteOffset + 1, length - 1);
}

/** The batch size after a seek. It's small, because another seek often follows right away. */
const ROWS_AFTER_SKIP = 4;

/** Iterates over the current records of the keys that already existed at a revision. */
export class CurrentCursor implements RowSource {
  readonly #path: string;
  readonly #rows: EngineIterator;
  readonly #revision: Revision;
  readonly #rowsMax: number;
  /** The number of rows to read in the next batch. */
  #batchRows: number;
  #batch: readonly EngineRow[] = [];
  #at = 0;

  /** @param rows an iterator over current records, at the first one; the caller closes it */
  constructor(
    path: string,
    rows: EngineIterator,
    bounds: { readonly revision: Revision; readonly rowsMax: number },
  ) {
    this.#path = path;
    this.#rows = rows;
    this.#revision = bounds.revision;
    this.#rowsMax = bounds.rowsMax;
    this.#batchRows = bounds.rowsMax;
  }

  next(): CursorResult {
    if (this.#at >= this.#batch.length) {
      if (!this.#rows.skipDeleted()) return undefined;
      this.#batch = this.#rows.next(this.#batchRows);
      this.#batchRows = Math.min(2 * this.#batchRows, this.#rowsMax);
      this.#at = 0;
      if (this.#batch.length === 0) return null;
    }
    while (this.#at < this.#batch.length) {
      const row = this.#batch[this.#at];
      this.#at += 1;
      if (row === undefined) break;
      const record = this.#decode(row);
      if (record.createRevision <= this.#revision) return { key: withoutTag(row.key), record };
    }
    return undefined;
  }

  skipTo(key: Uint8Array): boolean {
    const target = currentKey(key);
    for (let at = this.#at; at < this.#batch.length; at += 1) {
      const row = this.#batch[at];
      if (row === undefined || Buffer.compare(row.key, target) < 0) continue;
      this.#at = at;
      return false;
    }
    this.#rows.seek(target);
    this.#batch = [];
    this.#at = 0;
    this.#batchRows = Math.min(ROWS_AFTER_SKIP, this.#rowsMax);
    return true;
  }

  #decode(row: EngineRow): StoredRecord {
    return decodeRow({ path: this.#path, key: row.key }, row.value, decodeRecord);
  }
}

/**
 * Merges current records and history segments. If several sources have a key, the first one wins,
 * because the sources are ordered from newest to oldest.
 */
export class MergedRows implements RowSource {
  readonly #sources: readonly RowSource[];
  /** The next row of each merged iterator, or undefined if that iterator hasn't found it yet. */
  readonly #heads: CursorResult[];

  /** Merges several sorted sources of rows, which must be given newest first. */
  constructor(sources: readonly RowSource[]) {
    this.#sources = sources;
    this.#heads = sources.map(() => undefined);
  }

  next(): CursorResult {
    const heads = this.#heads;
    let least: StoredRow | null = null;
    for (const [at, source] of this.#sources.entries()) {
      const head = heads[at] === undefined ? source.next() : heads[at];
      heads[at] = head;
      if (head === undefined) return undefined;
      if (compareSteps(head, least) < 0) least = head;
    }
    if (least === null) return null;
    for (const [at, head] of heads.entries()) {
      if (head !== undefined && compareSteps(head, least) === 0) heads[at] = undefined;
    }
    return least;
  }

  skipTo(key: Uint8Array): boolean {
    let hasSought = false;
    for (const [at, head] of this.#heads.entries()) {
      const isAhead = head === null || (head !== undefined && Buffer.compare(head.key, key) >= 0);
      if (isAhead) continue;
      if (this.#sources[at]?.skipTo(key) === true) hasSought = true;
      this.#heads[at] = undefined;
    }
    return hasSought;
  }
}

/** Compares two rows by key. null, the end of a source, sorts after every key. */
function compareSteps(one: StoredRow | null, other: StoredRow | null): number {
  if (one === null) return other === null ? 0 : 1;
  return other === null ? -1 : Buffer.compare(one.key, other.key);
}
