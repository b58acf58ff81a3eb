/**
 * The format of a snapshot: a stream of chunks of at most 256 KiB, each with its own sequence
 * number and checksum.
 *
 *   magic "KVS" and version (4 bytes), kind u8, sequence u32 from 0, payload length u32, payload,
 *   CRC-32 u32 of everything before it
 *
 * The first chunk is the header. The rows follow as one stream of (key length u32, value length
 * u32, key, value), which may be split anywhere. The trailer has counts, and a CRC of the CRCs of
 * the chunks with rows.
 */
import { crc32 } from "node:zlib";
import {
  ByteReader,
  ByteWriter,
  DecodeError,
  type Format,
  oneOf,
  struct,
  u32,
  u64,
} from "../../codec/index.ts";
import { featureVersionFormat, type Revision, revisionFormat } from "../../kv/index.ts";
import { type SnapshotMetadata, snapshotMetadataFormat } from "../../raft/index.ts";

export const CHUNK_BYTES_MAX: number = 256 * 1024;
const MAGIC = 0x4b565301;
const CHUNK_HEADER_BYTES = 13;
const CRC_BYTES = 4;
export const PAYLOAD_BYTES_MAX: number = CHUNK_BYTES_MAX - CHUNK_HEADER_BYTES - CRC_BYTES;

export type ChunkKind = "header" | "rows" | "trailer";
const kindFormat = oneOf<ChunkKind>(["header", "rows", "trailer"]);

export interface Chunk {
  readonly kind: ChunkKind;
  readonly sequence: number;
  /** The chunk's payload, as a view of its bytes. */
  readonly payload: Uint8Array;
}

export function encodeChunk(chunk: Chunk): Uint8Array {
  const { kind, sequence, payload } = chunk;
  const writer = new ByteWriter(CHUNK_HEADER_BYTES + payload.length + CRC_BYTES);
  kindFormat.write(writer.u32(MAGIC), kind);
  const bytes = writer.u32(sequence).bytes(payload).u32(0).finish();
  const body = bytes.subarray(0, bytes.length - CRC_BYTES);
  new DataView(bytes.buffer, bytes.byteOffset + body.length).setUint32(0, crc32(body));
  return bytes;
}

/**
 * Decodes a snapshot chunk.
 * @throws DecodeError if damaged, truncated or of unknown version
 */
export function decodeChunk(bytes: Uint8Array): Chunk {
  if (bytes.length > CHUNK_BYTES_MAX) throw new DecodeError(`a chunk of ${bytes.length} bytes`);
  const reader = new ByteReader(bytes);
  if (reader.u32() !== MAGIC) throw new DecodeError("not a snapshot chunk of version 1");
  const kind = kindFormat.read(reader);
  const sequence = reader.u32();
  const payload = reader.bytes();
  const crc = reader.u32();
  reader.end();
  const actual = crc32(bytes.subarray(0, bytes.length - CRC_BYTES));
  if (actual !== crc) throw new DecodeError(`chunk ${sequence} has CRC ${actual}, not ${crc}`);
  return { kind, sequence, payload };
}

/** The first chunk of a snapshot. */
export interface SnapshotHeader {
  readonly metadata: SnapshotMetadata;
  readonly revision: Revision;
  readonly compactRevision: Revision;
  readonly keys: number;
  readonly hash: number;
  /** The feature version that a reader needs to decode the rows. */
  readonly featureVersion: number;
}

/** The snapshot header's format. Decoding throws NewerVersionError if the snapshot is too new. */
export const headerFormat: Format<SnapshotHeader> = struct({
  featureVersion: featureVersionFormat,
  metadata: snapshotMetadataFormat,
  revision: revisionFormat,
  compactRevision: revisionFormat,
  keys: u64,
  hash: u32,
});

/** The last chunk of a snapshot, with totals to check the earlier chunks against. */
export interface SnapshotTrailer {
  readonly rows: number;
  readonly bytes: number;
  /** A CRC of all row chunks (`extendCrc`), which detects a mix of chunks from two snapshots. */
  readonly crc: number;
}

/** Adds a chunk of rows to the trailer's CRC, which starts at 0. Reads only the chunk's own CRC. */
export function extendCrc(crc: number, chunk: Uint8Array): number {
  return crc32(chunk.subarray(-CRC_BYTES), crc);
}

export const trailerFormat: Format<SnapshotTrailer> = struct({ rows: u64, bytes: u64, crc: u32 });
