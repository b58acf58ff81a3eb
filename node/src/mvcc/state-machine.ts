/**
 * The replicated state machine. It decodes committed entries, applies each command with
 * `applyCommand` (kv/apply/), and writes the effects to the engine (write/). Every batch includes
 * the applied index, so each entry is applied exactly once, like etcd's consistent index.
 *
 * It runs in the writer thread. Its results must depend only on the entries, or members would
 * diverge. After any error, the process must crash and recover from disk.
 */

import { setImmediate as nextTurn } from "node:timers/promises";
import { DecodeError, NewerVersionError } from "../codec/index.ts";
import {
  applyCommand,
  type ClusterSettings,
  type Command,
  decodeCommand,
  decodeEventKey,
  type EffectSink,
  FIRST_SETTINGS,
  keysRead,
  readsRange,
  settingsAfter,
  settingsAfterTerm,
  TAG_EVENT,
  tagRange,
} from "../kv/index.ts";
import {
  type Configuration,
  decodeConfiguration,
  type Entry,
  type LogIndex,
  toLogIndex,
} from "../raft/index.ts";
import type { Applied, ComparedHashes, ProposalResult, StateSummary } from "../replica/index.ts";
import type { Engine, Load } from "./engine.ts";
import { corrupt, decodeRow, newerVersion } from "./errors.ts";
import { isCompactionPending, removeCompacted } from "./history/compaction.ts";
import { HISTORY_SEGMENT_DEFAULTS } from "./history/segments.ts";
import {
  BATCHES_KEY,
  blankStats,
  CONFIGURATION_KEY,
  type ConfigurationState,
  decodeBatches,
  decodeConfigurationRow,
  decodeSettings,
  decodeStats,
  encodeConfigurationRow,
  HashCheckpoints,
  NO_CONFIGURATION,
  SETTINGS_KEY,
  STATS_KEY,
  type StateStats,
} from "./meta.ts";
import { PrefixUsage } from "./read/prefix-usage.ts";
import {
  allRows,
  type ExportedRows,
  RowsWithoutHistory,
  SnapshotExport,
} from "./snapshot/export.ts";
import { PAYLOAD_BYTES_MAX } from "./snapshot/format.ts";
import { randomHashSecret } from "./write/keyed-hash.ts";
import { type EffectsOptions, PendingEffects } from "./write/pending-effects.ts";
import { IDEMPOTENCY_LIMITS } from "./write/pending-idempotency.ts";

export interface StateMachineOptions extends EffectsOptions {
  /** The write batch is flushed once an applied entry brings it to this size. */
  readonly batchBytesMax: number;
  /** Bytes written between two background syncs. */
  readonly writeBackBytes: number;
  /** Maximum number of records to prefetch at once. Each takes at most about a kilobyte. */
  readonly prefetchKeysMax: number;
  /**
   * Values that one step of `removeCompacted` deletes, and keys that one step of `readUsage` reads.
   * A step takes a few milliseconds.
   */
  readonly valuesPerStep: number;
  /** A compaction that removes at least this many bytes reclaims their disk space at once. */
  readonly largeCompactionBytes: number;
  /** Maximum payload of a snapshot chunk. */
  readonly snapshotPayloadBytes: number;
  /** Called before each command. An exception from it ends `apply`, like a crash. */
  readonly onCommand?: (command: Command) => void;
}

export const STATE_MACHINE_DEFAULTS: StateMachineOptions = {
  batchBytesMax: 4 * 1024 * 1024,
  writeBackBytes: 1024 * 1024,
  recordCacheBytes: 1024 * 1024,
  hashSecret: randomHashSecret(),
  eventBlockBytes: 64 * 1024,
  packedHistoryBytes: 16 * 1024,
  packedChangesMax: 128,
  rangeRowsMax: 256,
  pointTombstonesMax: 1024,
  historyAheadBytes: 1024 * 1024,
  prefetchKeysMax: 4096,
  valuesPerStep: 1024,
  largeCompactionBytes: 32 * 1024 * 1024,
  snapshotPayloadBytes: PAYLOAD_BYTES_MAX,
  idempotency: IDEMPOTENCY_LIMITS,
  ...HISTORY_SEGMENT_DEFAULTS,
};

/** The metadata that `open` has read from the engine. */
interface Found {
  readonly stats: StateStats;
  readonly configuration: ConfigurationState;
  readonly settings: ClusterSettings;
}

export class StateMachine {
  readonly #engine: Engine;
  readonly #options: StateMachineOptions;
  readonly #effects: PendingEffects;
  readonly #checkpoints: HashCheckpoints;
  #configuration: ConfigurationState;
  #usage: PrefixUsage | null = null;
  /** Receives the effects of the applied commands. */
  #sink: EffectSink;
  #keepFrom = Number.POSITIVE_INFINITY;
  #hasUnsynced = false;
  /** The number of bytes written since the last background or explicit sync. */
  #bytesAhead = 0;

  private constructor(engine: Engine, options: StateMachineOptions, found: Found) {
    this.#engine = engine;
    this.#options = options;
    this.#effects = new PendingEffects(engine, found.stats, options);
    this.#sink = this.#effects;
    this.#configuration = found.configuration;
    this.#effects.follow(found.settings);
    this.#checkpoints = HashCheckpoints.load(engine);
    this.#checkpoints.assertNotAfter(found.stats.appliedIndex, engine.path);
  }

  /**
   * Opens the state and checks its consistency. The cost doesn't depend on the number of keys.
   * @throws StorageError CORRUPT, NEWER_VERSION
   */
  static open(engine: Engine, options: StateMachineOptions = STATE_MACHINE_DEFAULTS): StateMachine {
    const settings = readMeta(engine, SETTINGS_KEY, decodeSettings) ?? FIRST_SETTINGS;
    const stats = readMeta(engine, STATS_KEY, decodeStats);
    if (stats === null) {
      assertBlank(engine);
      const found = { stats: blankStats(), configuration: NO_CONFIGURATION, settings };
      return new StateMachine(engine, options, found);
    }
    assertNoGap(engine, stats, engine.getMany([BATCHES_KEY])[0]);
    assertLastEvent(engine, stats);
    const configuration =
      readMeta(engine, CONFIGURATION_KEY, decodeConfigurationRow) ?? NO_CONFIGURATION;
    return new StateMachine(engine, options, { stats, configuration, settings });
  }

  get summary(): StateSummary {
    const { appliedIndex, appliedTerm, revision, compactRevision, keys, hash, leaseClockMs } =
      this.#effects.stats;
    const checkpoint = this.#checkpoints.latest;
    const { leases, settings } = this.#effects;
    return {
      appliedIndex,
      appliedTerm,
      revision,
      compactRevision,
      keys,
      leases,
      hash,
      leaseClockMs,
      checkpoint,
      settings,
    };
  }

  /** Returns the state hash at a checkpoint index, or null if it's not applied yet or too old. */
  hashAt(index: LogIndex): number | null {
    return this.#checkpoints.hashAt(index) ?? null;
  }

  /** The members as of the applied index; none before the first configuration entry. */
  get configuration(): Configuration {
    return this.#configuration.configuration;
  }

  /** The log index of the current Raft configuration, or 0 before the first. */
  get configurationIndex(): LogIndex {
    return this.#configuration.index;
  }

  /** Whether compacted history is still waiting to be deleted by `removeCompacted`. */
  get isCompactionPending(): boolean {
    return isCompactionPending(this.#effects, this.#keepFrom);
  }

  /** Sizes the caches of the state and its engine. */
  sizeFor(load: Load): void {
    const { recordCacheBytes } = this.#options;
    const lightBytes = Math.min(recordCacheBytes, STATE_MACHINE_DEFAULTS.recordCacheBytes);
    this.#effects.resizeCache(load === "light" ? lightBytes : recordCacheBytes);
    this.#engine.sizeFor?.(load);
  }

  /** Keeps `removeCompacted` from deleting the history at and after this revision. */
  retainHistory(revision: number): void {
    this.#keepFrom = revision;
  }

  /**
   * Applies committed entries, which must directly follow the applied index. The result isn't
   * durable before `sync`; entries that a crash loses are applied again from the log.
   * @param origin identifies this run of the process. Only its commands are in `proposalResults`.
   * @param compared stores the outcome of a hash comparison durably. It is called before the entry
   *   is written, because the comparison isn't repeated after that.
   * @throws StorageError CORRUPT if a row or an entry can't be decoded; NEWER_VERSION if an entry
   *   needs a newer version, in which case neither it nor later entries are applied
   */
  apply(
    entries: Iterable<Entry>,
    origin: number,
    compared: (comparison: ComparedHashes) => void = () => undefined,
  ): Applied {
    const proposalResults: ProposalResult[] = [];
    let divergence: Applied["divergence"] = null;
    for (const { group, keys } of prefetchGroups(entries, this.#options.prefetchKeysMax)) {
      this.#effects.prefetch(keys);
      for (const { entry, decoded } of group) {
        this.#assertNext(entry);
        this.#effects.term = entry.term;
        this.#effects.index = entry.index;
        if (entry.term !== this.#effects.stats.appliedTerm) this.#beginTerm();
        if (decoded !== null) {
          const comparison = this.#compare(decoded.command);
          if (comparison !== null) {
            compared(comparison);
            if (comparison.actual !== comparison.expected) divergence ??= comparison;
          }
          const { header } = decoded;
          this.#effects.timestampMs = header.timestampMs;
          const result = this.#applyCommand(decoded.command);
          if (header.origin === origin) proposalResults.push({ sequence: header.sequence, result });
        } else if (entry.type === "configuration") {
          this.#applyConfiguration(entry);
        }
        this.#advance(entry);
      }
      this.#write();
      this.#effects.forget();
    }
    return {
      summary: this.summary,
      proposalResults,
      leases: this.#effects.takeLeaseChanges(),
      divergence,
    };
  }

  /** Makes all entries that have been applied so far durable. */
  sync(): void {
    if (!this.#hasUnsynced) return;
    this.#effects.write({ sync: true });
    this.#hasUnsynced = false;
    this.#bytesAhead = 0;
  }

  /** Whether enough unsynced data has piled up that a background sync should start. */
  get isWriteBackDue(): boolean {
    return this.#bytesAhead >= this.#options.writeBackBytes;
  }

  /**
   * Syncs in the background, to speed up the next `sync`.
   * @param done called once; an error is fatal
   */
  writeBack(done: (error: unknown) => void): void {
    this.#bytesAhead = 0;
    this.#engine.writeBack(done);
  }

  /** Returns the revision to compact at to leave at most `bytesMax` of history, or 0 if it fits. */
  historyBeyond(bytesMax: number): number {
    return this.#effects.historyBeyond(bytesMax);
  }

  /** Key versions that were overwritten before this revision have been deleted from disk. */
  get removedRevision(): number {
    return this.#effects.stats.removedRevision;
  }

  /** Runs one step of the physical compaction. */
  removeCompacted(): void {
    if (!this.isCompactionPending) return;
    const { valuesPerStep } = this.#options;
    const { historyBytes } = this.#effects;
    removeCompacted(this.#engine, this.#effects, { valuesPerStep, keepFrom: this.#keepFrom });
    this.#hasUnsynced = true;
    // After a large compaction, request a flush: buffered tombstones free no disk space.
    if (historyBytes - this.#effects.historyBytes >= this.#options.largeCompactionBytes) {
      this.#engine.suggestFlush();
    }
  }

  /** Sets the prefixes whose keys and bytes are counted for quotas. */
  countUsage(prefixes: readonly Uint8Array[]): void {
    const before = this.#usage;
    this.#usage = prefixes.length === 0 ? null : new PrefixUsage(this.#engine, prefixes, before);
    this.#sink = this.#usage?.watching(this.#effects) ?? this.#effects;
  }

  /** The usage counts of the prefixes with quotas, or null if nothing is counted. */
  get usage(): Pick<PrefixUsage, "isReading" | "stats"> | null {
    return this.#usage;
  }

  /** Runs one step of the initial usage scan. Call it until `usage.isReading` is false. */
  readUsage(): void {
    this.#usage?.read(this.#options.valuesPerStep);
  }

  /** Opens a snapshot of the whole state as of the applied index. */
  exportSnapshot(): SnapshotExport {
    return this.#export(allRows(this.#engine, this.#options.snapshotPayloadBytes));
  }

  /** Opens a snapshot of the state without its history, for a backup. */
  exportBackup(): SnapshotExport {
    const { snapshotPayloadBytes } = this.#options;
    const { revision } = this.#effects;
    return this.#export(new RowsWithoutHistory(this.#engine, snapshotPayloadBytes, revision));
  }

  #export(rows: ExportedRows): SnapshotExport {
    const payloadBytesMax = this.#options.snapshotPayloadBytes;
    return new SnapshotExport(rows, this.summary, { ...this.#configuration, payloadBytesMax });
  }

  #assertNext(entry: Entry): void {
    const { appliedIndex, appliedTerm } = this.#effects.stats;
    if (entry.index === appliedIndex + 1 && entry.term >= appliedTerm) return;
    throw new Error(
      `entry ${entry.index} of term ${entry.term} cannot follow applied entry ${appliedIndex} of ` +
        `term ${appliedTerm}`,
    );
  }

  #beginTerm(): void {
    const settings = settingsAfterTerm(this.#effects.settings, this.#effects.stats.appliedIndex);
    if (settings !== null) this.#effects.changeSettings(settings);
  }

  #applyCommand(command: Command): ProposalResult["result"] {
    this.#options.onCommand?.(command);
    // Ranges are read from the engine, so write the pending changes first.
    if (readsRange(command) && this.#effects.operations > 0) this.#write();
    const settings = settingsAfter(this.#effects, command, this.#configuration.index);
    const result = applyCommand(this.#effects, this.#sink, command);
    if (settings !== null) this.#effects.changeSettings(settings);
    return result;
  }

  #applyConfiguration(entry: Entry): void {
    const configuration = decodeFromLog(entry, decodeConfiguration);
    this.#configuration = { configuration, index: entry.index };
    this.#effects.changeMembers(entry);
    this.#effects.putMeta(CONFIGURATION_KEY, encodeConfigurationRow(entry.index, configuration));
  }

  #advance(entry: Entry): void {
    const { stats } = this.#effects;
    stats.appliedIndex = entry.index;
    stats.appliedTerm = entry.term;
    const row = this.#checkpoints.maybeNote(entry.index, stats.hash);
    if (row !== null) this.#effects.putMeta(row.key, row.value);
    if (this.#effects.bytes >= this.#options.batchBytesMax) this.#write();
  }

  #write(): void {
    this.#bytesAhead += this.#effects.bytes;
    this.#effects.write({ sync: false });
    this.#hasUnsynced = true;
  }

  #compare(command: Command): ComparedHashes | null {
    if (command.type !== "verifyHash") return null;
    const actual = this.#checkpoints.hashAt(command.index);
    if (actual === undefined) return null;
    return { index: toLogIndex(command.index), expected: command.hash, actual };
  }
}

/**
 * Reads a metadata row, or null if it's missing.
 * @throws StorageError CORRUPT, NEWER_VERSION
 */
function readMeta<T>(engine: Engine, key: Uint8Array, decode: (row: Uint8Array) => T): T | null {
  const [row] = engine.getMany([key]);
  return row === undefined ? null : decodeRow({ path: engine.path, key }, row, decode);
}

/** Rejects data without a stats row, which means an unfinished import or a lost row. */
function assertBlank(engine: Engine): void {
  const rows = engine.iterate({ start: Uint8Array.of(0), end: Uint8Array.of(0xff), values: false });
  try {
    if (rows.next(1).length === 0) return;
  } finally {
    rows.close();
  }
  throw corrupt(engine.path, "the state has data but no applied index");
}

/**
 * Checks that no write batch was lost, by comparing the number of batches in the latest stats row
 * with a counter row that each batch increments. A lost batch leaves the counter too low.
 */
function assertNoGap(
  engine: Engine,
  { batches, appliedIndex }: StateStats,
  row: Uint8Array | undefined,
): void {
  const location = { path: engine.path, key: BATCHES_KEY };
  const found = row === undefined ? 0 : decodeRow(location, row, decodeBatches);
  if (found === batches) return;
  const lost = `found ${found} of ${batches} batches up to entry ${appliedIndex}`;
  throw corrupt(engine.path, `part of the state is missing: ${lost}`);
}

/** Checks that the last event has the latest revision, which detects mixed or lost files. */
function assertLastEvent(engine: Engine, stats: StateStats): void {
  const rows = engine.iterate({ ...tagRange(TAG_EVENT), reverse: true, values: false });
  try {
    const [last] = rows.next(1);
    const location = { path: engine.path, key: last?.key ?? STATS_KEY };
    const revision =
      last === undefined ? 0 : decodeRow(location, last.key, decodeEventKey).revision;
    if (revision === stats.revision) return;
    throw corrupt(
      engine.path,
      `the last event has revision ${revision}, expected ${stats.revision}`,
    );
  } finally {
    rows.close();
  }
}

type Decoded = ReturnType<typeof decodeCommand>;

interface DecodedEntry {
  readonly entry: Entry;
  readonly decoded: Decoded | null;
}

/**
 * Decodes log entries and splits them into groups, so that the stored keys that one group's
 * commands read can be prefetched within a memory limit. A range delete ends its group.
 */
function* prefetchGroups(entries: Iterable<Entry>, keysMax: number) {
  let group: DecodedEntry[] = [];
  let keys: Uint8Array[] = [];
  for (const entry of entries) {
    const decoded = decodeEntry(entry);
    group.push({ entry, decoded });
    if (decoded === null) continue;
    for (const key of keysRead(decoded.command)) keys.push(key);
    // End a group at a maximum number of keys or of commands, as keyless commands use memory too.
    if (Math.max(keys.length, group.length) < keysMax && !readsRange(decoded.command)) continue;
    yield { group, keys };
    group = [];
    keys = [];
  }
  if (group.length > 0) yield { group, keys };
}

function decodeEntry(entry: Entry): Decoded | null {
  return entry.type === "command" ? decodeFromLog(entry, decodeCommand) : null;
}

/**
 * Decodes a log entry's payload.
 * @throws StorageError CORRUPT, NEWER_VERSION
 */
function decodeFromLog<T>(entry: Entry, decode: (bytes: Uint8Array) => T): T {
  try {
    return decode(entry.data);
  } catch (cause) {
    if (cause instanceof NewerVersionError) throw newerVersion(`log entry ${entry.index}`, cause);
    if (!(cause instanceof DecodeError)) throw cause;
    throw corrupt(
      `log entry ${entry.index} of term ${entry.term}`,
      `${entry.type} can't be decoded: ${cause.message}`,
      cause,
    );
  }
}

/** A process ID that matches no command's proposer, for replays that need no results. */
export const NO_ORIGIN = -1;

/**
 * Supplies log entries for an offline replay: those after the applied index of `state`, as many as
 * fit in memory at once, or null to end the replay.
 */
export type NextEntries = (
  state: StateSummary,
) => Iterable<Entry> | null | Promise<Iterable<Entry> | null>;

/**
 * Applies entries to the state in `engine` until `next` returns null, without a running node. It
 * reads no clock, so a lease expires only if an entry expires it.
 * @returns a summary of the resulting state, which is durable
 * @throws StorageError CORRUPT if the state fails a hash check in the log; NEWER_VERSION, DISK_FULL
 */
export async function replay(engine: Engine, next: NextEntries): Promise<StateSummary> {
  const state = StateMachine.open(engine);
  for (;;) {
    const entries = await next(state.summary);
    if (entries === null) break;
    const { divergence } = state.apply(entries, NO_ORIGIN);
    if (divergence !== null) {
      throw corrupt(
        engine.path,
        `the state diverged from the other members at entry ${divergence.index}`,
      );
    }
    // Yield to the event loop, so that Node can free native buffers and handle signals.
    await nextTurn();
  }
  state.sync();
  return state.summary;
}
