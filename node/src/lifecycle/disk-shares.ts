/** How much of a volume log and history may take by default. Pure. */
import type { Config } from "../config/index.ts";

/** Each may take a tenth. RocksDB's files can need three times the size of what is stored. */
const DIVISOR = 10;
/** Followers that lag further behind get a snapshot, which is faster than a longer log. */
const LOG_BYTES_MOST = 4 * 1024 ** 3;
const HISTORY_BYTES_LEAST = 16 * 1024 ** 2;

export interface DiskShares {
  readonly logBytesMax: number;
  readonly historyBytesMax: number;
}

/** @param volumeBytes size of the file system with the data directory */
export function diskShares(
  { log, compaction }: Pick<Config, "log" | "compaction">,
  volumeBytes: number,
): DiskShares {
  const share = Math.floor(volumeBytes / DIVISOR);
  // The log grows by segments and always keeps the one that it writes to.
  const logBytes = Math.max(2 * log.segmentBytes, Math.min(LOG_BYTES_MOST, share));
  const historyBytes = Math.max(HISTORY_BYTES_LEAST, share);
  return {
    logBytesMax: log.bytesMax === 0 ? logBytes : log.bytesMax,
    historyBytesMax: compaction.historyBytesMax === 0 ? historyBytes : compaction.historyBytesMax,
  };
}

/**
 * The write buffer of a node with this reserve of disk space. A flush writes the buffer once more
 * before it frees anything, and must fit into the part of the reserve that deletes leave.
 * @param reserveBytes 0: there is no reserve
 */
export function writeBufferWithin(wantedBytes: number, reserveBytes: number): number {
  return reserveBytes === 0 ? wantedBytes : Math.min(wantedBytes, reserveBytes / 4);
}
