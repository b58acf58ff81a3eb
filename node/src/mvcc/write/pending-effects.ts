/**
 * Collects the effects of applied commands in one atomic batch and updates the state hash, like
 * etcd's `TxnWrite`. Later commands of the batch see the effects; readers don't before `write`. The
 * `StateMachine` decides when to write.
 *
 * This is a hot path: a put of 256 bytes takes about ten microseconds in all. Rows are encoded into
 * one reused buffer, which the batch copies. Records in the overlay are views on log entries.
 */
import { crc32 } from "node:zlib";
import {
  ATTACHED_VALUE_BYTES_MAX,
  type ClusterSettings,
  type CommandResult,
  currentKey,
  currentRange,
  decodeRecord,
  detach,
  type EffectSink,
  EVENT_BLOCK_FORMAT,
  EVENT_KEY_BYTES,
  type EventPosition,
  encodeRecord,
  eventBytes,
  eventKey,
  FIRST_SETTINGS,
  historyKey,
  historyKeyBytes,
  type IdempotencyMark,
  type KeyRange,
  type KvRecord,
  type LeaseEnd,
  type LeaseMarks,
  leaseKey,
  NO_LEASE,
  type PreparedPart,
  type QueuedDecision,
  type RangeDelete,
  type Revision,
  recordBytes,
  type StateView,
  type StoredEvent,
  type StoredLease,
  type StoredRecord,
  supersededValueKey,
  TAG_KEY,
  TOMBSTONE,
  toRevision,
  valueKey,
  withValue,
  writeEvent,
  writeEventKey,
  writeHistoryKey,
  writeRecord,
} from "../../kv/index.ts";
import type { Entry } from "../../raft/index.ts";
import type { LeaseChange } from "../../replica/index.ts";
import type { Engine, EngineBatch } from "../engine.ts";
import { corrupt, decodeRow } from "../errors.ts";
import {
  CurrentSegment,
  type HistorySegmentLimits,
  type HistorySegmentWindow,
  storedSegments,
} from "../history/segments.ts";
import {
  BATCHES_KEY,
  encodeSettings,
  encodeStats,
  HISTORY_SIZES_KEY,
  SETTINGS_KEY,
  STATS_KEY,
  type StateStats,
  USERS_KEY,
} from "../meta.ts";
import type { StoredRow } from "../read/records.ts";
import { currentRecords } from "../read/records.ts";
import { BatchRow, ScratchBuffer } from "./buffers.ts";
import type { IdempotencyFilter } from "./idempotency-filter.ts";
import type { HashSecret } from "./keyed-hash.ts";
import { type IdempotencyLimits, PendingIdempotency } from "./pending-idempotency.ts";
import { PendingLeases } from "./pending-leases.ts";
import { PendingLedger } from "./pending-ledger.ts";
import { type OverlayEntry, RecordOverlay } from "./record-overlay.ts";
import { type EffectKind, hashBytes, hashLease, hashNumber } from "./state-hash.ts";
import { SupersededRecords } from "./superseded-records.ts";

export interface EffectsOptions extends HistorySegmentLimits {
  /** Size of the cache of recently written records. */
  readonly recordCacheBytes: number;
  /** The hash table's secret, which keeps clients from choosing keys that are slow to look up. */
  readonly hashSecret: HashSecret;
  /** Size at which a stored block of events is full, which bounds what a reader must load. */
  readonly eventBlockBytes: number;
  /** Size at which a shared row of old key versions is closed. Historical reads load it whole. */
  readonly packedHistoryBytes: number;
  /** Maximum old key versions per revision in shared rows, which readers search linearly. */
  readonly packedChangesMax: number;
  /** The number of rows that a range delete reads at a time. */
  readonly rangeRowsMax: number;
  /** A range delete of more keys than this writes one range tombstone for all of them. */
  readonly pointTombstonesMax: number;
  /** Size of the separate batches in which a large delete writes the deleted keys' history. */
  readonly historyAheadBytes: number;
  /** Called before each revision's first change. If it throws, the state must be reopened. */
  readonly onRevision?: (revision: number, entry: Pick<StateView, "index" | "timestampMs">) => void;
  /** Called every few thousand keys while a command reads large ranges, which can take seconds. */
  readonly onProgress?: (() => void) | undefined;
  readonly idempotency: IdempotencyLimits;
  /** An empty filter, which is filled with the stored idempotency IDs and kept up to date. */
  readonly filter?: IdempotencyFilter;
}

/** After a range delete, the 8th scan starts a memtable flush, and the 24th waits for it. */
const SCANS_UNTIL_FLUSH = { started: 8, done: 24 } as const;

const KEYS_PER_PROGRESS = 4096;

const NO_REVISION = toRevision(0);
const FIRST_REVISION = toRevision(1);

/** IDs of the scratch buffer slices that every put uses (see ScratchBuffer.slice). */
const SLICES = {
  event: 0,
  hashed: 1,
  key: 2,
  record: 3,
} as const;

export class PendingEffects implements StateView, EffectSink {
  /** The state's stats. They are updated with each effect, and written with every batch. */
  readonly stats: StateStats;
  /** The term, index and proposal time of the log entry that is being applied. */
  term = 0;
  index = 0;
  timestampMs = 0;
  readonly #superseded: SupersededRecords;
  #settings = FIRST_SETTINGS;
  readonly #engine: Engine;
  readonly #batch: EngineBatch;
  /** An extra write batch, in which a large delete saves old versions before it takes effect. */
  readonly #ahead: EngineBatch;
  readonly #aheadBytes: number;
  readonly #onRevision: EffectsOptions["onRevision"];
  readonly #onProgress: EffectsOptions["onProgress"];
  /** The keys that were read from ranges and leases since the last write. */
  #scannedKeys = 0;
  /** The stats as they were last written to the engine. */
  #written: StateStats;
  readonly #scratch = new ScratchBuffer();
  /** An in-memory view of recently read or changed records, including unwritten changes. */
  readonly #overlay: RecordOverlay;
  readonly #segment: CurrentSegment;
  readonly #events: BatchRow;
  readonly #rangeRowsMax: number;
  readonly #pointTombstonesMax: number;
  readonly #leases: PendingLeases;
  readonly #idempotency: PendingIdempotency;
  readonly #ledger: PendingLedger;
  /** The index of the latest key change among the changes of its revision (etcd's `Sub`). */
  #sub = 0;
  /** The position of the next event, if a command has chosen it. */
  #next: EventPosition | null = null;
  /** The revision of the first event that isn't written yet, or 0. */
  #firstPending = 0;
  /** Whether the revision was raised since the last event, and that isn't written yet. */
  #hasSkipped = false;
  #hasPendingTombstone = false;
  /** The number of scans since the first unflushed range tombstone, or null if there is none. */
  #scansSinceTombstone: number | null = null;

  constructor(engine: Engine, stats: StateStats, options: EffectsOptions) {
    this.#engine = engine;
    this.#overlay = new RecordOverlay(options.recordCacheBytes, options.hashSecret);
    this.#segment = new CurrentSegment(engine, options, stats);
    this.#events = new BatchRow(eventKey, options.eventBlockBytes);
    this.#rangeRowsMax = options.rangeRowsMax;
    const batch = engine.createBatch();
    this.#batch = batch;
    this.#pointTombstonesMax = batch.canDeleteRange ? options.pointTombstonesMax : Infinity;
    this.#ahead = engine.createBatch();
    this.#onRevision = options.onRevision;
    this.#onProgress = options.onProgress;
    this.#aheadBytes = options.historyAheadBytes;
    this.#written = { ...stats };
    const to = { batch, scratch: this.#scratch, segment: this.#segment };
    this.#superseded = new SupersededRecords(to, options);
    this.#leases = new PendingLeases(engine, this.#batch);
    this.#idempotency = new PendingIdempotency(engine, batch, options);
    this.#ledger = new PendingLedger(engine, batch);
    this.stats = stats;
  }

  get settings(): ClusterSettings {
    return this.#settings;
  }

  /** Switches to new cluster settings in memory, without writing them. */
  follow(settings: ClusterSettings): void {
    this.#settings = settings;
    this.#segment.follow(settings);
  }

  changeSettings(settings: ClusterSettings): void {
    if (settings.sharding !== this.#settings.sharding) this.stats.shardingIndex = this.index;
    this.follow(settings);
    const row = encodeSettings(settings);
    this.#hashMarked("settings", row);
    this.putMeta(SETTINGS_KEY, row);
  }

  storeUsers(sealed: Uint8Array): void {
    this.#hashMarked("users", sealed);
    this.putMeta(USERS_KEY, sealed);
  }

  get revision(): Revision {
    return this.stats.revision;
  }

  get compactRevision(): Revision {
    return this.stats.compactRevision;
  }

  get leaseClockMs(): number {
    return this.stats.leaseClockMs;
  }

  /** The number of row changes that are waiting to be written. */
  get operations(): number {
    return this.#batch.operations;
  }

  /** The number of bytes that are waiting to be written. */
  get bytes(): number {
    return this.#batch.bytes + this.#events.bytes + this.#superseded.bytes;
  }

  /** Loads uncached records in one engine call, for the `get`s that follow. */
  prefetch(keys: readonly Uint8Array[]): void {
    const missing = keys.map((key) => this.#overlay.find(key)).filter(({ isKnown }) => !isKnown);
    if (missing.length > 0) this.#load([...new Set(missing)]);
  }

  get(key: Uint8Array): StoredRecord | undefined {
    const entry = this.#overlay.find(key);
    if (!entry.isKnown) this.#load([entry]);
    return entry.record;
  }

  /** Iterates over a range in the engine. It doesn't see pending changes, so write them first. */
  range(start: Uint8Array, end: Uint8Array): Iterable<StoredRow> {
    this.#countScan();
    return this.#reporting(
      currentRecords(this.#engine, currentRange(start, end), this.#rangeRowsMax),
    );
  }

  *#reporting(rows: Iterable<StoredRow>): Iterable<StoredRow> {
    for (const row of rows) {
      this.#scannedKeys += 1;
      if (this.#scannedKeys % KEYS_PER_PROGRESS === 0) this.#onProgress?.();
      yield row;
    }
  }

  /**
   * Counts scans since a range delete, and flushes the memtable after enough of them. Until then,
   * each scan steps over all deleted rows, and one transaction can have thousands of scans.
   */
  #countScan(): void {
    if (this.#scansSinceTombstone === null) return;
    this.#scansSinceTombstone += 1;
    const waits = this.#scansSinceTombstone === SCANS_UNTIL_FLUSH.done;
    if (waits || this.#scansSinceTombstone === SCANS_UNTIL_FLUSH.started)
      this.#engine.suggestFlush(waits);
    if (waits) this.#scansSinceTombstone = null;
  }

  /**
   * Reads a large value from the engine, not from pending writes.
   * @throws StorageError CORRUPT
   */
  detachedValue(key: Uint8Array, modRevision: Revision): Uint8Array {
    const [value] = this.#engine.getMany([valueKey(key, modRevision)]);
    if (value !== undefined) return value;
    throw corrupt(this.#engine.path, `a current value of revision ${modRevision} is missing`);
  }

  lease(id: bigint): StoredLease | undefined {
    return this.#leases.get(id);
  }

  get leases(): number {
    return this.#leases.size;
  }

  leasesOf(creator: string): number {
    return this.#leases.sizeOf(creator);
  }

  /** Iterates over a lease's keys in the engine. It doesn't see pending changes. */
  leased(id: bigint): Iterable<{ readonly key: Uint8Array; readonly record: StoredRecord }> {
    return this.#reporting(this.#leases.keysOf(id, this.#rangeRowsMax));
  }

  put(key: Uint8Array, record: KvRecord, previous: StoredRecord | undefined): void {
    const { scratch, bytes } = this.#reserve(key, record, previous);
    const eventEnd = this.#putEvent(record.modRevision, {
      type: "put",
      key,
      previousRevision: previous?.modRevision ?? NO_REVISION,
    });
    const hashedEnd = writeRecord(scratch, eventEnd, record);
    this.#hash(scratch.slice(SLICES.hashed, 0, hashedEnd));
    const stored = this.#detachLarge(key, record);
    const recordEnd = stored === record ? hashedEnd : writeRecord(scratch, eventEnd, stored);
    bytes[recordEnd] = TAG_KEY;
    bytes.set(key, recordEnd + 1);
    const keyEnd = recordEnd + 1 + key.length;
    this.#batch.put(
      scratch.slice(SLICES.key, recordEnd, keyEnd),
      scratch.slice(SLICES.record, eventEnd, recordEnd),
    );
    if (previous === undefined) this.stats.keys += 1;
    else {
      const old = { supersededBy: record.modRevision, key, record: previous };
      this.#superseded.replace(keyEnd, old, this.#sub);
    }
    this.#leases.move(key, previous?.lease ?? NO_LEASE, record.lease);
    this.#overlay.change(key, stored);
  }

  delete(key: Uint8Array, revision: Revision, previous: StoredRecord): void {
    this.#batch.delete(this.#noteDelete(key, revision, previous));
    this.#overlay.delete(key);
  }

  /**
   * Deletes one key as part of a range delete. Large deletes write a range tombstone, which scans
   * can seek past. Small ones write a tombstone per key, because RocksDB can't pause while it steps
   * over the memtable rows, and all their versions, that a range tombstone covers.
   */
  deleteInRange(key: Uint8Array, of: RangeDelete, previous: StoredRecord): void {
    const row = this.#noteDelete(key, of.revision, previous);
    if (of.deleted < this.#pointTombstonesMax) {
      this.#batch.delete(row);
      this.#overlay.delete(key);
    } else if (of.deleted === this.#pointTombstonesMax) {
      const { start, end } = currentRange(of.start, of.end);
      this.#batch.deleteRange(start, end);
      this.#overlay.deleteRange(of);
      this.#hasPendingTombstone = true;
    }
  }

  /**
   * Records a delete's event and history. The caller must still remove the current record.
   * @returns the key of that record's row, in the scratch buffer
   */
  #noteDelete(key: Uint8Array, revision: Revision, previous: StoredRecord): Uint8Array {
    const { scratch, bytes } = this.#reserve(key, previous, previous);
    const eventEnd = this.#putEvent(revision, {
      type: "delete",
      key,
      previousRevision: previous.modRevision,
    });
    this.#hash(scratch.slice(SLICES.event, 0, eventEnd));
    bytes[eventEnd] = TAG_KEY;
    bytes.set(key, eventEnd + 1);
    const keyEnd = eventEnd + 1 + key.length;
    const history = this.#historyBatch(revision);
    // RocksDB inserts rows faster in their order, which is newest first. But if this revision has
    // also put the key, both rows have one key, and the tombstone must replace the record.
    const isOlder = previous.modRevision < revision;
    if (!isOlder) this.#superseded.add(keyEnd, { key, record: previous }, history);
    const segment = this.#segment.first;
    const tombstoneEnd = writeHistoryKey(scratch, keyEnd, { segment, key, revision });
    history.put(scratch.slice(SLICES.record, keyEnd, tombstoneEnd), TOMBSTONE);
    if (isOlder) this.#superseded.add(keyEnd, { key, record: previous }, history);
    if (this.#ahead.bytes >= this.#aheadBytes) this.#writeAhead();
    this.stats.keys -= 1;
    this.#leases.move(key, previous.lease, NO_LEASE);
    return scratch.slice(SLICES.key, eventEnd, keyEnd);
  }

  /**
   * Returns the write batch for a deleted key's history rows. A large delete writes them early, in
   * separate batches, to bound its memory. They stay invisible, because readers already ignore
   * history that is newer than their view of the current records. After a crash, the committed
   * entry is applied again and writes the same rows.
   */
  #historyBatch(revision: Revision): EngineBatch {
    if (this.#batch.bytes < this.#aheadBytes) return this.#batch;
    return revision === this.#firstPending ? this.#ahead : this.#batch;
  }

  /** Writes the history rows of a large delete early, without advancing the stored revision. */
  #writeAhead(): void {
    // Store the history segments' sizes, so that a restart doesn't append to an older segment.
    const sizes = this.#segment.sizes.takeRow();
    if (sizes !== null) this.#ahead.put(HISTORY_SIZES_KEY, sizes);
    this.stats.batches += 1;
    this.#ahead.increment(BATCHES_KEY);
    this.#ahead.put(STATS_KEY, encodeStats({ ...this.#written, batches: this.stats.batches }));
    this.#engine.write(this.#ahead, { sync: false });
  }

  /**
   * Replaces a key's stored value with its re-encrypted form. The value stays inside its record or
   * in its separate row, because readers may expect it there.
   */
  replaceValue(key: Uint8Array, value: Uint8Array, previous: StoredRecord): void {
    this.#hashMarked("reencrypted", key);
    this.#hash(value);
    const record = withValue(previous, value);
    const isDetached = previous.value === null;
    const stored = isDetached ? detach(record) : record;
    if (isDetached) this.#batch.put(valueKey(key, record.modRevision), value);
    const { scratch, bytes } = this.#reserve(key, stored, undefined);
    const recordEnd = writeRecord(scratch, 0, stored);
    bytes[recordEnd] = TAG_KEY;
    bytes.set(key, recordEnd + 1);
    this.#batch.put(
      scratch.slice(SLICES.key, recordEnd, recordEnd + 1 + key.length),
      scratch.slice(SLICES.record, 0, recordEnd),
    );
    this.#overlay.change(key, stored);
  }

  grantLease(id: bigint, lease: Omit<StoredLease, "keyBytes">): void {
    this.stats.hash = hashLease(this.stats.hash, id, this.#leases.grant(id, lease));
  }

  markLease(id: bigint, marks: LeaseMarks): void {
    this.stats.hash = hashLease(this.stats.hash, id, this.#leases.mark(id, marks));
  }

  advanceLeaseClock(clockMs: number): void {
    this.stats.leaseClockMs = Math.max(this.stats.leaseClockMs, clockMs);
    this.stats.hash = hashNumber(this.stats.hash, "leaseClock", this.stats.leaseClockMs);
  }

  endLease(id: bigint, why: LeaseEnd): void {
    this.#leases.end(id, why);
    this.#hashMarked("lease", leaseKey(id));
  }

  recordOf(mark: IdempotencyMark): number | null {
    return this.#idempotency.find(mark);
  }

  remember(mark: IdempotencyMark, result: CommandResult): void {
    this.#hashMarked("idempotency", this.#idempotency.add(mark, result, this.timestampMs));
  }

  takeLeaseChanges(): readonly LeaseChange[] {
    return this.#leases.takeChanges();
  }

  compact(compactRevision: Revision): void {
    this.stats.compactRevision = compactRevision;
    this.stats.hash = hashNumber(this.stats.hash, "compaction", compactRevision);
  }

  /**
   * Adds a membership change to the state hash. If it's the log's first entry, which creates the
   * cluster, this also sets the empty store's revision to 1.
   */
  changeMembers({ index, data }: Entry): void {
    if (index === 1) this.skipTo(FIRST_REVISION, { keepsHistory: true });
    this.#hashMarked("configuration", data);
  }

  skipTo(revision: Revision, { keepsHistory }: { readonly keepsHistory: boolean }): void {
    if (!keepsHistory) {
      this.compact(revision);
      // Keep no history before `revision`, because this store never had the skipped revisions.
      this.stats.retainedRevision = revision;
    }
    this.#advance(revision);
    this.#hasSkipped = true;
  }

  orderNext(position: EventPosition): void {
    this.#next = position;
  }

  parts(): readonly PreparedPart[] {
    return this.#ledger.parts;
  }

  storePart(part: PreparedPart): void {
    this.#ledger.storePart(part);
  }

  dropPart(id: number): void {
    this.#ledger.dropPart(id);
  }

  enqueue(shard: number, queued: QueuedDecision): void {
    this.#hashMarked("decision", this.#ledger.enqueue(shard, queued));
  }

  dequeue(shard: number, revision: number): void {
    this.#ledger.dequeue(shard, revision);
  }

  resumeRevision(changes: number): void {
    this.#sub = changes - 1;
    this.#segment.resume(this.stats);
  }

  load(key: Uint8Array, record: KvRecord | undefined, previous: StoredRecord | undefined): void {
    this.#hashMarked("loaded", key);
    if (previous !== undefined) {
      // Move the overwritten record to the history, so that a compaction frees its large value.
      this.#reserve(key, previous, previous);
      this.#superseded.add(0, { key, record: previous }, this.#batch);
    }
    if (record === undefined) {
      const position = { segment: this.#segment.first, key, revision: this.revision };
      this.#batch.put(historyKey(position), TOMBSTONE);
      this.#batch.delete(currentKey(key));
      this.#overlay.delete(key);
    } else {
      this.#hash(encodeRecord(record));
      const stored = this.#detachLarge(key, record);
      if (stored !== record) this.#revive(valueKey(key, record.modRevision));
      this.#batch.put(currentKey(key), encodeRecord(stored));
      this.#overlay.change(key, stored);
    }
    this.stats.keys += Number(record !== undefined) - Number(previous !== undefined);
    this.#leases.move(key, previous?.lease ?? NO_LEASE, record?.lease ?? NO_LEASE);
  }

  /** Cancels the pending deletion of a large value that an import has stored again. */
  #revive(location: Uint8Array): void {
    if (this.#engine.getMany([location])[0] === undefined) return;
    for (const segment of storedSegments(this.#engine)) {
      this.#batch.delete(supersededValueKey(segment, location));
    }
  }

  addEvent(event: StoredEvent): void {
    const { bytes } = this.#scratch.reserve(EVENT_KEY_BYTES + eventBytes(event.key));
    this.#hash(bytes.subarray(0, this.#putEvent(this.revision, event)));
  }

  #hashMarked(kind: EffectKind, data: Uint8Array): void {
    this.stats.hash = hashBytes(this.stats.hash, kind, data);
  }

  /** Adds a metadata row, which is written together with the pending effects. */
  putMeta(key: Uint8Array, value: Uint8Array): void {
    this.#batch.put(key, value);
  }

  /** Returns the history segments that a compaction may remove, or null if there are none. */
  deadSegments(): KeyRange | null {
    return this.#segment.dead(this.#engine, this.#retained());
  }

  /** Records that the compacted history segments were deleted. */
  forgetCompacted(): void {
    this.#segment.forgetCompacted(this.#retained());
  }

  #retained(): HistorySegmentWindow {
    return { revision: this.revision, compactRevision: this.stats.retainedRevision };
  }

  get historyBytes(): number {
    return this.#segment.sizes.bytes;
  }

  /** Returns the revision to compact at to leave at most `bytesMax` of history, or 0 if it fits. */
  historyBeyond(bytesMax: number): number {
    return this.#segment.sizes.revisionBeyond(bytesMax, this.stats.revision);
  }

  /** Writes everything pending together with the stats, atomically. */
  write(options: { readonly sync: boolean }): void {
    if (this.#ahead.operations > 0) this.#writeAhead();
    this.#written = { ...this.stats };
    this.#events.close(this.#batch);
    if (this.#hasSkipped) {
      // Write an empty event block, because the newest block must have the latest revision.
      const key = eventKey({ revision: this.revision, sub: 0 });
      this.#batch.put(key, Uint8Array.of(EVENT_BLOCK_FORMAT));
    }
    [this.#hasSkipped, this.#firstPending] = [false, 0];
    this.#scannedKeys = 0;
    this.#superseded.close();
    this.#leases.write();
    this.#idempotency.write();
    const sizes = this.#segment.sizes.takeRow();
    if (sizes !== null) this.#batch.put(HISTORY_SIZES_KEY, sizes);
    this.stats.batches += 1;
    this.#batch.increment(BATCHES_KEY);
    this.#batch.put(STATS_KEY, encodeStats(this.stats));
    this.#engine.write(this.#batch, options);
    if (this.#hasPendingTombstone) this.#scansSinceTombstone ??= 0;
    this.#hasPendingTombstone = false;
  }

  resizeCache(bytes: number): void {
    this.#overlay.resize(bytes);
  }

  /** Frees the records that were cached for reads. Call it only when no writes are pending. */
  forget(): void {
    this.#overlay.settle();
    this.#leases.forget();
  }

  /** Fills entries of the overlay from the engine. */
  #load(entries: readonly OverlayEntry[]): void {
    const keys = entries.map(({ key }) => currentKey(key));
    const rows = this.#engine.getMany(keys);
    for (const [at, entry] of entries.entries()) {
      const location = { path: this.#engine.path, key: keys[at] ?? entry.key };
      const row = rows[at];
      entry.record = row && decodeRow(location, row, decodeRecord);
      entry.isKnown = true;
    }
  }

  /** Reserves buffer space for all rows of one change: event, record, key and history. */
  #reserve(
    key: Uint8Array,
    record: StoredRecord,
    previous: StoredRecord | undefined,
  ): { readonly scratch: ScratchBuffer; readonly bytes: Uint8Array } {
    const history = previous === undefined ? 0 : historyKeyBytes(key) + recordBytes(previous);
    const current = 1 + key.length + recordBytes(record);
    this.#scratch.reserve(EVENT_KEY_BYTES + eventBytes(key) + current + history);
    return { scratch: this.#scratch, bytes: this.#scratch.bytes };
  }

  /** Encodes a watch event at the start of the scratch buffer, and adds it to the batch. */
  #putEvent(revision: Revision, event: StoredEvent): number {
    this.#advance(revision);
    if (this.#next?.revision === revision) this.#sub = this.#next.sub;
    this.#next = null;
    this.#hasSkipped = false;
    this.#firstPending ||= revision;
    const position = { revision, sub: this.#sub };
    const eventEnd = writeEvent(this.#scratch, writeEventKey(this.#scratch, 0, position), event);
    const isFull = this.#events.add(position, this.#scratch.slice(SLICES.event, 0, eventEnd));
    if (isFull) this.#events.close(this.#batch);
    return eventEnd;
  }

  #advance(revision: Revision): void {
    if (revision === this.stats.revision) {
      this.#sub += 1;
      return;
    }
    this.#onRevision?.(revision, this);
    this.#sub = 0;
    this.stats.revision = revision;
    this.#segment.advance(this.stats);
  }

  /**
   * Puts a large value into a row of its own, where it stays.
   * @returns the record to store
   */
  #detachLarge(key: Uint8Array, record: KvRecord): StoredRecord {
    if (record.value.length <= ATTACHED_VALUE_BYTES_MAX) return record;
    this.#batch.put(valueKey(key, record.modRevision), record.value);
    return detach(record);
  }

  #hash(bytes: Uint8Array): void {
    this.stats.hash = crc32(bytes, this.stats.hash);
  }
}
