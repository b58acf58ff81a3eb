/**
 * The unit of the log: one frame is one group commit. 64 bytes of header, then packed entries, then
 * zeros up to the next multiple of 64. The header carries the hard state as of this frame, so term,
 * vote and entries become durable in one step (hashicorp/raft #661). All numbers are big-endian.
 *
 *   0 magic u32          4 header CRC u32 (of bytes 8..63)   8 position in the file u32
 *  12 ordinal u32       16 entry count u32                   20 payload bytes u32
 *  24 payload CRC u32   28 zero u32                          32 first index u64
 *  40 current term u64  48 voted for u64 (0: none)         56 zero u64
 *
 * Both CRCs start from the segment's salt, which clients don't know: bytes inside a user's key or
 * value can never pass for a frame. Position and ordinal reveal a write that landed elsewhere or a
 * frame that was lost. 64 divides a sector, so a header is never torn, only there or not.
 */
import { crc32 } from "node:zlib";
import type { HardState } from "../../raft/index.ts";
import { toNodeId, toTerm } from "../../raft/index.ts";

export const FRAME_HEADER_BYTES = 64;
export const FRAME_ALIGNMENT = 64;
const MAGIC = 0x4b56_4c46;
const TWO_POW_32 = 0x1_0000_0000;

export interface FrameHeader {
  /** The offset at which the frame starts in its file. */
  readonly position: number;
  /** The frame's number within its segment, starting at 0. */
  readonly ordinal: number;
  readonly firstIndex: number;
  readonly entryCount: number;
  readonly payloadBytes: number;
  readonly payloadCrc: number;
  readonly hardState: HardState;
}

/** Returns a frame's size in its file, including padding. */
export function frameBytes(payloadBytes: number): number {
  return Math.ceil((FRAME_HEADER_BYTES + payloadBytes) / FRAME_ALIGNMENT) * FRAME_ALIGNMENT;
}

/** Computes the CRC-32 of a frame's payload, seeded with the segment's salt. */
export function payloadCrc(payload: Uint8Array, salt: number): number {
  return payload.length === 0 ? salt : crc32(payload, salt);
}

function setU64(view: DataView, at: number, value: number): void {
  view.setUint32(at, Math.floor(value / TWO_POW_32));
  view.setUint32(at + 4, value % TWO_POW_32);
}

function getU64(view: DataView, at: number): number {
  return view.getUint32(at) * TWO_POW_32 + view.getUint32(at + 4);
}

/** Encodes a frame's header into the start of `bytes`. */
export function writeFrameHeader(bytes: Uint8Array, frame: FrameHeader, salt: number): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, FRAME_HEADER_BYTES);
  view.setUint32(0, MAGIC);
  view.setUint32(8, frame.position);
  view.setUint32(12, frame.ordinal);
  view.setUint32(16, frame.entryCount);
  view.setUint32(20, frame.payloadBytes);
  view.setUint32(24, frame.payloadCrc);
  view.setUint32(28, 0);
  setU64(view, 32, frame.firstIndex);
  setU64(view, 40, frame.hardState.currentTerm);
  setU64(view, 48, frame.hardState.votedFor ?? 0);
  setU64(view, 56, 0);
  const covered = new Uint8Array(bytes.buffer, bytes.byteOffset + 8, FRAME_HEADER_BYTES - 8);
  view.setUint32(4, crc32(covered, salt));
}

/** Decodes the frame header at `position` of a segment, or returns null if none is intact. */
export function decodeFrameHeader(
  bytes: Uint8Array,
  position: number,
  salt: number,
): FrameHeader | null {
  if (position + FRAME_HEADER_BYTES > bytes.length) return null;
  const view = new DataView(bytes.buffer, bytes.byteOffset + position, FRAME_HEADER_BYTES);
  if (view.getUint32(0) !== MAGIC) return null;
  const covered = bytes.subarray(position + 8, position + FRAME_HEADER_BYTES);
  if (crc32(covered, salt) !== view.getUint32(4)) return null;
  const votedFor = getU64(view, 48);
  return {
    position: view.getUint32(8),
    ordinal: view.getUint32(12),
    entryCount: view.getUint32(16),
    payloadBytes: view.getUint32(20),
    payloadCrc: view.getUint32(24),
    firstIndex: getU64(view, 32),
    hardState: {
      currentTerm: toTerm(getU64(view, 40)),
      votedFor: votedFor === 0 ? null : toNodeId(votedFor),
    },
  };
}
