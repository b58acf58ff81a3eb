/**
 * The metadata rows of the state, like etcd's `meta` bucket. Each is written in the same batch as
 * the data that it describes. A row that can't be decoded is corruption.
 *
 *   "s"       version (1), applied index, applied term, revision, compact revision, retained
 *             revision, removed revision, keys, batches, lease clock (u64 each), hash u32;
 *             then the sharding index u64, unless it is 0
 *   "n"       batches, counted by the engine: 64 bits, little-endian
 *   "c"       version (1), configuration index u64, configuration as in its log entry
 *   "e"       sizes of the history segments (history/segments.ts)
 *   "f"       cluster settings (kv/cluster-settings.ts), absent before their first change; then
 *             the re-encryption (kv/reencryption.ts), if one has started; then 0xff and the
 *             import (kv/codec/import.ts), if there was one; then 0xfe and the shard's state
 *             (kv/codec/shard.ts), if there is one; then 0xfd and the archive's state
 *             (kv/archive.ts), if there is one; then 0xfc and a revision u64, if it's demoted
 *   "t"       version (1), replicated clock in ms since 1970, numbers of the oldest idempotency
 *             record and of the next one (u64 each); absent before the first one
 *   "h" slot  version (1), index u64, hash u32
 */

import { ByteReader, ByteWriter, DecodeError } from "../codec/index.ts";
import {
  archiveStateFormat,
  type ClusterSettings,
  type Revision,
  readClusterSettings,
  readImportState,
  readReencryption,
  shardStateFormat,
  TAG_META,
  toRevision,
  writeClusterSettings,
  writeImportState,
  writeReencryption,
} from "../kv/index.ts";
import {
  type Configuration,
  decodeConfiguration,
  type LogIndex,
  type Term,
  toLogIndex,
  toTerm,
} from "../raft/index.ts";
import type { StateSummary } from "../replica/index.ts";
import type { Engine } from "./engine.ts";
import { corrupt, decodeRow } from "./errors.ts";

const FORMAT_VERSION = 1;

/** Every member records its state hash at each log index that is a multiple of this. */
export const HASH_CHECKPOINT_ENTRIES = 1024;
/** Number of checkpoints that are kept. A comparison with an older one is skipped. */
export const HASH_CHECKPOINTS_MAX = 64;

/** The state hash as it was after an entry. */
export type HashCheckpoint = NonNullable<StateSummary["checkpoint"]>;

function name(text: string): Uint8Array {
  return Uint8Array.of(TAG_META, ...new TextEncoder().encode(text));
}

export const STATS_KEY: Uint8Array = name("s");
/** The key of the batch counter. A smaller count than in the stats means a batch was lost. */
export const BATCHES_KEY: Uint8Array = name("n");
export const HISTORY_SIZES_KEY: Uint8Array = name("e");
export const CONFIGURATION_KEY: Uint8Array = name("c");
/** The key of the settings. Read first: they determine if this version can read the rest. */
export const SETTINGS_KEY: Uint8Array = name("f");
export const IDEMPOTENCY_KEY: Uint8Array = name("t");
const CHECKPOINT_PREFIX: Uint8Array = name("h");

/** The storage range of the hash checkpoints. It's a ring, so new ones overwrite old ones. */
const CHECKPOINT_RANGE: { readonly start: Uint8Array; readonly end: Uint8Array } = {
  start: CHECKPOINT_PREFIX,
  end: name("i"),
};

function checkpointKey(index: LogIndex): Uint8Array {
  return Uint8Array.of(
    ...CHECKPOINT_PREFIX,
    (index / HASH_CHECKPOINT_ENTRIES) % HASH_CHECKPOINTS_MAX,
  );
}

/** The state's counters and positions, which are written with every batch. */
export interface StateStats {
  appliedIndex: LogIndex;
  appliedTerm: Term;
  revision: Revision;
  compactRevision: Revision;
  /** The history is intact from this revision on; at most compactRevision. Replicas may differ. */
  retainedRevision: Revision;
  /** Compaction has deleted everything before this revision. At most `retainedRevision`. */
  removedRevision: Revision;
  keys: number;
  /** The number of batches written so far, including this one. Replicas may differ. */
  batches: number;
  /** The lease clock: the time that leaders have counted, in ms (replica/leases/lessor.ts). */
  leaseClockMs: number;
  hash: number;
  /** The index of the last change to the shard's state, or 0. Lets readers cache that state. */
  shardingIndex: number;
}

export function blankStats(): StateStats {
  return {
    appliedIndex: toLogIndex(0),
    appliedTerm: toTerm(0),
    revision: toRevision(0),
    compactRevision: toRevision(0),
    retainedRevision: toRevision(0),
    removedRevision: toRevision(0),
    keys: 0,
    batches: 0,
    leaseClockMs: 0,
    hash: 0,
    shardingIndex: 0,
  };
}

export function encodeStats(stats: StateStats): Uint8Array {
  const writer = new ByteWriter(88, "pooled")
    .u8(FORMAT_VERSION)
    .u64(stats.appliedIndex)
    .u64(stats.appliedTerm)
    .u64(stats.revision)
    .u64(stats.compactRevision)
    .u64(stats.retainedRevision)
    .u64(stats.removedRevision)
    .u64(stats.keys)
    .u64(stats.batches)
    .u64(stats.leaseClockMs)
    .u32(stats.hash);
  if (stats.shardingIndex > 0) writer.u64(stats.shardingIndex);
  return writer.finish();
}

/** Decodes the state's stats. @throws DecodeError if they are malformed or inconsistent */
export function decodeStats(bytes: Uint8Array): StateStats {
  const reader = openRow(bytes);
  const stats = {
    appliedIndex: toLogIndex(reader.u64()),
    appliedTerm: toTerm(reader.u64()),
    revision: toRevision(reader.u64()),
    compactRevision: toRevision(reader.u64()),
    retainedRevision: toRevision(reader.u64()),
    removedRevision: toRevision(reader.u64()),
    keys: reader.u64(),
    batches: reader.u64(),
    leaseClockMs: reader.u64(),
    hash: reader.u32(),
    shardingIndex: reader.remaining > 0 ? reader.u64() : 0,
  };
  reader.end();
  const { removedRevision: removed, retainedRevision: retained, compactRevision, revision } = stats;
  if (removed > retained || retained > compactRevision || compactRevision > revision) {
    const revisions = `removed ${removed}, retained ${retained}, compacted ${compactRevision}`;
    throw new DecodeError(`${revisions}, revision ${revision}: not in order`);
  }
  return stats;
}

/** Decodes the counter of written batches. @throws DecodeError */
export function decodeBatches(bytes: Uint8Array): number {
  if (bytes.length !== 8) throw new DecodeError(`${bytes.length} bytes for a number of 64 bits`);
  return Number(new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0, true));
}

/** The Raft membership, and the index of the log entry that set it. */
export interface ConfigurationState {
  readonly configuration: Configuration;
  readonly index: LogIndex;
}

export const NO_CONFIGURATION: ConfigurationState = {
  configuration: { members: [] },
  index: toLogIndex(0),
};

/** Encodes the Raft configuration's row. @param data the configuration as in its log entry */
export function encodeConfigurationRow(index: LogIndex, data: Uint8Array): Uint8Array {
  return new ByteWriter(9 + data.length).u8(FORMAT_VERSION).u64(index).raw(data).finish();
}

/** Decodes the stored Raft configuration and its log index. @throws DecodeError */
export function decodeConfigurationRow(bytes: Uint8Array): ConfigurationState {
  const reader = openRow(bytes);
  const index = toLogIndex(reader.u64());
  return { index, configuration: decodeConfiguration(reader.raw(reader.remaining)) };
}

/** Markers of the settings row's optional parts. All exceed a re-encryption's first byte. */
const IMPORT_MARK = 0xff;
const SHARDING_MARK = 0xfe;
const ARCHIVE_MARK = 0xfd;
const DEMOTION_MARK = 0xfc;

export function encodeSettings(settings: ClusterSettings): Uint8Array {
  const writer = new ByteWriter();
  writeClusterSettings(writer, settings);
  if (settings.reencryption !== undefined) writeReencryption(writer, settings.reencryption);
  if (settings.import !== undefined) writeImportState(writer.u8(IMPORT_MARK), settings.import);
  if (settings.sharding) shardStateFormat.write(writer.u8(SHARDING_MARK), settings.sharding);
  if (settings.archive) archiveStateFormat.write(writer.u8(ARCHIVE_MARK), settings.archive);
  if (settings.demotedAt !== undefined) writer.u8(DEMOTION_MARK).u64(settings.demotedAt);
  return writer.finish();
}

/** Decodes the row with the cluster settings. @throws DecodeError, NewerVersionError */
export function decodeSettings(bytes: Uint8Array): ClusterSettings {
  const reader = new ByteReader(bytes);
  let settings = readClusterSettings(reader);
  if ((bytes[reader.offset] ?? DEMOTION_MARK) < DEMOTION_MARK) {
    settings = { ...settings, reencryption: readReencryption(reader) };
  }
  const takes = (mark: number): boolean => bytes[reader.offset] === mark && reader.u8() === mark;
  if (takes(IMPORT_MARK)) settings = { ...settings, import: readImportState(reader) };
  if (takes(SHARDING_MARK)) settings = { ...settings, sharding: shardStateFormat.read(reader) };
  if (takes(ARCHIVE_MARK)) settings = { ...settings, archive: archiveStateFormat.read(reader) };
  if (takes(DEMOTION_MARK)) settings = { ...settings, demotedAt: reader.u64() };
  reader.end();
  return settings;
}

/** The replicated clock, and the range of idempotency records that exist. */
export interface IdempotencyStats {
  /** The latest leader time at which a record was created. It never goes backwards. */
  clockMs: number;
  /** The number of the oldest idempotency record. Records are numbered in order. */
  first: number;
  next: number;
}

export function encodeIdempotencyStats(stats: IdempotencyStats): Uint8Array {
  const { clockMs, first, next } = stats;
  return new ByteWriter(25).u8(FORMAT_VERSION).u64(clockMs).u64(first).u64(next).finish();
}

/** Decodes the clock and the range of the idempotency records. @throws DecodeError */
export function decodeIdempotencyStats(bytes: Uint8Array): IdempotencyStats {
  const reader = openRow(bytes);
  const stats = { clockMs: reader.u64(), first: reader.u64(), next: reader.u64() };
  reader.end();
  return stats;
}

function encodeCheckpoint(checkpoint: HashCheckpoint): Uint8Array {
  return new ByteWriter(13).u8(FORMAT_VERSION).u64(checkpoint.index).u32(checkpoint.hash).finish();
}

/** Decodes a hash checkpoint: a log index and the state hash there. @throws DecodeError */
function decodeCheckpoint(bytes: Uint8Array): HashCheckpoint {
  const reader = openRow(bytes);
  const checkpoint = { index: toLogIndex(reader.u64()), hash: reader.u32() };
  reader.end();
  return checkpoint;
}

function openRow(bytes: Uint8Array): ByteReader {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  if (version !== FORMAT_VERSION) {
    throw new DecodeError(`format ${version} is unsupported (expected ${FORMAT_VERSION})`);
  }
  return reader;
}

/**
 * This member's state hashes at fixed log indexes, for the corruption check (compare etcd's
 * `HashStorage`). Every member records its hash at the same indexes. A member skips the comparison
 * for an index that it doesn't have, because the index is too old or precedes its snapshot.
 */
export class HashCheckpoints {
  readonly #hashes = new Map<number, number>();
  #latest: HashCheckpoint | null = null;

  /** Reads the hash checkpoints that were stored before a restart. @throws StorageError CORRUPT */
  static load(engine: Engine): HashCheckpoints {
    const checkpoints = new HashCheckpoints();
    const rows = engine.iterate(CHECKPOINT_RANGE);
    try {
      for (const { key, value } of rows.next(HASH_CHECKPOINTS_MAX)) {
        const checkpoint = decodeRow({ path: engine.path, key }, value, decodeCheckpoint);
        checkpoints.#remember(checkpoint);
      }
    } finally {
      rows.close();
    }
    return checkpoints;
  }

  /** The newest checkpoint; null before the first. */
  get latest(): HashCheckpoint | null {
    return this.#latest;
  }

  /** Returns the state hash after entry `index`, or undefined if it isn't stored. */
  hashAt(index: number): number | undefined {
    return this.#hashes.get(index);
  }

  /** Records the hash after `index` if that is a checkpoint. @returns the row to write, or null */
  maybeNote(
    index: LogIndex,
    hash: number,
  ): { readonly key: Uint8Array; readonly value: Uint8Array } | null {
    if (index % HASH_CHECKPOINT_ENTRIES !== 0) return null;
    const checkpoint = { index: toLogIndex(index), hash };
    this.#remember(checkpoint);
    this.#hashes.delete(index - HASH_CHECKPOINT_ENTRIES * HASH_CHECKPOINTS_MAX);
    return { key: checkpointKey(index), value: encodeCheckpoint(checkpoint) };
  }

  /** Rejects a checkpoint after `appliedIndex`, which means that two states' rows were mixed. */
  assertNotAfter(appliedIndex: LogIndex, path: string): void {
    if (this.#latest === null || this.#latest.index <= appliedIndex) return;
    throw corrupt(path, `hash at entry ${this.#latest.index}, but applied only ${appliedIndex}`);
  }

  #remember(checkpoint: HashCheckpoint): void {
    this.#hashes.set(checkpoint.index, checkpoint.hash);
    if (checkpoint.index > (this.#latest?.index ?? 0)) this.#latest = checkpoint;
  }
}
