/** The limits and sizes of the storage layer, in bytes, and their defaults. */
import {
  type HashSecret,
  HISTORY_SEGMENT_DEFAULTS,
  type HistorySegmentLimits,
} from "../mvcc/index.ts";

/** Which entries the main thread applies to its overlay, and when the engine gets them. */
export interface OverlayLimits {
  /** Memory for changes that the engine lacks. Beyond it, applying waits for the writer thread. */
  readonly bytesMax: number;
  /** Maximum entries of one apply. The writer thread applies a longer batch more cheaply. */
  readonly entriesMax: number;
  /** Maximum number of keys and leases that the entries of one apply name. */
  readonly keysMax: number;
  /** Time from a change until the writer thread is asked to write it, in ms. */
  readonly flushMs: number;
  /** Size of the filter that recognizes idempotency keys as new. */
  readonly filterBytes: number;
}

export interface StorageOptions extends HistorySegmentLimits {
  /** Size at which a new log segment starts. */
  readonly segmentBytes: number;
  /** Size of the log's files above which the log is trimmed. */
  readonly logBytesMax: number;
  /** Bytes of Raft log kept for followers that fall behind. A restart reads all of it. */
  readonly catchUpBytesMax: number;
  /** Maximum bytes of log files that one log trim deletes, because writes wait during a trim. */
  readonly trimBytesMax: number;
  /** Size of the history above which it is compacted. */
  readonly historyBytesMax: number;
  /** With less free disk space, a compaction flushes the engine to free its space immediately. */
  readonly freeBytesLow: number;
  /** Free disk space that a snapshot install must leave. */
  readonly freeBytesMin: number;
  /** A segment grows by this many zeros at a time (docs/adr/0001-segmented-log.md). */
  readonly zeroFillBytes: number;
  /** Maximum size of the entries in one group commit. */
  readonly groupBytesMax: number;
  /** Maximum size of the entries that the state machine gets at once. */
  readonly applyBytesMax: number;
  /** Size of the cache of unapplied entries. Older ones are read from the log. */
  readonly tailBytesMax: number;
  /** Bytes written to the state between two background syncs. */
  readonly writeBackBytes: number;
  /** Size of the cache of recently written records. */
  readonly recordCacheBytes: number;
  readonly overlay: OverlayLimits;
  /** A fixed hash secret, for repeatable simulations. By default, each process picks its own. */
  readonly hashSecret?: HashSecret;
}

const MIB = 1024 * 1024;

export const STORAGE_DEFAULTS: StorageOptions = {
  segmentBytes: 16 * MIB,
  logBytesMax: 1024 * MIB,
  catchUpBytesMax: 256 * MIB,
  trimBytesMax: 16 * MIB,
  historyBytesMax: 1024 * MIB,
  freeBytesLow: 0,
  freeBytesMin: 0,
  zeroFillBytes: MIB,
  groupBytesMax: 4 * MIB,
  applyBytesMax: 4 * MIB,
  tailBytesMax: 32 * MIB,
  writeBackBytes: 4 * MIB,
  recordCacheBytes: 40 * MIB,
  overlay: {
    bytesMax: 16 * MIB,
    entriesMax: 32,
    keysMax: 64,
    flushMs: 100,
    filterBytes: 4 * MIB,
  },
  ...HISTORY_SEGMENT_DEFAULTS,
};
