/**
 * Finds the version of a key at a revision in the past. Most superseded records share rows with
 * others of their batch and are found only by the change that superseded them, so this goes back
 * from a newer version. Some versions also have rows of their own, sorted by key: a longer search
 * starts at the nearest one, so its length doesn't depend on how often the key was changed.
 */
import {
  decodeHistoryKey,
  decodePackedHistoryKey,
  decodeVersion,
  type EventPosition,
  findPackedRecord,
  type HistoryPosition,
  historyEnd,
  historyKey,
  type KeyRange,
  packedHistoryKey,
  type Revision,
  type StoredEvent,
  type StoredRecord,
  TAG_HISTORY,
  TAG_PACKED_HISTORY,
  tagRange,
  toRevision,
} from "../../kv/index.ts";
import type { Engine, EngineIterator } from "../engine.ts";
import { corrupt, decodeRow } from "../errors.ts";
import type { StoredRow } from "../read/records.ts";
import { historySegmentsAfter } from "./segments.ts";

/**
 * Most readers in the past are watchers, a change or two behind: then going back takes less than
 * looking for a nearer version to start from.
 */
const STEPS_BEFORE_SEARCH = 2;

/** The rows that it reads. */
export const PAST_RANGE: KeyRange = {
  start: tagRange(TAG_HISTORY).start,
  end: tagRange(TAG_PACKED_HISTORY).end,
};

/** A put or a delete of a key. */
export type Change = StoredEvent & Pick<EventPosition, "revision">;

/** What a historical read sees. */
export interface PastPoint {
  readonly revision: Revision;
  /** If it's finite, the read ignores later segments and the current records (`readCeiling`). */
  readonly ceiling: number;
}

export class PastVersions {
  readonly #engine: Engine;
  readonly #path: string;
  readonly #rows: EngineIterator;
  readonly #revision: Revision;
  readonly #ceiling: number;
  /** Opened when it's needed, so its view may be newer and lack what a compaction has removed. */
  #reversed: EngineIterator | null = null;
  #listed: readonly Revision[] | null = null;

  /**
   * @param rows one view of `PAST_RANGE`, no older than the records to start from: what such a
   * record superseded is in it. The caller closes it
   */
  constructor(engine: Engine, rows: EngineIterator, { revision, ceiling }: PastPoint) {
    this.#ceiling = ceiling;
    this.#engine = engine;
    this.#path = engine.path;
    this.#rows = rows;
    this.#revision = revision;
  }

  close(): void {
    this.#reversed?.close();
  }

  /**
   * The record at the revision; null when there was none. Unless `latest` was created by the
   * revision, the caller must check afterwards that the revision isn't compacted.
   * @param latest the key's current record, or one that was deleted after the revision
   */
  find(key: Uint8Array, latest: StoredRecord | undefined): StoredRecord | null {
    if (latest === undefined || latest.createRevision > this.#revision) return this.#lost(key);
    const near = this.#back(key, latest, STEPS_BEFORE_SEARCH);
    if (near.modRevision <= this.#revision) return near;
    const found = this.#nearest(key);
    const isNearer = found != null && found.modRevision < near.modRevision;
    return this.#back(key, isNearer ? found : near, Number.POSITIVE_INFINITY);
  }

  /** The row as of the revision. @param row of a record that existed then, as it is or newer */
  resolve(row: StoredRow): StoredRow {
    const { key, record } = row;
    if (record.modRevision <= this.#revision) return row;
    const found = this.find(key, record);
    if (found === null) throw this.#missing(record);
    return { key, record: found };
  }

  /**
   * The record that a change after the revision replaced or deleted. It reads only the view of
   * `rows`, so a later compaction can't affect it.
   * @throws StorageError CORRUPT if the record is missing
   */
  supersededBy({ type, key, revision, previousRevision }: Change): StoredRecord {
    const packed = type === "put" ? this.#packed(key, revision) : undefined;
    const record = packed ?? this.#sorted(key, previousRevision);
    if (record?.modRevision === previousRevision) return record;
    throw corrupt(this.#path, `the record that revision ${revision} superseded is missing`);
  }

  /** The oldest version in the segment that is newer than the revision and has a row of its own. */
  firstAfter({ segment, key }: Pick<HistoryPosition, "segment" | "key">): Revision | null {
    return this.#rowAfter(segment, key)?.revision ?? null;
  }

  /** The record of a key that was deleted since the revision, if it existed then. */
  #lost(key: Uint8Array): StoredRecord | null {
    const nearest = this.#nearest(key);
    // What a deletion removed has a row of its own. So does the deletion itself.
    if (nearest == null || nearest.createRevision > this.#revision) {
      return this.#sorted(key, this.#revision);
    }
    return this.#back(key, nearest, Number.POSITIVE_INFINITY);
  }

  /** Goes back from `version` to the one at the revision, or as far as `stepsMax` steps lead. */
  #back(key: Uint8Array, version: StoredRecord, stepsMax: number): StoredRecord {
    let found = version;
    for (let step = 0; step < stepsMax && found.modRevision > this.#revision; step += 1) {
      found = this.#before(key, found);
    }
    return found;
  }

  /** Newest first. */
  get #segments(): readonly Revision[] {
    if (this.#listed !== null) return this.#listed;
    this.#rows.seek(tagRange(TAG_HISTORY).start);
    const segments = [...historySegmentsAfter(this.#path, this.#rows, this.#revision)];
    this.#listed = segments.filter((segment) => segment <= this.#ceiling);
    return this.#listed;
  }

  /** As `firstAfter`, in all segments; null: the key was deleted then. */
  #nearest(key: Uint8Array): StoredRecord | null | undefined {
    for (const segment of this.#segments.toReversed()) {
      const row = this.#rowAfter(segment, key);
      if (row !== undefined) return row.record;
    }
    return undefined;
  }

  #rowAfter(
    segment: Revision,
    key: Uint8Array,
  ): { readonly revision: Revision; readonly record: StoredRecord | null } | undefined {
    const reversed = { ...tagRange(TAG_HISTORY), cached: true, reverse: true };
    this.#reversed ??= this.#engine.iterate(reversed);
    this.#reversed.seek(historyKey({ segment, key, revision: toRevision(this.#revision + 1) }));
    const [row] = this.#reversed.next(1);
    if (row === undefined) return undefined;
    const location = { path: this.#path, key: row.key };
    const found = decodeRow(location, row.key, decodeHistoryKey);
    if (found.segment !== segment || Buffer.compare(found.key, key) !== 0) return undefined;
    return { revision: found.revision, record: decodeRow(location, row.value, decodeVersion) };
  }

  #before(key: Uint8Array, version: StoredRecord): StoredRecord {
    const before =
      this.#packed(key, version.modRevision) ??
      this.#sorted(key, toRevision(version.modRevision - 1));
    if (before?.version !== version.version - 1) throw this.#missing(version);
    return before;
  }

  /** What `supersededBy` replaced, if it is packed. */
  #packed(key: Uint8Array, supersededBy: Revision): StoredRecord | undefined {
    this.#rows.seek(packedHistoryKey({ revision: supersededBy, sub: 0 }));
    for (;;) {
      const [row] = this.#rows.next(1);
      if (row === undefined) return undefined;
      const location = { path: this.#path, key: row.key };
      const found = decodeRow(location, row.value, (bytes) =>
        findPackedRecord(bytes, supersededBy, key),
      );
      if (found !== undefined) return found;
      if (decodeRow(location, row.key, decodePackedHistoryKey).revision > supersededBy)
        return undefined;
    }
  }

  /** The newest version up to `revision` that has a row of its own; null: deleted, or none. */
  #sorted(key: Uint8Array, revision: Revision): StoredRecord | null {
    for (const segment of this.#segments) {
      this.#rows.seek(historyKey({ segment, key, revision }));
      const [row] = this.#rows.next(1);
      if (row === undefined) return null;
      if (Buffer.compare(row.key, historyEnd({ segment, key })) >= 0) continue;
      return decodeRow({ path: this.#path, key: row.key }, row.value, decodeVersion);
    }
    return null;
  }

  #missing({ version, modRevision }: StoredRecord): Error {
    const what = `the record before version ${version} (revision ${modRevision}) of a key`;
    return corrupt(this.#path, `${what} is missing`);
  }
}
