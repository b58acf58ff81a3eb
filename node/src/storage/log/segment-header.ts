/**
 * The first sector of a segment file: its position in the log and the hard state at its creation.
 * The header is durable before the file gets its final name, so a damaged header is corruption.
 */
import { crc32 } from "node:zlib";
import { ByteReader, ByteWriter, DecodeError } from "../../codec/index.ts";
import { checkGroup, corrupt, StorageError, unknownFormat } from "../../mvcc/index.ts";
import {
  type ClusterId,
  type HardState,
  RAFT_GROUP,
  toClusterId,
  toNodeId,
  toTerm,
} from "../../raft/index.ts";

/** The size of a segment's header, which is the offset of its first frame. */
export const SEGMENT_HEADER_BYTES = 512;
export const LOG_FORMAT_VERSION = 1;
const MAGIC = "KVCLOG\r\n";
const FIELD_BYTES = SEGMENT_HEADER_BYTES - 4;

export interface SegmentHeader {
  /** The segment's number in the log, starting at 1. Numbers are never reused. */
  readonly sequence: number;
  readonly clusterId: ClusterId;
  /** Index of the first entry that may be in this segment. */
  readonly firstIndex: number;
  /** The term of the entry before `firstIndex`, or 0 at the start of the log. */
  readonly previousTerm: number;
  /** The offset at which the previous segment's frames end, or 0 if `isReset` is set. */
  readonly previousEnd: number;
  /** Whether a snapshot replaced everything before this segment, making older ones obsolete. */
  readonly isReset: boolean;
  readonly hardState: HardState;
  /** The random initial value of all CRCs in this segment. */
  readonly salt: number;
}

function clusterIdBytes(clusterId: ClusterId): Uint8Array {
  return Buffer.from(clusterId, "hex");
}

export function encodeSegmentHeader(header: SegmentHeader): Uint8Array {
  const writer = new ByteWriter(SEGMENT_HEADER_BYTES);
  writer.raw(new TextEncoder().encode(MAGIC)).u16(LOG_FORMAT_VERSION);
  writer
    .u8(header.isReset ? 1 : 0)
    .u64(header.sequence)
    .raw(clusterIdBytes(header.clusterId));
  writer.u64(header.firstIndex).u64(header.previousTerm).u64(header.previousEnd);
  writer
    .u64(header.hardState.currentTerm)
    .u64(header.hardState.votedFor ?? 0)
    .u32(header.salt)
    .u16(RAFT_GROUP);
  writer.raw(new Uint8Array(FIELD_BYTES - writer.length));
  const fields = writer.finish().slice();
  return new ByteWriter(SEGMENT_HEADER_BYTES).raw(fields).u32(crc32(fields)).finish();
}

/**
 * Decodes a segment's header.
 * @throws StorageError CORRUPT, UNSUPPORTED_FORMAT, NEWER_VERSION
 */
export function decodeSegmentHeader(bytes: Uint8Array, path: string): SegmentHeader {
  if (bytes.length < SEGMENT_HEADER_BYTES) {
    throw corrupt(path, `only ${bytes.length} bytes of a ${SEGMENT_HEADER_BYTES} byte header`);
  }
  const fields = bytes.subarray(0, FIELD_BYTES);
  if (new ByteReader(bytes.subarray(FIELD_BYTES, SEGMENT_HEADER_BYTES)).u32() !== crc32(fields)) {
    throw corrupt(`${path} at byte 0`, "the segment header's checksum is wrong");
  }
  try {
    return decodeFields(new ByteReader(fields), path);
  } catch (cause) {
    if (cause instanceof StorageError) throw cause;
    throw corrupt(`${path} at byte 0`, "the segment header cannot be read", cause);
  }
}

function decodeFields(reader: ByteReader, path: string): SegmentHeader {
  const magic = new TextDecoder("latin1").decode(reader.raw(MAGIC.length));
  if (magic !== MAGIC) throw new DecodeError("not a segment of a KVCluster log");
  const version = reader.u16();
  if (version !== LOG_FORMAT_VERSION) {
    const known = LOG_FORMAT_VERSION;
    throw unknownFormat({ path, what: "log format", found: version, known });
  }
  const isReset = reader.u8() === 1;
  const sequence = reader.u64();
  const clusterId = toClusterId(Buffer.from(reader.raw(16)).toString("hex"));
  const firstIndex = reader.u64();
  const previousTerm = reader.u64();
  const previousEnd = reader.u64();
  const currentTerm = toTerm(reader.u64());
  const votedFor = reader.u64();
  const hardState = { currentTerm, votedFor: votedFor === 0 ? null : toNodeId(votedFor) };
  const salt = reader.u32();
  checkGroup(path, reader.u16());
  return { sequence, clusterId, firstIndex, previousTerm, previousEnd, isReset, hardState, salt };
}

/** Returns a name like `00000000000000000007-00000000000000001234.log`, sorting by sequence. */
export function segmentName(sequence: number, firstIndex: number): string {
  return `${String(sequence).padStart(20, "0")}-${String(firstIndex).padStart(20, "0")}.log`;
}

/** Parses a segment's file name into sequence and first index. Returns null for other names. */
export function parseSegmentName(
  name: string,
): { readonly sequence: number; readonly firstIndex: number } | null {
  const match = /^(\d{20})-(\d{20})\.log$/.exec(name);
  if (match === null) return null;
  return { sequence: Number(match[1]), firstIndex: Number(match[2]) };
}
