/**
 * The end of the Raft log, and the rules for adding a frame to it. The main thread appends frames
 * (appender.ts), and the writer thread manages the segment files (log.ts). Both use these rules, so
 * they agree on where each frame is. This file does no I/O.
 */
import type { Entry, HardState } from "../../raft/index.ts";
import { writeEntries } from "./entry-block.ts";
import { FRAME_HEADER_BYTES, frameBytes, payloadCrc, writeFrameHeader } from "./frame.ts";

/** The options that control how a segment file grows. */
export interface SegmentOptions {
  /** Maximum segment size. A frame that would exceed it goes to the next segment. */
  readonly segmentBytes: number;
  /** The file grows by this many zeros at a time, so that most syncs don't change its size. */
  readonly zeroFillBytes: number;
}

/** The last segment of the log, as far as an append must know it. */
export interface LogTail {
  readonly path: string;
  /** The seed of the segment's checksums. */
  readonly salt: number;
  /** The lowest log index that a frame of this segment may start at. */
  readonly firstIndex: number;
  /** The offset at which the next frame is written. */
  end: number;
  /** The number of frames in the segment. */
  frames: number;
  /** The size of the file, which has only zeros after `end`. */
  fileBytes: number;
  lastIndex: number;
  hardState: HardState;
}

/** Describes the next frame to append. */
export interface NextFrame {
  readonly hardState: HardState;
  /** The index of its first entry. Without entries, it's the index after the log's last. */
  readonly firstIndex: number;
  readonly entries: readonly Entry[];
  /** The size of the entries when packed. */
  readonly payloadBytes: number;
}

/**
 * Rejects an append that a correct Raft core would never request.
 * @throws RangeError
 */
function checkAppend(tail: LogTail, { hardState, firstIndex }: NextFrame): void {
  if (hardState.currentTerm < tail.hardState.currentTerm) {
    const terms = `${hardState.currentTerm} after ${tail.hardState.currentTerm}`;
    throw new RangeError(`the current term cannot decrease: ${terms}`);
  }
  if (firstIndex > tail.lastIndex + 1) {
    throw new RangeError(`append at ${firstIndex}, the log ends at ${tail.lastIndex}`);
  }
}

/** Reports whether a frame belongs in the last segment. An empty segment accepts any size. */
export function fits(
  tail: LogTail,
  { firstIndex, payloadBytes }: Pick<NextFrame, "firstIndex" | "payloadBytes">,
  { segmentBytes }: SegmentOptions,
): boolean {
  if (firstIndex < tail.firstIndex) return false;
  return tail.frames === 0 || tail.end + frameBytes(payloadBytes) <= segmentBytes;
}

/** Returns the size of a segment file after a frame that ends at `end` was written to it. */
export function fileBytesAfter(fileBytes: number, end: number, options: SegmentOptions): number {
  if (end <= fileBytes) return fileBytes;
  const wanted = Math.ceil(end / options.zeroFillBytes) * options.zeroFillBytes;
  return Math.max(end, Math.min(wanted, options.segmentBytes));
}

/** A frame that is ready to be written. */
export interface EncodedFrame {
  readonly position: number;
  readonly bytes: Uint8Array;
  /** What to write at `position`: the frame, and then zeros if the file must grow. */
  readonly chunks: readonly Uint8Array[];
}

/**
 * Encodes the next frame, and advances `tail` past it.
 * @throws RangeError if the term decreases, or the entries leave a gap
 */
export function encodeFrame(tail: LogTail, next: NextFrame, options: SegmentOptions): EncodedFrame {
  checkAppend(tail, next);
  const { hardState, entries, payloadBytes } = next;
  const entryCount = entries.length;
  const bytes = Buffer.allocUnsafe(frameBytes(payloadBytes));
  const payloadEnd = FRAME_HEADER_BYTES + payloadBytes;
  const payload = new Uint8Array(bytes.buffer, bytes.byteOffset + FRAME_HEADER_BYTES, payloadBytes);
  writeEntries(payload, entries);
  for (let at = payloadEnd; at < bytes.length; at += 1) bytes[at] = 0;
  const position = tail.end;
  const header = {
    position,
    ordinal: tail.frames,
    firstIndex: entryCount === 0 ? 0 : next.firstIndex,
    entryCount,
    payloadBytes,
    payloadCrc: payloadCrc(payload, tail.salt),
    hardState,
  };
  writeFrameHeader(bytes, header, tail.salt);
  const end = position + bytes.length;
  const fileBytes = fileBytesAfter(tail.fileBytes, end, options);
  const chunks = fileBytes > tail.fileBytes ? [bytes, new Uint8Array(fileBytes - end)] : [bytes];
  tail.end = end;
  tail.frames += 1;
  tail.fileBytes = fileBytes;
  tail.lastIndex = next.firstIndex + entryCount - 1;
  tail.hardState = hardState;
  return { position, bytes, chunks };
}
