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

/** Every member records its hash at the multiples of this index. */
export const HASH_CHECKPOINT_ENTRIES = 1024;
/** Number of checkpoints that are kept. A comparison with an older one is skipped. */
export const HASH_CHECKPOINTS_MAX = 64;

/** The state hash as it was after an entry. */
export type HashCheckpoint = NonNullable<StateSummary["checkpoint"]>;

function name(text: string): Uint8Array {
  return Uint8Array.of(TAG_META, ...new TextEncoder().encode(text));
}

export const STATS_KEY: Uint8Array = name("s");
/** Each batch increments it. A smaller count than in the stats means that a batch was lost. */
export const BATCHES_KEY: Uint8Array = name("n");
export const HISTORY_SIZES_KEY: Uint8Array = name("e");
export const CONFIGURATION_KEY: Uint8Array = name("c");
/** Read first, because it determines whether this version can read the other rows. */
export const SETTINGS_KEY: Uint8Array = name("f");
export const IDEMPOTENCY_KEY: Uint8Array = name("t");
const CHECKPOINT_PREFIX: Uint8Array = name("h");

/** Rows of checkpoints: a ring, so that an old one is overwritten. */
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

/** The stats that every batch carries. */
export interface StateStats {
  appliedIndex: LogIndex;
  appliedTerm: Term;
  revision: Revision;
  compactRevision: Revision;
  /** The history is intact from this revision on; at most compactRevision. Replicas may differ. */
  retainedRevision: Revision;
  /** Background compaction has removed everything before this revision; at most the former. */
  removedRevision: Revision;
  keys: number;
  /** Batches written so far, this one included. Replicas may differ. */
  batches: number;
  /** Time that leaders have counted for idle leases, in ms (replica/leases/lessor.ts). */
  leaseClockMs: number;
  hash: number;
  /** The entry that last changed the shard's state, so that readers can cache it. 0: none. */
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

/** @throws DecodeError if the stats are malformed or inconsistent */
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

/** @throws DecodeError */
export function decodeBatches(bytes: Uint8Array): number {
  if (bytes.length !== 8) throw new DecodeError(`${bytes.length} bytes for a number of 64 bits`);
  return Number(new DataView(bytes.buffer, bytes.byteOffset).getBigUint64(0, true));
}

/** The members, and the entry that made them so. */
export interface ConfigurationState {
  readonly configuration: Configuration;
  readonly index: LogIndex;
}

export const NO_CONFIGURATION: ConfigurationState = {
  configuration: { members: [] },
  index: toLogIndex(0),
};

/** @param data the configuration as its log entry holds it */
export function encodeConfigurationRow(index: LogIndex, data: Uint8Array): Uint8Array {
  return new ByteWriter(9 + data.length).u8(FORMAT_VERSION).u64(index).raw(data).finish();
}

/** @throws DecodeError */
export function decodeConfigurationRow(bytes: Uint8Array): ConfigurationState {
  const reader = openRow(bytes);
  const index = toLogIndex(reader.u64());
  return { index, configuration: decodeConfiguration(reader.raw(reader.remaining)) };
}

/** All are above the first byte of a re-encryption. */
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

/** @throws DecodeError, NewerVersionError */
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
  /** The latest time of a leader at which a record was made. Never goes backwards. */
  clockMs: number;
  /** Records are numbered in order. */
  first: number;
  next: number;
}

export function encodeIdempotencyStats(stats: IdempotencyStats): Uint8Array {
  const { clockMs, first, next } = stats;
  return new ByteWriter(25).u8(FORMAT_VERSION).u64(clockMs).u64(first).u64(next).finish();
}

/** @throws DecodeError */
export function decodeIdempotencyStats(bytes: Uint8Array): IdempotencyStats {
  const reader = openRow(bytes);
  const stats = { clockMs: reader.u64(), first: reader.u64(), next: reader.u64() };
  reader.end();
  return stats;
}

function encodeCheckpoint(checkpoint: HashCheckpoint): Uint8Array {
  return new ByteWriter(13).u8(FORMAT_VERSION).u64(checkpoint.index).u32(checkpoint.hash).finish();
}

/** @throws DecodeError */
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

  /** Reads what was noted before a restart. @throws StorageError CORRUPT */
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

  /** The hash after entry `index`; undefined when it is not remembered. */
  hashAt(index: number): number | undefined {
    return this.#hashes.get(index);
  }

  /** Notes the hash after `index` when it is a checkpoint. @returns the row to write, or null */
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

  /** A checkpoint after `appliedIndex` means that the rows of two states were mixed. */
  assertNotAfter(appliedIndex: LogIndex, path: string): void {
    if (this.#latest === null || this.#latest.index <= appliedIndex) return;
    throw corrupt(path, `hash at entry ${this.#latest.index}, but applied only ${appliedIndex}`);
  }

  #remember(checkpoint: HashCheckpoint): void {
    this.#hashes.set(checkpoint.index, checkpoint.hash);
    if (checkpoint.index > (this.#latest?.index ?? 0)) this.#latest = checkpoint;
  }
}
