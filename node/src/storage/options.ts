/**
 * Limits and sizes of the storage layer, with their defaults; the configuration may change
 * them.
 */
import {
  type HashSecret,
  HISTORY_SEGMENT_DEFAULTS,
  type HistorySegmentLimits,
} from "../mvcc/index.ts";

export interface StorageOptions extends HistorySegmentLimits {
  /** A log segment is closed at this size and the next one begun. */
  readonly segmentBytes: number;
  /** The log is trimmed when its files have more. */
  readonly logBytesMax: number;
  /** The history is compacted when it has more. */
  readonly historyBytesMax: number;
  /** With less free disk space, a compaction frees its space at once instead of by and by. */
  readonly freeBytesLow: number;
  /** A snapshot is installed only while so much disk space is free. */
  readonly freeBytesMin: number;
  /**
   * A segment grows by so many zeros at a time (docs/adr/0001-segmented-log.md has the
   * stats).
   */
  readonly zeroFillBytes: number;
  /** Entry bytes in one group commit; waiting appends beyond it go into the next one. */
  readonly groupBytesMax: number;
  /** Entry bytes handed to the state machine at once; what was committed beyond it comes after. */
  readonly applyBytesMax: number;
  /** Appended entries kept in memory until they are applied; older ones are read from the log. */
  readonly tailBytesMax: number;
  /** The state is brought to the disk, beside other work, each time it has grown by so much. */
  readonly writeBackBytes: number;
  /** Records kept in memory for commands that overwrite them. */
  readonly recordCacheBytes: number;
  /** Set by simulations, whose runs must repeat. By default each process draws its own. */
  readonly hashSecret?: HashSecret;
}

const MIB = 1024 * 1024;

export const STORAGE_DEFAULTS: StorageOptions = {
  segmentBytes: 16 * MIB,
  logBytesMax: 1024 * MIB,
  historyBytesMax: 1024 * MIB,
  freeBytesLow: 0,
  freeBytesMin: 0,
  zeroFillBytes: MIB,
  groupBytesMax: 4 * MIB,
  applyBytesMax: 4 * MIB,
  tailBytesMax: 32 * MIB,
  writeBackBytes: MIB,
  recordCacheBytes: 40 * MIB,
  ...HISTORY_SEGMENT_DEFAULTS,
};
