/**
 * The history is split into segments by revision (kv/engine-layout.ts). This file decides when a
 * new segment starts, tracks their sizes, and finds the segments that a read or a compaction needs.
 *
 * A segment is deleted as a whole, without reading its rows, once none of them is visible. The
 * boundaries aren't replicated, so they may differ between members.
 */

import { decode, encode, list, struct, u64, versioned } from "../../codec/index.ts";
import {
  type ClusterSettings,
  decodeHistoryKey,
  historySegmentRange,
  type KeyRange,
  type Revision,
  revisionFormat,
  TAG_HISTORY,
  tagRange,
  toRevision,
} from "../../kv/index.ts";
import type { Engine, EngineIterator } from "../engine.ts";
import { decodeRow } from "../errors.ts";
import { HISTORY_SIZES_KEY } from "../meta.ts";

/** The stored sizes of the history segments are updated after this many bytes of new history. */
const NOTED_EVERY_BYTES = 1024 * 1024;

interface HistorySegmentSize {
  readonly first: Revision;
  bytes: number;
}

const sizeFormat = struct<HistorySegmentSize>({ first: revisionFormat, bytes: u64 });
const rowFormat = versioned(1, list(sizeFormat));

/**
 * Tracks the size of each history segment, to limit the history in bytes. The sizes aren't saved
 * with every batch, so after a crash they may be about a megabyte too low.
 */
export class HistorySizes {
  /** The sizes of the history segments, oldest first. */
  #segments: HistorySegmentSize[];
  #bytesToNote = 0;

  private constructor(segments: HistorySegmentSize[]) {
    this.#segments = segments;
  }

  /**
   * Reads the sizes of the history segments from the engine.
   * @throws StorageError CORRUPT
   */
  static load(engine: Engine): HistorySizes {
    const [row] = engine.getMany([HISTORY_SIZES_KEY]);
    const location = { path: engine.path, key: HISTORY_SIZES_KEY };
    return new HistorySizes(row === undefined ? [] : decodeRow(location, row, decodeSizes));
  }

  get bytes(): number {
    return this.#segments.reduce((sum, segment) => sum + segment.bytes, 0);
  }

  /** The first revision of the newest segment, or null if there are no segments. */
  get newest(): Revision | null {
    return this.#segments.at(-1)?.first ?? null;
  }

  get newestBytes(): number {
    return this.#segments.at(-1)?.bytes ?? 0;
  }

  /** Adds bytes to the size of the newest segment. */
  add(first: Revision, bytes: number): void {
    let newest = this.#segments.at(-1);
    if (newest?.first !== first) {
      newest = { first, bytes: 0 };
      this.#segments.push(newest);
      this.#bytesToNote = NOTED_EVERY_BYTES;
    }
    newest.bytes += bytes;
    this.#bytesToNote += bytes;
  }

  /**
   * Forgets the sizes of the history segments whose versions have all been compacted.
   * @param boundary every segment that began at or before this revision ended there
   */
  removeCompacted({ revision, compactRevision }: HistorySegmentWindow, boundary: Revision): void {
    const endOf = ({ first }: HistorySegmentSize, at: number): number =>
      this.#segments[at + 1]?.first ?? (first <= boundary ? boundary : revision) + 1;
    this.#segments = this.#segments.filter(
      (segment, at) => endOf(segment, at) > compactRevision + 1,
    );
    this.#bytesToNote = NOTED_EVERY_BYTES;
  }

  /**
   * Returns the revision to compact at to leave at most `bytesMax` of history, or 0 if it already
   * fits. The newest segment is kept unless it's too large by itself, as after a range delete. Then
   * only a compaction at the latest revision removes it.
   */
  revisionBeyond(bytesMax: number, latest: Revision): number {
    if (this.newestBytes > bytesMax) return latest;
    let { bytes } = this;
    let revision = 0;
    for (const [at, segment] of this.#segments.entries()) {
      const next = this.#segments[at + 1];
      if (bytes <= bytesMax || next === undefined) break;
      bytes -= segment.bytes;
      revision = next.first - 1;
    }
    return revision;
  }

  /** Returns the encoded segment sizes if they are due to be written, or else null. */
  takeRow(): Uint8Array | null {
    if (this.#bytesToNote < NOTED_EVERY_BYTES) return null;
    this.#bytesToNote = 0;
    return encode(rowFormat, this.#segments);
  }
}

function decodeSizes(row: Uint8Array): HistorySegmentSize[] {
  return [...decode(rowFormat, row)];
}

/** The limits of a segment of the MVCC history. Reaching either one starts a new segment. */
export interface HistorySegmentLimits {
  /** The number of revisions at which a history segment is full. */
  readonly historySegmentRevisions: number;
  /** The size in bytes at which a history segment is full. */
  readonly historySegmentBytes: number;
}

/** The default segment limits. Smaller ones slow historical reads, which seek in each segment. */
export const HISTORY_SEGMENT_DEFAULTS: HistorySegmentLimits = {
  historySegmentRevisions: 131_072,
  historySegmentBytes: 32 * 1024 * 1024,
};

/**
 * A segment may grow to a quarter of the history's revisions, so that a history that is never
 * compacted has dozens of segments rather than thousands.
 */
const PART_OF_REVISIONS = 4;
/** A history segment may grow to 1/16 of the history's size: compaction frees only whole ones. */
const PART_OF_BYTES = 16;

/** The segment that receives newly superseded records. */
export class CurrentSegment {
  readonly sizes: HistorySizes;
  readonly #limits: HistorySegmentLimits;
  /** The segment's first revision, or null if there is no history. */
  #first: Revision | null;
  /** The revision at which the last re-encryption finished. No history segment spans it. */
  #boundary = toRevision(0);
  /** The revision at which an import or range move added keys. No history segment spans it. */
  #split = 0;
  #bytes = 0;
  #revisionsMax = 0;
  #bytesMax = 0;

  /** Loads the history segments' sizes, so that a restarted node appends to the newest one. */
  constructor(engine: Engine, limits: HistorySegmentLimits, kept: HistorySegmentWindow) {
    this.sizes = HistorySizes.load(engine);
    this.#limits = limits;
    // Take the newest history segment from the stored sizes, as it may not have rows yet.
    this.#first = this.sizes.newest ?? newestSegment(engine);
    this.#bytes = this.sizes.newestBytes;
    this.#size(kept);
  }

  /**
   * Starts a new history segment if the current one is full. Call it once per revision, because all
   * key versions that one revision overwrites must be stored in the same segment.
   */
  advance(kept: HistorySegmentWindow): void {
    const isFull =
      this.#first === null ||
      this.#first <= Math.max(this.#boundary, this.#split) ||
      kept.revision - this.#first >= this.#revisionsMax ||
      this.#bytes >= this.#bytesMax;
    if (!isFull) return;
    this.#first = kept.revision;
    this.#bytes = 0;
    this.#size(kept);
  }

  /** Prepares to add changes to the latest revision, and starts a history segment if needed. */
  resume(kept: HistorySegmentWindow): void {
    const first = this.#first;
    const hasEndedAt = (end: number): boolean => (first ?? 0) <= end && end < kept.revision;
    if (first === null || [this.#boundary, this.#split].some(hasEndedAt)) this.advance(kept);
  }

  /**
   * Takes forced segment boundaries from the settings. A segment ends where a re-encryption did, so
   * that a compaction there removes all values with an older encryption key.
   *
   * A segment also ends after records were loaded. Such a record can be older than a tombstone of
   * its key, which would hide it in the same segment.
   */
  follow(settings: ClusterSettings): void {
    this.#boundary = settings.reencryption?.revision ?? toRevision(0);
    this.#split = Math.max(settings.import?.base ?? 0, settings.sharding?.splitAt ?? 0);
  }

  /** Returns the storage range of the history segments that a compaction may delete, or null. */
  dead(engine: Engine, window: HistorySegmentWindow): KeyRange | null {
    return deadSegments(engine, window, this.#boundary);
  }

  /**
   * The current segment's first revision.
   * @throws Error before the first `advance`
   */
  get first(): Revision {
    if (this.#first === null) throw new Error("no segment was begun");
    return this.#first;
  }

  /** Adds bytes to the recorded size of the MVCC history segment that is being written. */
  add(bytes: number): void {
    this.#bytes += bytes;
    this.sizes.add(this.first, bytes);
  }

  /** Updates the segment sizes and limits after a compaction has deleted history segments. */
  forgetCompacted(window: HistorySegmentWindow): void {
    this.sizes.removeCompacted(window, this.#boundary);
    if (window.revision === window.compactRevision) this.#first = null;
    // Recompute the size limits of a history segment, which depend on the history's total size.
    this.#size(window);
  }

  #size(kept: HistorySegmentWindow): void {
    const { historySegmentRevisions, historySegmentBytes } = this.#limits;
    const revisions = kept.revision - kept.compactRevision;
    this.#revisionsMax = Math.max(historySegmentRevisions, revisions / PART_OF_REVISIONS);
    this.#bytesMax = Math.max(historySegmentBytes, this.sizes.bytes / PART_OF_BYTES);
  }
}

/** The range of revisions that can be read. */
export interface HistorySegmentWindow {
  readonly revision: Revision;
  readonly compactRevision: Revision;
}

/** Returns all history segments that have rows, newest first. */
export function storedSegments(engine: Engine): readonly Revision[] {
  const rows = engine.iterate({ ...tagRange(TAG_HISTORY), values: false });
  try {
    return [...historySegmentsAfter(engine.path, rows, toRevision(0))];
  } finally {
    rows.close();
  }
}

function newestSegment(engine: Engine): Revision | null {
  const rows = engine.iterate({ ...tagRange(TAG_HISTORY), values: false });
  try {
    return nextSegment(engine.path, rows);
  } finally {
    rows.close();
  }
}

/** Returns the segment of the next history row, or null after the last row. */
function nextSegment(path: string, rows: EngineIterator): Revision | null {
  const [row] = rows.next(1);
  if (row === undefined || row.key[0] !== TAG_HISTORY) return null;
  return decodeRow({ path, key: row.key }, row.key, decodeHistoryKey).segment;
}

/**
 * Yields the history segments that a read at `revision` needs, newest first: those with key
 * versions that were overwritten or deleted after that revision.
 * @param rows positioned at the first row of the history
 */
export function* historySegmentsAfter(
  path: string,
  rows: EngineIterator,
  revision: Revision,
): Generator<Revision, void> {
  for (let segment = nextSegment(path, rows); segment !== null; segment = nextSegment(path, rows)) {
    yield segment;
    if (segment <= revision + 1) return;
    rows.seek(historySegmentRange(segment).end);
  }
}

/**
 * Returns the range of the segments that were entirely superseded by the compact revision, or null
 * if there are none. Ranges of later compactions don't overlap it, because overlapping range
 * tombstones are expensive in RocksDB.
 *
 * It checks all remaining segments, not only those after the last compaction. That compaction had
 * to keep an older segment if the next was still empty, because nothing showed where the older one
 * ended. Once newer tombstones are gone, a version in such a segment would become visible again.
 * @param boundary every segment that began at or before this revision ended there
 */
function deadSegments(
  engine: Engine,
  { revision, compactRevision }: HistorySegmentWindow,
  boundary: Revision,
): KeyRange | null {
  const segments = storedSegments(engine);
  const isAllDead = revision === compactRevision;
  const last = segments.findIndex((segment) => segment <= compactRevision + 1);
  // Nothing can be deleted if all history segments begin after the compact revision.
  if (last < 0 && !isAllDead) return null;
  const isLastDead = boundary <= compactRevision && (segments[last] ?? revision) <= boundary;
  const newest = segments[isAllDead ? 0 : isLastDead ? last : last + 1];
  const oldest = segments.at(-1);
  if (newest === undefined || oldest === undefined) return null;
  return { start: historySegmentRange(newest).start, end: historySegmentRange(oldest).end };
}
