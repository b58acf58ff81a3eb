/**
 * Iterates over the old versions of a key range that have their own rows in one history segment.
 * For each key that existed at a revision, it returns the version at that revision or a newer one,
 * from which the caller steps back. A key with a long history costs one seek.
 */
import {
  decodeHistoryKey,
  decodeVersion,
  historyEnd,
  historyKey,
  historyRange,
  type Revision,
} from "../../kv/index.ts";
import type { EngineIterator, EngineRow } from "../engine.ts";
import { decodeRow } from "../errors.ts";
import type { CursorResult, RowSource } from "../read/cursors.ts";
import type { StoredRow } from "../read/records.ts";
import type { PastVersions } from "./past-versions.ts";

const NO_KEY = new Uint8Array(0);

export class HistoryCursor implements RowSource {
  readonly #path: string;
  readonly #segment: Revision;
  readonly #rows: EngineIterator;
  readonly #past: PastVersions;
  readonly #revision: Revision;
  /** The number of rows read per engine call. A seek skips further versions of the same key. */
  readonly #rowsMax: number;
  readonly #endsSlice: () => boolean;
  #batch: readonly EngineRow[] = [];
  #at = 0;
  #isEnded = false;
  /** The last key for which this historical scan found a version. Its other rows are skipped. */
  #doneKey: Uint8Array | null = null;

  /**
   * Opens a cursor on a history segment.
   * @param rows an unread iterator; the caller closes it
   */
  constructor(
    path: string,
    rows: EngineIterator,
    bounds: {
      readonly segment: Revision;
      readonly past: PastVersions;
      readonly revision: Revision;
      readonly rowsMax: number;
      /** Counts a batch without a match, and reports whether the scan should yield now. */
      readonly endsSlice: () => boolean;
    },
  ) {
    this.#path = path;
    this.#rows = rows;
    this.#segment = bounds.segment;
    this.#past = bounds.past;
    this.#revision = bounds.revision;
    this.#rowsMax = bounds.rowsMax;
    this.#endsSlice = bounds.endsSlice;
  }

  /**
   * Returns the next key that existed at the requested revision. The row is its version at that
   * revision, or a newer one from which the caller finds that version.
   */
  next(): CursorResult {
    do {
      if (this.#at >= this.#batch.length && !this.#fill()) return null;
      while (this.#at < this.#batch.length) {
        const row = this.#batch[this.#at];
        this.#at += 1;
        const found = row === undefined ? undefined : this.#visible(row);
        if (found !== undefined) return found;
      }
    } while (!this.#endsSlice());
    return undefined;
  }

  skipTo(key: Uint8Array): boolean {
    this.#rows.seek(historyRange(this.#segment, key, NO_KEY).start);
    this.#batch = [];
    this.#at = 0;
    return true;
  }

  #visible(row: EngineRow): StoredRow | undefined {
    const location = { path: this.#path, key: row.key };
    const { key, revision } = decodeRow(location, row.key, decodeHistoryKey);
    if (this.#isDone(key)) return undefined;
    const record = decodeRow(location, row.value, decodeVersion);
    const begin = record?.createRevision ?? revision;
    if (begin > this.#revision) return undefined;
    this.#doneKey = key;
    return record === null ? undefined : { key, record };
  }

  #isDone(key: Uint8Array): boolean {
    return this.#doneKey !== null && Buffer.compare(this.#doneKey, key) === 0;
  }

  /**
   * Reads the next batch of rows.
   * @returns false at the end of the range
   */
  #fill(): boolean {
    if (this.#isEnded) return false;
    const last = this.#batch.at(-1);
    if (last !== undefined) this.#skipFrom(last);
    this.#batch = this.#rows.next(this.#rowsMax);
    this.#at = 0;
    this.#isEnded = this.#batch.length === 0;
    return !this.#isEnded;
  }

  /** Seeks past the versions of the last read key that don't matter at the read's revision. */
  #skipFrom(last: EngineRow): void {
    const location = decodeRow({ path: this.#path, key: last.key }, last.key, decodeHistoryKey);
    if (this.#isDone(location.key)) this.#rows.seek(historyEnd(location));
    else if (location.revision > this.#revision) {
      const revision = this.#past.firstAfter(location) ?? location.revision;
      if (revision < location.revision) this.#rows.seek(historyKey({ ...location, revision }));
    }
  }
}
