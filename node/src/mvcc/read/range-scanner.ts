/**
 * Reads one page of a range at any revision (etcd's `Range`), in time slices that let other work
 * run. It opens the current records before the history, so it can't miss a record that is
 * superseded in between. Afterwards it checks that the revision wasn't compacted meanwhile.
 */
import { setImmediate } from "node:timers/promises";
import {
  currentRange,
  eventKey,
  historyRange,
  type KeyRange,
  type Revision,
  TAG_EVENT,
  TAG_HISTORY,
  tagRange,
  toRevision,
  valueBytes,
} from "../../kv/index.ts";
import type { KeySize, KeyValue, ScanRequest, ScanResult } from "../../replica/index.ts";
import { HistoryCursor } from "../history/cursor.ts";
import type { Change } from "../history/past-versions.ts";
import { historySegmentsAfter } from "../history/segments.ts";
import { CurrentCursor, type CursorResult, MergedRows, type RowSource } from "./cursors.ts";
import { readPage } from "./page-builder.ts";
import { findRecentDeletes, growthOf, RecentDeletes, readRecentChanges } from "./recent-deletes.ts";
import { attachValues, type StoredRow } from "./records.ts";
import { type Opened, type OpenedPast, type StateViews, windowFailure } from "./state-views.ts";

/** How much a scan reads before it yields to the event loop. */
export interface ReaderOptions {
  /** Rows that a scan reads before it lets other work run. */
  readonly rowsPerSlice: number;
  /** Bytes that a scan reads before it lets other work run. */
  readonly bytesPerSlice: number;
  /** The number of rows that a scan reads at a time, across all history segments. */
  readonly historyRows: number;
  /**
   * A scan at a past revision is computed from the later events if they take at most this many
   * bytes. Otherwise it reads the history segments.
   */
  readonly recentEventBytes: number;
  /** Yields to the event loop, so that other work can run. */
  readonly defer: () => Promise<void>;
}

export const READER_DEFAULTS: ReaderOptions = {
  rowsPerSlice: 256,
  bytesPerSlice: 256 * 1024,
  historyRows: 64,
  recentEventBytes: 128 * 1024,
  defer: () => setImmediate(),
};

/** Minimum number of rows to read from a history segment at a time. */
const HISTORY_ROWS_MIN = 4;
/** The estimated iterator steps per key of a historical scan, used to size its time slices. */
const STEPS_PER_PAST_ROW = 8;

/** The number of rows that can be skipped for about the cost of reading one. */
const SKIPS_PER_ROW = 4;

/** The approximate size of a stored event with a short key. */
const EVENT_BYTES = 64;

type View = ReturnType<StateViews["open"]>;
type Past = OpenedPast & { readonly cursors: readonly RowSource[] };

/** A page whose large values are yet to be read. */
type StoredPage =
  | Extract<ScanResult, { readonly type: "failed" }>
  | (Omit<Extract<ScanResult, { readonly type: "page" }>, "rows"> & {
      readonly rows: readonly StoredRow[];
    });

export class RangeScanner {
  readonly #views: StateViews;
  readonly #options: ReaderOptions;
  readonly #assertOpen: () => void;
  readonly #ceiling: number;

  /** Creates a reader of key ranges that ignores versions newer than the revision `ceiling`. */
  constructor(
    views: StateViews,
    options: ReaderOptions,
    { assertOpen, ceiling }: { readonly assertOpen: () => void; readonly ceiling: number },
  ) {
    this.#ceiling = ceiling;
    this.#views = views;
    this.#options = options;
    this.#assertOpen = assertOpen;
  }

  async scan(request: ScanRequest): Promise<ScanResult> {
    const { revision, countMax, limit, grouping } = request;
    const countsMore = revision !== null && countMax > limit && grouping === undefined;
    if (!countsMore || this.#isPurged()) return await this.#scanPage(request);
    const page = await this.#scanPage({ ...request, countMax: 0 });
    if (page.type === "failed") return page;
    const count = page.more ? await this.#countRecent(request, revision) : page.rows.length;
    return count === null ? await this.#scanPage(request) : { ...page, count };
  }

  /** Returns the sizes of a range's first `max` keys, without reading their large values. */
  async sizes(range: KeyRange, max: number): Promise<readonly KeySize[]> {
    const { rows, stats } = this.#openCurrent(range, []);
    try {
      const bounds = { revision: stats.revision, rowsMax: max };
      const cursor = new CurrentCursor(this.#views.engine.path, rows, bounds);
      const sizes: KeySize[] = [];
      while (sizes.length < max) {
        const row = cursor.next();
        if (row === null) break;
        if (row === undefined) await this.#endSlice();
        else sizes.push({ key: row.key, bytes: row.key.length + valueBytes(row.record) });
      }
      return sizes;
    } finally {
      rows.close();
    }
  }

  #isPurged(): boolean {
    return Number.isFinite(this.#ceiling);
  }

  async #scanPage(request: ScanRequest): Promise<ScanResult> {
    for (;;) {
      const page = await this.#scanRows(request);
      if (page.type === "failed") return page;
      const rows = await this.#complete(page.rows, request);
      if (rows !== null) return { ...page, rows };
      const { revision, compactRevision } = this.#views.readStats();
      if (compactRevision <= page.revision) throw this.#views.lostValue(page.revision);
      if (request.revision !== null)
        return { type: "failed", code: "REVISION_COMPACTED", revision };
      // A compaction overtook this scan of the latest revision, so scan the newest one instead.
    }
  }

  async #scanRows(request: ScanRequest): Promise<StoredPage> {
    const opened: Opened = [];
    try {
      const view = this.#openCurrent(request, opened);
      const revision = request.revision ?? view.stats.revision;
      const code = windowFailure(view.stats, revision);
      if (code !== null) return { type: "failed", code, revision: view.stats.revision };
      const wanted = Math.max(request.limit + 1, request.countMax);
      const rowsMax = Math.min(wanted, this.#options.rowsPerSlice);
      const current = new CurrentCursor(this.#views.engine.path, view.rows, { revision, rowsMax });
      const { rowsPerSlice } = this.#options;
      const isLatest = revision === view.stats.revision;
      if (isLatest) return await this.#page(request, current, { revision, rowsPerSlice });
      const recent = this.#isPurged() ? null : this.#openRecent(request, revision, opened);
      const past = recent ?? this.#openHistory(request, revision, opened);
      if (past.stats.compactRevision > revision) {
        return { type: "failed", code: "REVISION_COMPACTED", revision: past.stats.revision };
      }
      const sources = this.#isPurged() ? past.cursors : [current, ...past.cursors];
      const merged = sources.at(-1) === current ? current : new MergedRows(sources);
      const next = (): CursorResult => {
        const row = merged.next();
        return row == null ? row : past.versions.resolve(row);
      };
      const pastRowsPerSlice = Math.ceil(rowsPerSlice / STEPS_PER_PAST_ROW);
      const source: RowSource = { next, skipTo: (key) => merged.skipTo(key) };
      return await this.#page(request, source, { revision, rowsPerSlice: pastRowsPerSlice });
    } finally {
      for (const rows of opened) rows.close();
    }
  }

  #openCurrent({ start, end }: KeyRange, opened: Opened): View {
    return this.#views.open({ ...currentRange(start, end), sharesMemory: true }, opened);
  }

  #openEvents(after: Revision, opened: Opened): View {
    const start = eventKey({ revision: toRevision(after + 1), sub: 0 });
    return this.#views.open({ start, end: tagRange(TAG_EVENT).end, sharesMemory: true }, opened);
  }

  /** Returns a range's changes since `revision`, or null if too many. Some may be compacted. */
  #changesSince(
    request: ScanRequest,
    revision: Revision,
    { rows, stats }: View,
  ): readonly Change[] | null {
    const bytesMax = this.#options.recentEventBytes;
    if ((stats.revision - revision) * EVENT_BYTES > bytesMax) return null;
    return readRecentChanges(this.#views.engine.path, rows, { ...request, revision, bytesMax });
  }

  /** Finds keys deleted after `revision` in the watch events. Null if there are too many. */
  #openRecent(request: ScanRequest, revision: Revision, opened: Opened): Past | null {
    const changes = this.#changesSince(request, revision, this.#openEvents(revision, opened));
    if (changes === null) return null;
    const deletes = findRecentDeletes(changes);
    const past = this.#views.openPast({ revision, ceiling: this.#ceiling }, opened);
    const cursors = deletes.length === 0 ? [] : [new RecentDeletes(past.versions, deletes)];
    return { ...past, cursors };
  }

  /**
   * Counts the keys at a recent revision without reading them: it counts the current ones, and
   * undoes the changes since. Returns null if that isn't possible.
   */
  async #countRecent(request: ScanRequest, revision: Revision): Promise<number | null> {
    const opened: Opened = [];
    try {
      const { rows, stats } = this.#openCurrent(request, opened);
      if (windowFailure(stats, revision) !== null) return null;
      const events = this.#openEvents(revision, opened);
      // Give up this count if a write came between opening the key and event iterators.
      if (events.stats.batches !== stats.batches) return null;
      const changes = this.#changesSince(request, revision, events);
      if (changes === null) return null;
      let keys = 0 - growthOf(changes);
      while (keys < request.countMax) {
        while (!rows.skipDeleted()) await this.#endSlice();
        const skipped = rows.skip(SKIPS_PER_ROW * this.#options.rowsPerSlice);
        if (skipped === 0) return keys;
        keys += skipped;
        await this.#endSlice();
      }
      return request.countMax;
    } finally {
      for (const rows of opened) rows.close();
    }
  }

  async #endSlice(): Promise<void> {
    await this.#options.defer();
    this.#assertOpen();
  }

  /**
   * Opens what a read at a past `revision` needs: a cursor for each history segment with later
   * changes, newest first, and a lookup for old versions that have no rows of their own.
   */
  #openHistory(request: ScanRequest, revision: Revision, opened: Opened): Past {
    const { path } = this.#views.engine;
    const whole = this.#views.open(tagRange(TAG_HISTORY), opened);
    const segments = [...historySegmentsAfter(path, whole.rows, revision)];
    const views = segments
      .filter((segment) => segment <= this.#ceiling)
      .map((segment) => {
        const range = historyRange(segment, request.start, request.end);
        return { segment, rows: this.#views.open(range, opened).rows };
      });
    const past = this.#views.openPast({ revision, ceiling: this.#ceiling }, opened);
    const rowsMax = Math.max(HISTORY_ROWS_MIN, Math.ceil(this.#options.historyRows / views.length));
    // Each move between shards adds a segment. Their batches are then too small to yield after each.
    const batchesPerSlice = Math.ceil(this.#options.rowsPerSlice / rowsMax);
    let batches = 0;
    const endsSlice = (): boolean => ++batches % batchesPerSlice === 0;
    const bounds = { past: past.versions, revision, rowsMax, endsSlice };
    return {
      ...past,
      cursors: views.map(
        ({ segment, rows }) => new HistoryCursor(path, rows, { segment, ...bounds }),
      ),
    };
  }

  async #page(
    request: ScanRequest,
    rows: RowSource,
    { revision, rowsPerSlice }: { readonly revision: Revision; readonly rowsPerSlice: number },
  ): Promise<StoredPage> {
    const endSlice = (): Promise<void> => this.#endSlice();
    const page = await readPage(request, rows, { rowsPerSlice, endSlice });
    return { type: "page", revision, ...page };
  }

  /** Reads the detached values of the rows, in time slices. Returns null if one is missing. */
  async #complete(
    rows: readonly StoredRow[],
    { allocate }: ScanRequest,
  ): Promise<readonly KeyValue[] | null> {
    const complete: KeyValue[] = [];
    while (complete.length < rows.length) {
      if (complete.length > 0) await this.#options.defer();
      this.#assertOpen();
      const part: StoredRow[] = [];
      for (let bytes = 0; ; ) {
        const row = rows[complete.length + part.length];
        if (row === undefined) break;
        bytes += valueBytes(row.record);
        if (part.length > 0 && bytes > this.#options.bytesPerSlice) break;
        part.push(row);
      }
      for (const record of attachValues(this.#views.engine, part, allocate)) {
        const key = rows[complete.length]?.key;
        if (key === undefined || record === undefined) return null;
        complete.push({ key, record });
      }
    }
    return complete;
  }
}
