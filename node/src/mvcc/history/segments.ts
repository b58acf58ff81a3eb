/**
 * The segments of the history (kv/key-space.ts): when the next one begins, and which of them a
 * reader or a compaction has to look at. A segment goes as a whole once nothing in it can be read
 * any more, in one step and without a look at its rows. Where segments are cut is no part of the
 * replicated state: replicas may differ in it.
 */
import {
  type ClusterSettings,
  decodeHistoryKey,
  historySegmentRange,
  type KeyRange,
  type Revision,
  TAG_HISTORY,
  tagRange,
  toRevision,
} from "../../kv/index.ts";
import { decodeRow } from "../decoding.ts";
import type { Engine, EngineIterator } from "../engine.ts";
import { HistorySizes } from "./sizes.ts";

export interface HistorySegmentLimits {
  /** A segment has at least so many revisions, unless it has its bytes before. */
  readonly historySegmentRevisions: number;
  /** A segment has at least so many bytes, unless it has its revisions before. */
  readonly historySegmentBytes: number;
}

/** No smaller: each segment costs a read in the past a seek. */
export const HISTORY_SEGMENT_DEFAULTS: HistorySegmentLimits = {
  historySegmentRevisions: 131_072,
  historySegmentBytes: 32 * 1024 * 1024,
};

/**
 * A segment may also have this part of all that is there, so that a history that is never compacted
 * has some dozens of segments and not thousands: each is one more seek of a read in the past.
 */
const PART_OF_WHOLE = 4;

/** The segment that what is superseded now goes to. */
export class CurrentSegment {
  readonly sizes: HistorySizes;
  readonly #limits: HistorySegmentLimits;
  /** Null: there is no history. */
  #first: Revision | null;
  /** A segment that began by then ended there. */
  #boundary = toRevision(0);
  #bytes = 0;
  #revisionsMax = 0;
  #bytesMax = 0;

  /** Continues the newest segment after a restart. */
  constructor(engine: Engine, limits: HistorySegmentLimits, kept: HistorySegmentWindow) {
    this.sizes = HistorySizes.load(engine);
    this.#limits = limits;
    // A segment whose records are all packed has no rows that are named after it.
    this.#first = this.sizes.newest ?? newestSegment(engine);
    this.#bytes = this.sizes.newestBytes;
    this.#size(kept);
  }

  /**
   * Its first revision, for what `kept.revision` supersedes. Ask once at each new revision: all
   * that one revision supersedes must be in one segment.
   */
  advance(kept: HistorySegmentWindow): void {
    const isFull =
      this.#first === null ||
      this.#first <= this.#boundary ||
      kept.revision - this.#first >= this.#revisionsMax ||
      this.#bytes >= this.#bytesMax;
    if (!isFull) return;
    this.#first = kept.revision;
    this.#bytes = 0;
    this.#size(kept);
  }

  /**
   * Values with an older encryption key are only in segments that end where the re-encryption did,
   * so that a compaction there removes all of them.
   */
  follow({ reencryption }: ClusterSettings): void {
    this.#boundary = reencryption?.revision ?? toRevision(0);
  }

  /** The segments that a compaction may remove, see `deadSegments`. */
  dead(engine: Engine, window: HistorySegmentWindow): KeyRange | null {
    return deadSegments(engine, window, this.#boundary);
  }

  /** @throws Error before the first `advance` */
  get first(): Revision {
    if (this.#first === null) throw new Error("no segment was begun");
    return this.#first;
  }

  /** Counts what was put into it. */
  add(bytes: number): void {
    this.#bytes += bytes;
    this.sizes.add(this.first, bytes);
  }

  /** A compaction removed what `dead` had returned. */
  forgetCompacted(window: HistorySegmentWindow): void {
    this.sizes.removeCompacted(window, this.#boundary);
    if (window.revision === window.compactRevision) this.#first = null;
  }

  #size(kept: HistorySegmentWindow): void {
    const { historySegmentRevisions, historySegmentBytes } = this.#limits;
    const revisions = kept.revision - kept.compactRevision;
    this.#revisionsMax = Math.max(historySegmentRevisions, revisions / PART_OF_WHOLE);
    this.#bytesMax = Math.max(historySegmentBytes, this.sizes.bytes / PART_OF_WHOLE);
  }
}

/** What of the past is kept. */
export interface HistorySegmentWindow {
  readonly revision: Revision;
  readonly compactRevision: Revision;
}

function newestSegment(engine: Engine): Revision | null {
  const rows = engine.iterate({ ...tagRange(TAG_HISTORY), values: false });
  try {
    return nextSegment(engine.path, rows);
  } finally {
    rows.close();
  }
}

/** The segment of the next row of the history; null behind it. */
function nextSegment(path: string, rows: EngineIterator): Revision | null {
  const [row] = rows.next(1);
  if (row === undefined || row.key[0] !== TAG_HISTORY) return null;
  return decodeRow({ path, key: row.key }, row.key, decodeHistoryKey).segment;
}

/**
 * Segments with something that was superseded after `revision`, newest first: in all but the last
 * everything was. Older ones hold nothing that is seen at `revision` or later.
 * @param rows placed at the first row of the history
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
 * The segments that a compaction may remove, as one range: in them everything was superseded by the
 * compact revision. Null when there is none. Ranges of later compactions do not overlap this one:
 * RocksDB keeps, for each part of overlapping ones, a list of all that cover it.
 *
 * It looks at all segments that are left, not only at those after the last compaction. That one had
 * to leave an older segment if the next segment was still empty, because nothing showed where the
 * older ended. Once newer tombstones are gone, a version in such a segment would be read again.
 * @param boundary a segment that began by this revision ended there
 */
function deadSegments(
  engine: Engine,
  { revision, compactRevision }: HistorySegmentWindow,
  boundary: Revision,
): KeyRange | null {
  const rows = engine.iterate({ ...tagRange(TAG_HISTORY), values: false });
  try {
    const segments = [...historySegmentsAfter(engine.path, rows, toRevision(0))];
    const isAllDead = revision === compactRevision;
    const last = segments.findIndex((segment) => segment <= compactRevision + 1);
    // Every segment begins after the compact revision: none ended by then.
    if (last < 0 && !isAllDead) return null;
    const isLastDead = boundary <= compactRevision && (segments[last] ?? revision) <= boundary;
    const newest = segments[isAllDead ? 0 : isLastDead ? last : last + 1];
    const oldest = segments.at(-1);
    if (newest === undefined || oldest === undefined) return null;
    return { start: historySegmentRange(newest).start, end: historySegmentRange(oldest).end };
  } finally {
    rows.close();
  }
}
