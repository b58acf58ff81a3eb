/**
 * Finds the version of a key at a past revision. Most superseded records share a row with others of
 * their batch, and can only be found through the change that superseded them, so the search steps
 * back from a newer version. Some versions also have their own rows, sorted by key. A long search
 * starts at the nearest of those, so its cost doesn't depend on how often the key was changed.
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
 * How many versions a historical read walks back from a key's current one before it seeks in the
 * history. Most such reads are only one or two changes behind, so walking back is cheaper.
 */
const STEPS_BEFORE_SEARCH = 2;

/** The range of storage keys that historical reads use. */
export const PAST_RANGE: KeyRange = {
  start: tagRange(TAG_HISTORY).start,
  end: tagRange(TAG_PACKED_HISTORY).end,
};

/** A put or a delete of a key. */
export type Change = StoredEvent & Pick<EventPosition, "revision">;

/** The point in the history that a historical read sees. */
export interface PastPoint {
  readonly revision: Revision;
  /** The newest revision whose rows the read may see, or Infinity for no limit. */
  readonly ceiling: number;
}

export class PastVersions {
  readonly #engine: Engine;
  readonly #path: string;
  readonly #rows: EngineIterator;
  readonly #revision: Revision;
  readonly #ceiling: number;
  /** A reverse iterator over old key versions. It opens late, so may miss compacted ones. */
  #reversed: EngineIterator | null = null;
  #listed: readonly Revision[] | null = null;

  /**
   * Creates a finder of old key versions.
   * @param rows an iterator over the history, opened no earlier than the current records were read,
   * so that it misses no version. The caller closes it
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
   * Returns the key's record at the revision, or null if there was none. If `latest` is absent or
   * was created later, the caller must check afterwards that the revision wasn't compacted.
   * @param latest the key's current record, or one that was deleted after the revision
   */
  find(key: Uint8Array, latest: StoredRecord | undefined): StoredRecord | null {
    if (latest === undefined || latest.createRevision > this.#revision)
      return this.#findDeleted(key);
    const near = this.#back(key, latest, STEPS_BEFORE_SEARCH);
    if (near.modRevision <= this.#revision) return near;
    const found = this.#nearest(key);
    const isNearer = found != null && found.modRevision < near.modRevision;
    return this.#back(key, isNearer ? found : near, Number.POSITIVE_INFINITY);
  }

  /** Returns the version that a row's key had at the revision being read. */
  resolve(row: StoredRow): StoredRow {
    const { key, record } = row;
    if (record.modRevision <= this.#revision) return row;
    const found = this.find(key, record);
    if (found === null) throw this.#missing(record);
    return { key, record: found };
  }

  /**
   * Returns the record that a change after the revision replaced or deleted. It reads only the view
   * of `rows`, so a later compaction can't affect it.
   * @throws StorageError CORRUPT if the record is missing
   */
  supersededBy({ type, key, revision, previousRevision }: Change): StoredRecord {
    const packed = type === "put" ? this.#packed(key, revision) : undefined;
    const record = packed ?? this.#sorted(key, previousRevision);
    if (record?.modRevision === previousRevision) return record;
    throw corrupt(this.#path, `the record that revision ${revision} superseded is missing`);
  }

  /** Returns the next revision at which an old version of the key has its own row, or null. */
  firstAfter({ segment, key }: Pick<HistoryPosition, "segment" | "key">): Revision | null {
    return this.#rowAfter(segment, key)?.revision ?? null;
  }

  /** Returns a since-deleted key's record at the revision being read, or null if it had none. */
  #findDeleted(key: Uint8Array): StoredRecord | null {
    const nearest = this.#nearest(key);
    // If no later version leads back to the read's revision, look for an earlier version.
    if (nearest == null || nearest.createRevision > this.#revision) {
      return this.#sorted(key, this.#revision);
    }
    return this.#back(key, nearest, Number.POSITIVE_INFINITY);
  }

  /** Follows a key's older versions toward the revision being read, at most `stepsMax` steps. */
  #back(key: Uint8Array, version: StoredRecord, stepsMax: number): StoredRecord {
    let found = version;
    for (let step = 0; step < stepsMax && found.modRevision > this.#revision; step += 1) {
      found = this.#before(key, found);
    }
    return found;
  }

  /** The history segments that this read needs, newest first. */
  get #segments(): readonly Revision[] {
    if (this.#listed !== null) return this.#listed;
    this.#rows.seek(tagRange(TAG_HISTORY).start);
    const segments = [...historySegmentsAfter(this.#path, this.#rows, this.#revision)];
    this.#listed = segments.filter((segment) => segment <= this.#ceiling);
    return this.#listed;
  }

  /** Finds a key's first version after the read's revision that has a history row to itself. */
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

  /** Finds the version of a key that a revision overwrote, in the rows shared by many keys. */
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

  /** Returns a key's newest version up to `revision` that has its own history row, or null. */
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
