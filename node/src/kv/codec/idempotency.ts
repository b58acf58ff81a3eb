/**
 * The binary formats of exactly-once writes.
 *
 *   mark    id (16 bytes), fingerprint (16 bytes)
 *   record  mark, when it was made (u64, ms since 1970), result as type u8 and three u64
 *           (result.ts)
 *   block   version (1), then up to RECORDS_PER_BLOCK records
 *
 * A record's number determines its block and its position in the block.
 */
import { ByteReader, ByteWriter, DecodeError } from "../../codec/index.ts";
import type { IdempotencyMark, IdempotencyRecord } from "../types.ts";
import { fromNumbers, toNumbers } from "./result.ts";

const FORMAT_VERSION = 1;
/** Of an id, and of a fingerprint. */
const PART_BYTES = 16;
export const MARK_BYTES: number = 2 * PART_BYTES;
const RECORD_BYTES = MARK_BYTES + 33;

/** @throws RangeError for parts of another length: a bug of the caller */
export function writeMark(writer: ByteWriter, { id, fingerprint }: IdempotencyMark): void {
  if (id.length !== PART_BYTES || fingerprint.length !== PART_BYTES) {
    throw new RangeError(`a mark of ${id.length} and ${fingerprint.length} bytes`);
  }
  writer.raw(id).raw(fingerprint);
}

/** @throws DecodeError */
export function readMark(reader: ByteReader): IdempotencyMark {
  return {
    id: reader.raw(PART_BYTES),
    fingerprint: reader.raw(PART_BYTES),
  };
}

export function encodeIdempotencyRecord(record: IdempotencyRecord): Uint8Array {
  const [type, revision, first, second] = toNumbers(record.result);
  const writer = new ByteWriter(RECORD_BYTES, "pooled");
  writeMark(writer, record);
  return writer.u64(record.atMs).u8(type).u64(revision).u64(first).u64(second).finish();
}

/** @param records encoded ones */
export function encodeRecordBlock(records: readonly Uint8Array[]): Uint8Array {
  const writer = new ByteWriter(1 + records.length * RECORD_BYTES).u8(FORMAT_VERSION);
  for (const record of records) writer.raw(record);
  return writer.finish();
}

/** Ids are views on the input. @throws DecodeError when the bytes are no block */
export function decodeRecordBlock(bytes: Uint8Array): readonly IdempotencyRecord[] {
  const reader = openBlock(bytes);
  const records: IdempotencyRecord[] = [];
  while (reader.remaining > 0) records.push(readRecord(reader));
  return records;
}

/**
 * The record at one position in a block, without decoding the others; undefined: the block ends
 * before it. @throws DecodeError when the bytes are no block
 */
export function decodeRecordInBlock(
  bytes: Uint8Array,
  position: number,
): IdempotencyRecord | undefined {
  const reader = openBlock(bytes);
  const before = position * RECORD_BYTES;
  if (reader.remaining <= before) return undefined;
  reader.raw(before);
  return readRecord(reader);
}

function openBlock(bytes: Uint8Array): ByteReader {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  if (version !== FORMAT_VERSION) throw new DecodeError(`idempotency block of format ${version}`);
  return reader;
}

function readRecord(reader: ByteReader): IdempotencyRecord {
  const mark = readMark(reader);
  const atMs = reader.u64();
  const numbers = [reader.u8(), reader.u64(), reader.u64(), reader.u64()] as const;
  return { ...mark, atMs, result: fromNumbers(numbers) };
}
