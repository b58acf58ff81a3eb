/**
 * Scans the frames of one segment and distinguishes a torn write from corruption, with the rule of
 * etcd's WAL (`isTornEntry`).
 *
 * A frame is written only after the previous one is durable, so a bad frame before a good one is
 * corruption. Unwritten parts of the file are zeros, so a torn write leaves whole sectors of zeros,
 * and a bad frame without one is corruption too. A torn write was never acknowledged.
 */
import { corrupt } from "../../mvcc/index.ts";
import {
  decodeFrameHeader,
  FRAME_ALIGNMENT,
  FRAME_HEADER_BYTES,
  type FrameHeader,
  frameBytes,
  payloadCrc,
} from "./frame.ts";
import { SEGMENT_HEADER_BYTES } from "./segment-header.ts";

const SECTOR_BYTES = 512;

export interface SegmentScan {
  /** The offset at which the next frame will be written. */
  readonly end: number;
  readonly frames: number;
  /** The bytes of a partly written frame at the segment's end, or 0 if it ends cleanly. */
  readonly tornBytes: number;
}

export interface SegmentToScan {
  readonly path: string;
  readonly bytes: Uint8Array;
  readonly salt: number;
}

/**
 * Passes each frame of a log file to `onFrame`.
 * @throws StorageError CORRUPT with path, offset
 */
export function scanSegment(
  segment: SegmentToScan,
  onFrame: (header: FrameHeader, payload: Uint8Array) => void,
): SegmentScan {
  const { bytes, path, salt } = segment;
  let position = SEGMENT_HEADER_BYTES;
  let ordinal = 0;
  for (;;) {
    const header = decodeFrameHeader(bytes, position, salt);
    if (header === null) break;
    if (header.position !== position || header.ordinal !== ordinal) {
      const found = `frame ${header.ordinal} of position ${header.position}`;
      throw corrupt(`${path} at byte ${position}`, `found ${found}, expected frame ${ordinal}`);
    }
    const start = position + FRAME_HEADER_BYTES;
    const payload = bytes.subarray(start, start + header.payloadBytes);
    const isWhole = payload.length === header.payloadBytes;
    if (!isWhole || payloadCrc(payload, salt) !== header.payloadCrc) break;
    onFrame(header, payload);
    position += frameBytes(header.payloadBytes);
    ordinal += 1;
  }
  return { end: position, frames: ordinal, tornBytes: checkTail(segment, position) };
}

/**
 * Checks what follows the last frame.
 * @returns the size of a torn write there, or 0
 */
function checkTail(segment: SegmentToScan, end: number): number {
  const { bytes, path, salt } = segment;
  const written = lastWrittenByte(bytes, end);
  if (written < end) return 0;
  const later = findFrame(segment, end + FRAME_ALIGNMENT);
  if (later !== null) {
    throw corrupt(
      `${path} at byte ${end}`,
      `a damaged frame precedes a valid one at byte ${later}`,
    );
  }
  const header = decodeFrameHeader(bytes, end, salt);
  const headerIsMissing = isZero(bytes, end, Math.min(end + FRAME_HEADER_BYTES, bytes.length));
  if (header === null && headerIsMissing) return written + 1 - end;
  if (header === null) {
    throw corrupt(`${path} at byte ${end}`, "a frame header with a wrong checksum");
  }
  const payloadEnd = end + FRAME_HEADER_BYTES + header.payloadBytes;
  if (payloadEnd <= bytes.length && !hasZeroSector(bytes, end, payloadEnd)) {
    throw corrupt(
      `${path} at byte ${end}`,
      `the frame of entries ${header.firstIndex} to ${header.firstIndex + header.entryCount - 1} ` +
        "has a wrong checksum but isn't a torn write",
    );
  }
  return written + 1 - end;
}

/** Returns the offset of the last nonzero byte from `from` on, or less than `from` if none. */
function lastWrittenByte(bytes: Uint8Array, from: number): number {
  let at = bytes.length - 1;
  while (at >= from && bytes[at] === 0) at -= 1;
  return at;
}

function isZero(bytes: Uint8Array, from: number, to: number): boolean {
  for (let at = from; at < to; at += 1) if (bytes[at] !== 0) return false;
  return true;
}

/** Reports whether any disk sector holds only zeros within the range [from, to). */
function hasZeroSector(bytes: Uint8Array, from: number, to: number): boolean {
  let start = from;
  while (start < to) {
    const end = Math.min(start - (start % SECTOR_BYTES) + SECTOR_BYTES, to);
    if (isZero(bytes, start, end)) return true;
    start = end;
  }
  return false;
}

/** Returns the offset of an intact frame header at or after `from`, or null if there's none. */
function findFrame(segment: SegmentToScan, from: number): number | null {
  const { bytes, salt } = segment;
  for (let at = from; at + FRAME_HEADER_BYTES <= bytes.length; at += FRAME_ALIGNMENT) {
    if (decodeFrameHeader(bytes, at, salt) !== null) return at;
  }
  return null;
}
