/**
 * The metadata rows of the state, like etcd's `meta` bucket. Each is written in the same batch as
 * the data that it describes. A row that can't be decoded is corruption.
 *
 *   "s"       the stats
 *   "n"       batches, counted by the engine: 64 bits, little-endian
 *   "c"       the Raft configuration
 *   "e"       sizes of the history segments (history/segments.ts)
 *   "f"       cluster settings (kv/codec/settings.ts), absent before their first change
 *   "t"       idempotency stats, absent before the first idempotency record
 *   "u"       the encrypted users and roles, absent before their first change
 *   "h" slot  a hash checkpoint
 */

import {
  ByteWriter,
  DecodeError,
  decode,
  encode,
  type Fields,
  type Format,
  struct,
  u32,
  u64,
  versioned,
} from "../codec/index.ts";
import {
  type ClusterSettings,
  type Revision,
  revisionFormat,
  settingsFormat,
  TAG_META,
  toRevision,
} from "../kv/index.ts";
import {
  type Configuration,
  configurationFormat,
  indexFormat,
  type LogIndex,
  type Term,
  termFormat,
  toLogIndex,
  toTerm,
} from "../raft/index.ts";
import type { StateSummary } from "../replica/index.ts";
import type { Engine } from "./engine.ts";
import { corrupt, decodeRow } from "./errors.ts";

function rowFormat<T>(fields: NoInfer<Fields<T>>): Format<T> {
  return versioned(1, struct<T>(fields));
}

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
/** The row that counts write batches. If it's below the count in the stats, a batch was lost. */
export const BATCHES_KEY: Uint8Array = name("n");
export const HISTORY_SIZES_KEY: Uint8Array = name("e");
export const CONFIGURATION_KEY: Uint8Array = name("c");
/** The storage key of the cluster settings, which say if this version can read the data. */
export const SETTINGS_KEY: Uint8Array = name("f");
export const IDEMPOTENCY_KEY: Uint8Array = name("t");
export const USERS_KEY: Uint8Array = name("u");
const CHECKPOINT_PREFIX: Uint8Array = name("h");

/** The storage keys of the recorded state hashes. New hashes overwrite the oldest ones. */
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
  /** Old key versions are complete on this replica's disk from this revision on. */
  retainedRevision: Revision;
  /** Compaction has deleted all history before this revision from this replica's disk. */
  removedRevision: Revision;
  keys: number;
  /** How many write batches this replica has written to its database, to detect lost ones. */
  batches: number;
  /** The lease clock: the time that leaders have counted, in ms (replica/leases/lessor.ts). */
  leaseClockMs: number;
  hash: number;
  /** The log index of the last change to the sharding state, or 0. Readers cache by it. */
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

const statsFormat = rowFormat<StateStats>({
  appliedIndex: indexFormat,
  appliedTerm: termFormat,
  revision: revisionFormat,
  compactRevision: revisionFormat,
  retainedRevision: revisionFormat,
  removedRevision: revisionFormat,
  keys: u64,
  batches: u64,
  leaseClockMs: u64,
  hash: u32,
  shardingIndex: u64,
});

export function encodeStats(stats: StateStats): Uint8Array {
  return encode(statsFormat, stats, new ByteWriter(88, "pooled"));
}

/**
 * Decodes the state's stats.
 * @throws DecodeError if they are malformed or inconsistent
 */
export function decodeStats(bytes: Uint8Array): StateStats {
  const stats = decode(statsFormat, bytes);
  const { removedRevision: removed, retainedRevision: retained, compactRevision, revision } = stats;
  if (removed > retained || retained > compactRevision || compactRevision > revision) {
    const revisions = `removed ${removed}, retained ${retained}, compacted ${compactRevision}`;
    throw new DecodeError(`${revisions}, revision ${revision}: not in order`);
  }
  return stats;
}

/**
 * Decodes the counter of written batches.
 * @throws DecodeError
 */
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

const configurationRowFormat = rowFormat<ConfigurationState>({
  index: indexFormat,
  configuration: configurationFormat,
});

export function encodeConfigurationRow(index: LogIndex, configuration: Configuration): Uint8Array {
  return encode(configurationRowFormat, { index, configuration });
}

/**
 * Decodes the stored Raft configuration and its log index.
 * @throws DecodeError
 */
export function decodeConfigurationRow(bytes: Uint8Array): ConfigurationState {
  return decode(configurationRowFormat, bytes);
}

export function encodeSettings(settings: ClusterSettings): Uint8Array {
  return encode(settingsFormat, settings);
}

/**
 * Decodes the row with the cluster settings.
 * @throws DecodeError, NewerVersionError
 */
export function decodeSettings(bytes: Uint8Array): ClusterSettings {
  return decode(settingsFormat, bytes);
}

/** The clock that expires idempotency records, and the range of their sequence numbers. */
export interface IdempotencyStats {
  /** The latest leader time at which a record was created. It never goes backwards. */
  clockMs: number;
  /** The number of the oldest idempotency record. Records are numbered in order. */
  first: number;
  next: number;
}

const idempotencyFormat = rowFormat<IdempotencyStats>({ clockMs: u64, first: u64, next: u64 });

export function encodeIdempotencyStats(stats: IdempotencyStats): Uint8Array {
  return encode(idempotencyFormat, stats);
}

/**
 * Decodes the clock and the range of the idempotency records.
 * @throws DecodeError
 */
export function decodeIdempotencyStats(bytes: Uint8Array): IdempotencyStats {
  return decode(idempotencyFormat, bytes);
}

const checkpointFormat = rowFormat<HashCheckpoint>({ index: indexFormat, hash: u32 });

/**
 * This member's state hashes at fixed log indexes, for the corruption check (compare etcd's
 * `HashStorage`). Every member records its hash at the same indexes. A member skips the comparison
 * for an index that it doesn't have, because the index is too old or precedes its snapshot.
 */
export class HashCheckpoints {
  readonly #hashes = new Map<number, number>();
  #latest: HashCheckpoint | null = null;

  /**
   * Reads the hash checkpoints that were stored before a restart.
   * @throws StorageError CORRUPT
   */
  static load(engine: Engine): HashCheckpoints {
    const checkpoints = new HashCheckpoints();
    const rows = engine.iterate(CHECKPOINT_RANGE);
    try {
      for (const { key, value } of rows.next(HASH_CHECKPOINTS_MAX)) {
        const location = { path: engine.path, key };
        checkpoints.#remember(decodeRow(location, value, (row) => decode(checkpointFormat, row)));
      }
    } finally {
      rows.close();
    }
    return checkpoints;
  }

  /** The most recently recorded state hash with its log index, or null if there is none yet. */
  get latest(): HashCheckpoint | null {
    return this.#latest;
  }

  /** Returns the state hash after entry `index`, or undefined if it isn't stored. */
  hashAt(index: number): number | undefined {
    return this.#hashes.get(index);
  }

  /** Records the state hash at every checkpoint index. Returns the row to write, or null. */
  maybeNote(
    index: LogIndex,
    hash: number,
  ): { readonly key: Uint8Array; readonly value: Uint8Array } | null {
    if (index % HASH_CHECKPOINT_ENTRIES !== 0) return null;
    const checkpoint = { index: toLogIndex(index), hash };
    this.#remember(checkpoint);
    this.#hashes.delete(index - HASH_CHECKPOINT_ENTRIES * HASH_CHECKPOINTS_MAX);
    return { key: checkpointKey(index), value: encode(checkpointFormat, checkpoint) };
  }

  /** Reports corruption if a stored state hash is for a log index beyond `appliedIndex`. */
  assertNotAfter(appliedIndex: LogIndex, path: string): void {
    if (this.#latest === null || this.#latest.index <= appliedIndex) return;
    throw corrupt(path, `hash at entry ${this.#latest.index}, but applied only ${appliedIndex}`);
  }

  #remember(checkpoint: HashCheckpoint): void {
    this.#hashes.set(checkpoint.index, checkpoint.hash);
    if (checkpoint.index > (this.#latest?.index ?? 0)) this.#latest = checkpoint;
  }
}
