/**
 * Reads the applied state on the main thread while the writer thread changes it. It never writes.
 *
 * One engine call or one iterator sees one consistent state. A read that needs two views opens the
 * current records before the history, so it can't miss a record that is superseded in between.
 * Afterwards it checks that the revision wasn't compacted meanwhile.
 */

import {
  currentKey,
  decisionKey,
  decodeDecision,
  decodeEventBlock,
  decodeEventKey,
  decodeLease,
  decodePart,
  decodeRecord,
  decodeRecordBlock,
  decodeRecordInBlock,
  EVENT_KEY_BYTES,
  type EventPosition,
  eventBytes,
  eventKey,
  firstRecordAt,
  type IdempotencyRecord,
  type KeyRange,
  type KvRecord,
  keyWithLease,
  LEASE_ID_MAX,
  leaseAt,
  leasedKey,
  leasedRange,
  leaseKey,
  type PreparedPart,
  partKey,
  type QueuedDecision,
  RECORDS_PER_BLOCK,
  type Revision,
  recordBlockKey,
  recordBlockRange,
  type StoredEvent,
  type StoredLease,
  type StoredRecord,
  TAG_EVENT,
  TAG_LEASE,
  tagRange,
  toRevision,
} from "../../kv/index.ts";
import type {
  EventsResult,
  GetResult,
  HistoryWindow,
  KeySize,
  LeaseRow,
  RecordPage,
  ScanRequest,
  ScanResult,
  ShardPosition,
  StateReader,
} from "../../replica/index.ts";
import type { Engine, EngineIterator, EngineRow } from "../engine.ts";
import { decodeRow, StorageError } from "../errors.ts";
import type { PastPoint } from "../history/past-versions.ts";
import { STATS_KEY, USERS_KEY } from "../meta.ts";
import { RangeScanner, READER_DEFAULTS, type ReaderOptions } from "./range-scanner.ts";
import { type FencedRead, ReadFence } from "./read-fence.ts";
import { attachValues, countWithin, READ_MS_MAX, type StoredRow } from "./records.ts";
import { type Opened, StateViews, windowFailure } from "./state-views.ts";

/** Limits on concurrent lease expiries count each 4 KiB of a lease's keys as one more lease. */
const KEY_BYTES_PER_WEIGHT = 4096;

/** Maximum size of the values that one `getMany` returns. */
export const READ_BYTES_MAX: number = 4 * 1024 * 1024;

const EMPTY = new Uint8Array(0);

/** Reads the state that the engine has, which may lack the overlay's changes. */
export type StoredReader = StateReader & Pick<Engine, "getCached">;

/** Implements the replica's `StateReader` port, which documents the methods. */
export class EngineReader implements StoredReader {
  readonly #engine: Engine;
  readonly #views: Readonly<Record<HistoryWindow, StateViews>>;
  readonly #options: ReaderOptions;
  readonly #scans = new Set<Promise<unknown>>();
  readonly #fence: ReadFence;
  #isClosed = false;

  constructor(engine: Engine, options: ReaderOptions = READER_DEFAULTS) {
    this.#engine = engine;
    this.#options = options;
    this.#views = {
      visible: new StateViews(engine, options.bytesPerSlice, "visible"),
      retained: new StateViews(engine, options.bytesPerSlice, "retained"),
    };
    this.#fence = new ReadFence(this.#views);
  }

  getMany(keys: readonly Uint8Array[]): readonly (KvRecord | undefined)[] {
    this.#assertOpen();
    const stored = keys.map(currentKey);
    const values = this.#engine.getMany(stored, READ_MS_MAX);
    const records = values.map((value, at) => this.#decode(stored[at] ?? EMPTY, value));
    return this.#completeMany(keys, records.slice(0, countWithin(records, READ_BYTES_MAX)));
  }

  getCached(keys: readonly Uint8Array[]): ReturnType<Engine["getCached"]> {
    this.#assertOpen();
    return this.#engine.getCached(keys);
  }

  getAt(key: Uint8Array, asked: Revision | null, window: HistoryWindow = "visible"): GetResult {
    this.#assertOpen();
    const read = { start: key, end: null, revision: asked };
    return this.#fence.get(read, (ceiling) => this.#getAt(this.#views[window], read, ceiling));
  }

  #getAt(
    views: StateViews,
    { start: key, revision: asked }: FencedRead,
    ceiling: number,
  ): GetResult {
    const location = currentKey(key);
    const [row, value] = this.#engine.getMany([STATS_KEY, location]);
    const stats = views.statsOf(row);
    const revision = asked ?? stats.revision;
    const code = windowFailure(stats, revision);
    if (code !== null) return { type: "failed", code, revision: stats.revision };
    const current = Number.isFinite(ceiling) ? undefined : this.#decode(location, value);
    // A read at the latest revision needs no history, since nothing was superseded after it.
    const isLatest = revision === stats.revision;
    if (current === undefined && isLatest) return { type: "absent", revision };
    const isCurrent = current !== undefined && current.modRevision <= revision;
    const stored = isCurrent ? current : historic(views, { key, revision, ceiling, current });
    const [record] =
      stored === null ? [null] : attachValues(this.#engine, [{ key, record: stored }]);
    if (isCurrent && record) return { type: "found", record, revision: stats.revision };
    const after = views.readStats();
    if (after.compactRevision > revision) {
      return { type: "failed", code: "REVISION_COMPACTED", revision: after.revision };
    }
    if (record === undefined) throw views.lostValue(revision);
    if (record === null) return { type: "absent", revision: stats.revision };
    return { type: "found", record, revision: stats.revision };
  }

  events(from: EventPosition, bytesMax: number, window: HistoryWindow = "visible"): EventsResult {
    this.#assertOpen();
    const views = this.#views[window];
    const opened: Opened = [];
    try {
      const { end } = tagRange(TAG_EVENT);
      const { rows, stats } = views.open({ start: eventKey(from), end }, opened);
      const { revision, compactRevision } = stats;
      if (from.revision < compactRevision) return { type: "compacted", revision: compactRevision };
      const source = { path: this.#engine.path, rows, latest: revision };
      return this.#fence.filter(from, readEvents(source, from, bytesMax));
    } finally {
      for (const rows of opened) rows.close();
    }
  }

  lease(id: bigint): LeaseRow | undefined {
    this.#assertOpen();
    const key = leaseKey(id);
    const [value] = this.#engine.getMany([key]);
    return value && this.#toLease({ key, value });
  }

  leases(from: bigint, max: number): readonly LeaseRow[] {
    this.#assertOpen();
    // Return nothing past the highest lease ID, where the encoded ID would wrap around to 0.
    if (from > LEASE_ID_MAX) return [];
    const range = { start: leaseKey(from), end: tagRange(TAG_LEASE).end };
    return firstRows(this.#engine, range, max).map((row) => this.#toLease(row));
  }

  #toLease({ key, value }: EngineRow): LeaseRow {
    const lease = decodeRow({ path: this.#engine.path, key }, value, decodeLease);
    return toLeaseRow(leaseAt(key), lease);
  }

  leasedKeys(lease: bigint, from: Uint8Array, max: number): readonly Uint8Array[] {
    this.#assertOpen();
    const range = { ...leasedRange(lease), start: leasedKey(lease, from), cached: true };
    const rows = firstRows(this.#engine, range, max);
    return rows.map(({ key }) => keyWithLease(key));
  }

  idempotencyRecord(number: number): IdempotencyRecord | undefined {
    this.#assertOpen();
    const key = recordBlockKey(number);
    const [block] = this.#engine.getMany([key]);
    if (block === undefined) return undefined;
    return decodeRow({ path: this.#engine.path, key }, block, (bytes) =>
      decodeRecordInBlock(bytes, number % RECORDS_PER_BLOCK),
    );
  }

  idempotencyRecords(from: number, max: number): RecordPage {
    this.#assertOpen();
    const blocksMax = Math.ceil(max / RECORDS_PER_BLOCK);
    const blocks = firstRows(this.#engine, recordBlockRange(from), blocksMax + 1);
    const records: IdempotencyRecord[] = [];
    let next = from;
    for (const { key, value } of blocks.slice(0, blocksMax)) {
      const block = decodeRow({ path: this.#engine.path, key }, value, decodeRecordBlock);
      records.push(...block.slice(Math.max(0, from - firstRecordAt(key))));
      next = firstRecordAt(key) + block.length;
    }
    return { records, next, more: blocks.length > blocksMax };
  }

  decisions(shard: number, after: number, max: number): readonly QueuedDecision[] {
    this.#assertOpen();
    const range = { start: decisionKey(shard, after + 1), end: decisionKey(shard + 1, 0) };
    return firstRows(this.#engine, range, max).map(({ key, value }) =>
      decodeRow({ path: this.#engine.path, key }, value, decodeDecision),
    );
  }

  users(): Uint8Array | undefined {
    this.#assertOpen();
    return this.#engine.getMany([USERS_KEY])[0];
  }

  preparedPart(id: number): PreparedPart | undefined {
    this.#assertOpen();
    const key = partKey(id);
    const [row] = this.#engine.getMany([key]);
    return row && decodeRow({ path: this.#engine.path, key }, row, decodePart);
  }

  async sizes(range: KeyRange, max: number): Promise<readonly KeySize[]> {
    this.#assertOpen();
    return await this.#track(this.#scanner("visible", Number.POSITIVE_INFINITY).sizes(range, max));
  }

  position(): ShardPosition {
    this.#assertOpen();
    return this.#fence.position();
  }

  /**
   * Reads one page of a range.
   * @throws StorageError CORRUPT, IO; CLOSED if closed meanwhile
   */
  async scan(request: ScanRequest): Promise<ScanResult> {
    this.#assertOpen();
    const { window = "visible" } = request;
    return await this.#track(
      this.#fence.scan(request, (ceiling) =>
        this.#scanner(window, ceiling, request.defer).scan(request),
      ),
    );
  }

  #scanner(window: HistoryWindow, ceiling: number, defer?: ScanRequest["defer"]): RangeScanner {
    const assertOpen = (): void => this.#assertOpen();
    const options = defer === undefined ? this.#options : { ...this.#options, defer };
    return new RangeScanner(this.#views[window], options, { assertOpen, ceiling });
  }

  async #track<T>(scan: Promise<T>): Promise<T> {
    this.#scans.add(scan);
    try {
      return await scan;
    } finally {
      this.#scans.delete(scan);
    }
  }

  /** Ends running scans with an error and rejects new reads; then the engine may be closed. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.allSettled(this.#scans);
  }

  /** Loads the large values of records. If one is gone, its key has changed and is reread. */
  #completeMany(
    keys: readonly Uint8Array[],
    records: readonly (StoredRecord | undefined)[],
  ): readonly (KvRecord | undefined)[] {
    if (records.every(isWhole)) return records;
    const rows: StoredRow[] = [];
    for (const [at, record] of records.entries()) {
      if (record !== undefined) rows.push({ key: keys[at] ?? EMPTY, record });
    }
    const complete = attachValues(this.#engine, rows);
    const late = rows[complete.length]?.record;
    const inTime = late === undefined ? records : records.slice(0, records.indexOf(late));
    let next = 0;
    return inTime.map((record, at) => {
      if (record === undefined) return undefined;
      const found = complete[next];
      next += 1;
      if (found !== undefined) return found;
      const views = this.#views.visible;
      const { compactRevision } = views.readStats();
      if (compactRevision <= record.modRevision) throw views.lostValue(record.modRevision);
      return this.#readAgain(keys[at] ?? EMPTY, record);
    });
  }

  /** Rereads a key whose large value's row is missing. An unchanged key means corruption. */
  #readAgain(key: Uint8Array, { modRevision }: StoredRecord): KvRecord | undefined {
    const stored = currentKey(key);
    const record = this.#decode(stored, this.#engine.getMany([stored])[0]);
    if (record?.modRevision !== modRevision) return this.#completeMany([key], [record])[0];
    const [found] = attachValues(this.#engine, [{ key, record }]);
    if (found === undefined) throw this.#views.visible.lostValue(modRevision);
    return found;
  }

  #decode(key: Uint8Array, value: Uint8Array | undefined): StoredRecord | undefined {
    if (value === undefined) return undefined;
    return decodeRow({ path: this.#engine.path, key }, value, decodeRecord);
  }

  #assertOpen(): void {
    if (this.#isClosed)
      throw new StorageError("CLOSED", `${this.#engine.path}: the reader is closed`);
  }
}

export function toLeaseRow(id: bigint, { keyBytes, ...lease }: StoredLease): LeaseRow {
  const weight = Math.floor(keyBytes / KEY_BYTES_PER_WEIGHT);
  return { id, ...lease, ...(weight > 1 && { weight }) };
}

function isWhole(record: StoredRecord | undefined): record is KvRecord | undefined {
  return record?.value !== null;
}

interface PastKey extends PastPoint {
  readonly key: Uint8Array;
  readonly current: StoredRecord | undefined;
}

/** Returns a key's version at a past revision, or null if there was none or it's compacted. */
function historic(views: StateViews, past: PastKey): StoredRecord | null {
  const { key, revision, current } = past;
  const opened: Opened = [];
  try {
    const { versions, stats } = views.openPast(past, opened);
    return stats.compactRevision > revision ? null : versions.find(key, current);
  } finally {
    for (const rows of opened) rows.close();
  }
}

/** The number of rows to read in one engine call. */
const ROWS_MAX = 1000;

/** Returns the first `max` rows of a range. */
function firstRows(engine: Engine, range: KeyRange, max: number): readonly EngineRow[] {
  const rows = engine.iterate(range);
  const found: EngineRow[] = [];
  try {
    while (found.length < max) {
      const batch = rows.next(Math.min(max - found.length, ROWS_MAX));
      if (batch.length === 0) break;
      found.push(...batch);
    }
  } finally {
    rows.close();
  }
  return found;
}

interface EventRows {
  /** The engine's directory, for error messages. */
  readonly path: string;
  /** An iterator positioned at the first block that can contain the wanted events. */
  readonly rows: EngineIterator;
  /** The store's revision in the iterator's view. */
  readonly latest: Revision;
}

/** Reads about `bytesMax` of events: whole revisions, or a part of one very large revision. */
function readEvents(source: EventRows, from: EventPosition, bytesMax: number): EventsResult {
  const events: (EventPosition & StoredEvent)[] = [];
  const endBefore = (revision: number): EventsResult => ({
    type: "events",
    events: events.filter((event) => event.revision < revision),
    next: { revision: toRevision(revision), sub: 0 },
  });
  const last = from.sub > 0 ? from.revision : source.latest;
  let bytes = 0;
  for (const event of eventsFrom(source, from)) {
    const { revision, sub } = event;
    if (revision > last) break;
    if (!("key" in event)) return endBefore(revision);
    if (bytes > bytesMax) {
      if (revision !== events[0]?.revision) return endBefore(revision);
      return { type: "events", events, next: { revision, sub } };
    }
    events.push(event);
    bytes += EVENT_KEY_BYTES + eventBytes(event.key);
  }
  return endBefore(last + 1);
}

/** Maximum empty rows of watch events per read. Each skip of revisions leaves one such row. */
const EMPTY_BLOCKS_MAX = 1024;

/** Yields stored events from a position on, or a bare position after many empty blocks. */
function* eventsFrom(
  { path, rows }: EventRows,
  { revision, sub }: EventPosition,
): Generator<EventPosition | (EventPosition & StoredEvent), void> {
  let emptyBlocks = 0;
  for (let [row] = rows.next(1); row !== undefined; [row] = rows.next(1)) {
    const location = { path, key: row.key };
    const events = decodeRow(location, row.value, decodeEventBlock);
    if (events.length === 0) emptyBlocks += 1;
    if (emptyBlocks > EMPTY_BLOCKS_MAX) yield decodeRow(location, row.key, decodeEventKey);
    yield* events.filter(
      (event) => event.revision > revision || (event.revision === revision && event.sub >= sub),
    );
  }
}
