/**
 * The latest changes of the state, in the main thread's memory. Small commands are applied here
 * first, with the same `applyCommand` as everywhere else, and clients get their responses. The
 * writer thread applies the same entries to the engine later (storage/write-behind.ts).
 *
 * The engine is never ahead of an overlay that has changes: the overlay is reset before the writer
 * thread applies an entry that it hasn't seen. So a key without a change here has the same record
 * in the engine, whichever of the overlay's entries the engine has reached.
 *
 * Changes that the engine has stay for a while, as a cache of the keys that are updated often.
 */
import { crc32 } from "node:zlib";
import {
  ATTACHED_VALUE_BYTES_MAX,
  applyCommand,
  type ClusterSettings,
  type Command,
  type CommandResult,
  changesParticipant,
  currentKey,
  decodeCommand,
  decodeLease,
  decodeRecord,
  deletionBytesMax,
  detach,
  type EffectSink,
  EVENT_KEY_BYTES,
  encodeIdempotencyRecord,
  eventBytes,
  type IdempotencyMark,
  type KvRecord,
  keysRead,
  type LeaseMarks,
  leasedPuts,
  leaseKey,
  ledgerOf,
  NO_LEASE,
  type Revision,
  readsRange,
  recordBytes,
  type StateView,
  type StoredLease,
  type StoredRecord,
  toBound,
  toRevision,
  unstamped,
  valueKey,
  withValue,
  writeEvent,
  writeEventKey,
  writeRecord,
} from "../../kv/index.ts";
import type { Entry } from "../../raft/index.ts";
import type {
  Applied,
  AppliedChange,
  LeaseChange,
  ProposalResult,
  StateSummary,
} from "../../replica/index.ts";
import type { Engine } from "../engine.ts";
import { decodeIdempotencyStats, HASH_CHECKPOINT_ENTRIES, IDEMPOTENCY_KEY } from "../meta.ts";
import { ScratchBuffer } from "../write/buffers.ts";
import type { IdempotencyFilter } from "../write/idempotency-filter.ts";
import { hashBytes, hashLease, hashNumber } from "../write/state-hash.ts";
import { ShortRanges } from "./short-ranges.ts";

/** A put or delete of one key. */
export interface OverlayChange extends AppliedChange {
  previous: StoredRecord | undefined;
  /** The key's change before this one, or null once the engine has this one. */
  earlier: OverlayChange | null;
  /** The memory that is freed when this change is evicted. */
  readonly bytes: number;
}

export interface OverlayOptions {
  /** Reads stored rows without waiting for the disk, like `Engine.getCached`. It never throws. */
  readonly getCached: Engine["getCached"];
  readonly filter: Pick<IdempotencyFilter, "mayHave">;
  /** Identifies this run of the process. Results are returned only for commands it proposed. */
  readonly origin: number;
  /** Maximum number of keys that the commands of one `apply` may name. */
  readonly keysMax: number;
  /** Changes that the engine has are evicted while all changes take more memory than this. */
  readonly cacheBytes: number;
}

/** The estimated heap size of a change with its record, apart from the key and the value. */
const CHANGE_BYTES = 640;
const SLAB_BYTES = 64 * 1024;
const NO_REVISION = toRevision(0);

/** The commands that need only single rows, unless `readsRange` says otherwise. */
const SMALL_COMMANDS: ReadonlySet<Command["type"]> = new Set([
  "put",
  "delete",
  "batch",
  "transaction",
  "readOnlyTransaction",
  "reject",
  "grantLease",
  "checkpointLeases",
]);

function isSmall(command: Command, settings: ClusterSettings): boolean {
  if (command.type !== "shard") return SMALL_COMMANDS.has(command.type) && !readsRange(command);
  const { step } = command;
  return step.type === "reserve" ? !changesParticipant(settings, step) : step.type === "advance";
}

type Decoded = ReturnType<typeof decodeCommand>;
type Prepared = Decoded & { readonly entry: Entry };

/** A lease as the entry at `index` left it. Undefined means that there's no such lease. */
interface KnownLease {
  readonly lease: StoredLease | undefined;
  readonly index: number;
}

export class Overlay implements StateView, EffectSink {
  /** The state after the last entry that was applied here or by the writer thread. */
  summary: StateSummary;
  /** The state that the engine has at least reached. */
  written: StateSummary;
  /** The changes that the engine may not have yet, oldest first. */
  unwritten: OverlayChange[] = [];
  /** The total memory of all entries that were ever applied here. It only grows. */
  appliedBytes = 0;
  /** Replaced at each reset, because the writer thread's changes don't pass through here. */
  shortRanges: ShortRanges = new ShortRanges();

  // The state as the command that is being applied sees it.
  revision: Revision = NO_REVISION;
  leases = 0;
  leaseClockMs = 0;
  index = 0;
  term = 0;
  timestampMs = 0;
  #keys = 0;
  #hash = 0;
  #sub = 0;

  readonly #options: OverlayOptions;
  readonly #scratch = new ScratchBuffer();
  /** Each key's latest change, by the key as a Latin-1 string. */
  #latest = new Map<string, OverlayChange>();
  /** The changes that the engine has and that are kept as a cache, oldest first. */
  #cached: OverlayChange[] = [];
  #changeBytes = 0;
  #cacheBytes: number;
  /** The stored records that the current `apply` has read, of keys without a change. */
  #loaded: Map<string, StoredRecord | undefined> | null = null;
  /** The leases that unwritten entries have read or changed. */
  #leases = new Map<bigint, KnownLease>();
  #leaseChanges: LeaseChange[] = [];
  /** The idempotency IDs that unwritten entries have added, with those entries' indexes. */
  #ids = new Map<string, number>();
  /** The time of the latest idempotency record, or null until it's read from the engine. */
  #idempotencyClockMs: number | null = null;
  /** The buffer that entries are copied into, and how much of it is used. */
  #slab = new ArrayBuffer(0);
  #slabBytes = 0;
  /** The size of the entries since the last change, which the next change keeps in memory. */
  #unchargedBytes = 0;
  /** The last key that was converted to a string, which a command usually names several times. */
  #lastKey: Uint8Array | null = null;
  #lastName = "";

  constructor(summary: StateSummary, options: OverlayOptions) {
    this.#options = options;
    this.#cacheBytes = options.cacheBytes;
    this.summary = summary;
    this.written = summary;
  }

  /** Whether the engine may lack entries that were applied here. */
  get isAhead(): boolean {
    return this.summary.appliedIndex > this.written.appliedIndex;
  }

  /** Returns the latest change of a key that is still in memory. */
  latestOf(key: Uint8Array): OverlayChange | undefined {
    return this.#latest.size === 0 ? undefined : this.#latest.get(toBound(key));
  }

  /** The leases that may differ from the engine's. */
  get knownLeases(): ReadonlyMap<bigint, KnownLease> {
    return this.#leases;
  }

  /** Forgets everything, and continues from a state that the engine has. */
  reset(summary: StateSummary): void {
    if (this.isAhead) throw new Error("the overlay is reset before the engine has its changes");
    this.summary = summary;
    this.written = summary;
    this.#idempotencyClockMs = null;
    this.shortRanges = new ShortRanges();
    if (this.#leases.size > 0) this.#leases = new Map();
    if (this.#cached.length === 0) return;
    this.#latest = new Map();
    this.#cached = [];
    this.#changeBytes = 0;
  }

  /** Changes `cacheBytes`, and evicts what no longer fits. */
  resizeCache(bytes: number): void {
    this.#cacheBytes = bytes;
    this.markWritten(this.written);
  }

  /** Records that the engine has reached a state that was applied here. */
  markWritten(summary: StateSummary): void {
    this.written = summary;
    const end = this.unwritten.findIndex(({ revision }) => revision > summary.revision);
    for (const change of this.unwritten.splice(0, end < 0 ? this.unwritten.length : end)) {
      change.earlier = null;
      change.previous = undefined;
      this.#cached.push(change);
    }
    let evicted = 0;
    for (const change of this.#cached) {
      if (this.#changeBytes <= this.#cacheBytes) break;
      if (this.#latest.get(change.order) === change) this.#latest.delete(change.order);
      this.#changeBytes -= change.bytes;
      evicted += 1;
    }
    this.#cached.splice(0, evicted);
    for (const [id, { index }] of this.#leases) {
      if (index <= summary.appliedIndex) this.#leases.delete(id);
    }
    for (const [id, index] of this.#ids) if (index <= summary.appliedIndex) this.#ids.delete(id);
  }

  /**
   * Applies the entries that follow the applied index, or none of them.
   * @returns null if one of them isn't small, may be a retry, or needs a row from the disk
   */
  apply(entries: readonly Entry[]): Applied | null {
    const commands = this.#prepare(entries);
    if (commands === null) return null;
    const before = this.summary;
    let { checkpoint, appliedIndex } = before;
    const first = this.unwritten.length;
    const proposalResults: ProposalResult[] = [];
    this.revision = before.revision;
    this.leases = before.leases;
    this.leaseClockMs = before.leaseClockMs;
    this.#keys = before.keys;
    this.#hash = before.hash;
    for (const { entry, header, command } of commands) {
      this.#begin(entry, header.timestampMs);
      const result = applyCommand(this, this, command);
      if (header.origin === this.#options.origin) {
        proposalResults.push({ sequence: header.sequence, result });
      }
      appliedIndex = entry.index;
      if (appliedIndex % HASH_CHECKPOINT_ENTRIES === 0) {
        checkpoint = { index: appliedIndex, hash: this.#hash };
      }
    }
    this.#loaded = null;
    const summary = {
      appliedIndex,
      appliedTerm: before.appliedTerm,
      revision: this.revision,
      compactRevision: before.compactRevision,
      keys: this.#keys,
      leases: this.leases,
      hash: this.#hash,
      leaseClockMs: this.leaseClockMs,
      checkpoint,
      settings: before.settings,
    };
    this.summary = summary;
    const leases = this.#leaseChanges.splice(0);
    const changes = { after: before.revision, list: this.unwritten.slice(first), source: this };
    return { summary, proposalResults, leases, divergence: null, changes };
  }

  /** Decodes entries and loads every row that they read. Returns null if that isn't possible. */
  #prepare(entries: readonly Entry[]): readonly Prepared[] | null {
    const { appliedTerm, settings } = this.summary;
    // Only the writer thread knows which keys the prepared parts have locked.
    if (settings.import?.isActive || ledgerOf(settings).parts.length > 0) return null;
    const commands: Prepared[] = [];
    const keys: Uint8Array[] = [];
    const leases: bigint[] = [];
    const ids: string[] = [];
    for (const entry of entries) {
      const { type, term, data } = entry;
      const decoded =
        type === "command" && term === appliedTerm ? tryDecode(this.#copy(data)) : null;
      if (decoded === null) return null;
      const { header, command } = decoded;
      const plain = unstamped(command);
      if (plain.type === "idempotent" && !this.#isNew(plain.mark, ids)) return null;
      const inner = plain.type === "idempotent" ? plain.command : plain;
      if (!isSmall(inner, settings)) return null;
      // Only the writer thread counts each client's leases, which matters near the limit.
      const leasesAfter = this.summary.leases + this.#options.keysMax + entries.length;
      if (inner.type === "grantLease" && 2 * leasesAfter > inner.leasesMax) return null;
      keys.push(...keysRead(inner).slice(0, this.#options.keysMax + 1));
      addLeasesNamed(inner, leases);
      if (keys.length + leases.length > this.#options.keysMax) return null;
      commands.push({ entry, header, command });
    }
    const isLoaded =
      this.#loadRecords(keys, leases) &&
      this.#loadLeases(leases) &&
      (ids.length === 0 || this.#loadClock());
    return isLoaded ? commands : null;
  }

  /** Reports whether an idempotency ID is certainly new, and adds it to the batch's `ids`. */
  #isNew({ id }: IdempotencyMark, ids: string[]): boolean {
    const name = toBound(id);
    if (this.#options.filter.mayHave(id) || this.#ids.has(name) || ids.includes(name)) return false;
    ids.push(name);
    return true;
  }

  /** Loads the records of keys without a change, and adds all keys' leases to `leases`. */
  #loadRecords(keys: readonly Uint8Array[], leases: bigint[]): boolean {
    const missing = keys.filter((key) => !this.#latest.has(this.#nameOf(key)));
    if (missing.length > 0) {
      const records = this.#read(missing.map(currentKey), decodeRecord);
      if (records === null) return false;
      this.#loaded = new Map(missing.map((key, at) => [this.#nameOf(key), records[at]]));
    }
    for (const key of keys) {
      const lease = this.get(key)?.lease ?? NO_LEASE;
      if (lease !== NO_LEASE) leases.push(lease);
    }
    return true;
  }

  #loadLeases(ids: readonly bigint[]): boolean {
    const missing = ids.filter((id) => !this.#leases.has(id));
    if (missing.length === 0) return true;
    const leases = this.#read(missing.map(leaseKey), decodeLease);
    if (leases === null) return false;
    for (const [at, id] of missing.entries()) this.#leases.set(id, { lease: leases[at], index: 0 });
    return true;
  }

  #loadClock(): boolean {
    if (this.#idempotencyClockMs !== null) return true;
    const stats = this.#read([IDEMPOTENCY_KEY], decodeIdempotencyStats);
    if (stats !== null) this.#idempotencyClockMs = stats[0]?.clockMs ?? 0;
    return stats !== null;
  }

  /** Reads cached rows. A damaged one counts as uncached, so that the writer thread reports it. */
  #read<T>(keys: readonly Uint8Array[], decode: (row: Uint8Array) => T): (T | undefined)[] | null {
    try {
      return this.#options.getCached(keys)?.map((row) => row && decode(row)) ?? null;
    } catch {
      return null;
    }
  }

  #begin({ index, term, data }: Entry, timestampMs: number): void {
    this.index = index;
    this.term = term;
    this.timestampMs = timestampMs;
    this.#unchargedBytes = Math.min(this.#unchargedBytes, SLAB_BYTES) + data.length;
    this.appliedBytes += data.length + CHANGE_BYTES;
  }

  /** Copies an entry's data, which may be a view that would keep a much larger buffer in memory. */
  #copy(data: Uint8Array): Uint8Array {
    if (data.length > SLAB_BYTES / 4) return new Uint8Array(data);
    if (this.#slabBytes + data.length > this.#slab.byteLength) {
      this.#slab = Buffer.allocUnsafeSlow(SLAB_BYTES).buffer;
      this.#slabBytes = 0;
    }
    const copy = new Uint8Array(this.#slab, this.#slabBytes, data.length);
    copy.set(data);
    this.#slabBytes += data.length;
    return copy;
  }

  #nameOf(key: Uint8Array): string {
    if (key !== this.#lastKey) {
      this.#lastKey = key;
      this.#lastName = toBound(key);
    }
    return this.#lastName;
  }

  get settings(): ClusterSettings {
    return this.summary.settings;
  }

  get compactRevision(): Revision {
    return this.summary.compactRevision;
  }

  get(key: Uint8Array): StoredRecord | undefined {
    const name = this.#nameOf(key);
    const change = this.#latest.get(name);
    if (change !== undefined) {
      // Return a large value's record as the engine stores it, since a delete's budget counts that.
      const { record } = change;
      return record && record.value.length > ATTACHED_VALUE_BYTES_MAX ? detach(record) : record;
    }
    if (this.#loaded?.has(name) !== true)
      throw new Error("a command read a key that it didn't name");
    return this.#loaded.get(name);
  }

  lease(id: bigint): StoredLease | undefined {
    const known = this.#leases.get(id);
    if (known === undefined) throw new Error(`a command read lease ${id}, which it didn't name`);
    return known.lease;
  }

  /** Returns an upper bound. Far from the limit on leases, it allows the same grants. */
  leasesOf(): number {
    return this.leases;
  }

  /** Returns null, because only writes that are certainly new are applied here. */
  recordOf(): null {
    return null;
  }

  put(key: Uint8Array, record: KvRecord, previous: StoredRecord | undefined): void {
    this.#change(key, record.modRevision, { record, previous });
  }

  delete(key: Uint8Array, revision: Revision, previous: StoredRecord): void {
    this.#change(key, revision, { record: undefined, previous });
  }

  #change(
    key: Uint8Array,
    revision: Revision,
    { record, previous }: Pick<OverlayChange, "record" | "previous">,
  ): void {
    this.#sub = revision === this.revision ? this.#sub + 1 : 0;
    this.revision = revision;
    const order = this.#nameOf(key);
    const earlier = this.#latest.get(order) ?? null;
    const change: OverlayChange = {
      type: record === undefined ? "delete" : "put",
      key,
      order,
      revision,
      sub: this.#sub,
      previousRevision: previous?.modRevision ?? NO_REVISION,
      record,
      previous: earlier === null ? previous : earlier.record,
      earlier,
      bytes: CHANGE_BYTES + order.length + this.#unchargedBytes,
    };
    this.#unchargedBytes = 0;
    this.#latest.set(order, change);
    this.unwritten.push(change);
    this.shortRanges.apply(change);
    this.#changeBytes += change.bytes;
    this.appliedBytes += order.length + (this.#sub === 0 ? 0 : CHANGE_BYTES);
    this.#keys += Number(record !== undefined) - Number(previous !== undefined);
    this.#hashChange(change);
    const [from, to] = [previous?.lease ?? NO_LEASE, record?.lease ?? NO_LEASE];
    if (from === to) return;
    if (from !== NO_LEASE) this.#countKey(from, -deletionBytesMax(key));
    if (to !== NO_LEASE) this.#countKey(to, deletionBytesMax(key));
  }

  #hashChange(change: OverlayChange): void {
    const { key, record } = change;
    const bytes = EVENT_KEY_BYTES + eventBytes(key) + (record ? recordBytes(record) : 0);
    const scratch = this.#scratch.reserve(bytes);
    const eventEnd = writeEvent(scratch, writeEventKey(scratch, 0, change), change);
    if (record !== undefined) writeRecord(scratch, eventEnd, record);
    this.#hash = crc32(scratch.slice(0, 0, bytes), this.#hash);
  }

  /** Returns the record that a change replaced, or null if its value would need a disk read. */
  previousOf({ key, previous }: AppliedChange): KvRecord | undefined | null {
    if (previous?.value !== null) return previous;
    const [value] = this.#read([valueKey(key, previous.modRevision)], (row) => row) ?? [];
    return value === undefined ? null : withValue(previous, value);
  }

  #countKey(id: bigint, bytes: number): void {
    const lease = this.#existing(id);
    this.#setLease(id, { ...lease, keyBytes: lease.keyBytes + bytes });
  }

  #existing(id: bigint): StoredLease {
    const lease = this.lease(id);
    if (lease === undefined) throw new Error(`a key has lease ${id}, which doesn't exist`);
    return lease;
  }

  #setLease(id: bigint, lease: StoredLease): StoredLease {
    this.#leases.set(id, { lease, index: this.index });
    return lease;
  }

  grantLease(id: bigint, granted: Omit<StoredLease, "keyBytes">): void {
    const existing = this.lease(id);
    const lease = this.#setLease(id, { keyBytes: 0, ...existing, ...granted });
    if (existing === undefined) this.leases += 1;
    const { ttlMs, grantedAt, owner } = lease;
    this.#leaseChanges.push({ type: "granted", lease: id, ttlMs, grantedAt, owner });
    this.#hash = hashLease(this.#hash, id, lease);
  }

  markLease(id: bigint, marks: LeaseMarks): void {
    this.#hash = hashLease(this.#hash, id, this.#setLease(id, { ...this.#existing(id), ...marks }));
  }

  advanceLeaseClock(clockMs: number): void {
    this.leaseClockMs = Math.max(this.leaseClockMs, clockMs);
    this.#hash = hashNumber(this.#hash, "leaseClock", this.leaseClockMs);
  }

  remember(mark: IdempotencyMark, result: CommandResult): void {
    const atMs = Math.max(this.#idempotencyClockMs ?? 0, this.timestampMs);
    this.#idempotencyClockMs = atMs;
    this.#ids.set(toBound(mark.id), this.index);
    const record = encodeIdempotencyRecord({ ...mark, atMs, result });
    this.#hash = hashBytes(this.#hash, "idempotency", record);
  }

  /** Small commands only skip revisions that other shards use, which keeps the history. */
  skipTo(revision: Revision): void {
    this.revision = revision;
  }

  // No small command needs the rest of a state view or an effect sink.
  readonly detachedValue: () => never = unsupported;
  readonly range: () => never = unsupported;
  readonly leased: () => never = unsupported;
  readonly deleteInRange: () => never = unsupported;
  readonly endLease: () => never = unsupported;
  readonly replaceValue: () => never = unsupported;
  readonly compact: () => never = unsupported;
  readonly changeSettings: () => never = unsupported;
  readonly storeUsers: () => never = unsupported;
  readonly orderNext: () => never = unsupported;
  readonly parts: () => never = unsupported;
  readonly storePart: () => never = unsupported;
  readonly dropPart: () => never = unsupported;
  readonly enqueue: () => never = unsupported;
  readonly dequeue: () => never = unsupported;
  readonly resumeRevision: () => never = unsupported;
  readonly load: () => never = unsupported;
  readonly addEvent: () => never = unsupported;
}

function unsupported(): never {
  throw new Error("only the writer thread can apply this command");
}

/** Decodes a command, or returns null so that the writer thread reports what is wrong with it. */
function tryDecode(data: Uint8Array): Decoded | null {
  try {
    return decodeCommand(data);
  } catch {
    return null;
  }
}

/** Adds the leases that a command names to `leases`. */
function addLeasesNamed(command: Command, leases: bigint[]): void {
  if (command.type === "put") {
    if (typeof command.lease === "bigint") leases.push(command.lease);
  } else if (command.type === "grantLease") leases.push(command.lease);
  else if (command.type === "checkpointLeases") {
    for (const { lease } of [...command.idle, ...command.renewed]) leases.push(lease);
  } else for (const { lease } of leasedPuts(command)) leases.push(lease);
}
