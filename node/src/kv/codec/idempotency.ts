/**
 * The binary formats of exactly-once writes.
 *
 *   mark    id (16 bytes), fingerprint (16 bytes)
 *   record  mark, when it was made (u64, ms since 1970), result as type u8 and three u64
 *           (result.ts); if the type has the bit 0x80, the start of the mark's key as text
 *   block   version (1), then up to RECORDS_PER_BLOCK records
 *
 * A record's number determines its block and its position in the block.
 */
import { ByteReader, ByteWriter, DecodeError, type Format } from "../../codec/index.ts";
import type { IdempotencyMark, IdempotencyRecord } from "../types.ts";
import { fromNumbers, toNumbers } from "./result.ts";

const FORMAT_VERSION = 1;
/** The size of an idempotency ID, and of a request fingerprint. */
const PART_BYTES = 16;
export const MARK_BYTES: number = 2 * PART_BYTES;
/** An idempotency ID starts with this many bytes of a hash of the client's identity. */
export const ID_CLIENT_BYTES = 2;
const RECORD_BYTES = MARK_BYTES + 33;
const HAS_KEY = 0x80;
/** An idempotency record stores only this many bytes of the request's key. */
export const RECORD_KEY_LENGTH_MAX = 64;

export const idempotencyRecordFormat: Format<IdempotencyRecord> = {
  write: writeRecord,
  read: readRecord,
};

/** Encodes an idempotency mark. @throws RangeError if a part has the wrong length (a bug) */
export function writeMark(writer: ByteWriter, { id, fingerprint }: IdempotencyMark): void {
  if (id.length !== PART_BYTES || fingerprint.length !== PART_BYTES) {
    throw new RangeError(`a mark of ${id.length} and ${fingerprint.length} bytes`);
  }
  writer.raw(id).raw(fingerprint);
}

/** Decodes an idempotency mark: an ID and a request fingerprint. @throws DecodeError */
export function readMark(reader: ByteReader): IdempotencyMark {
  return {
    id: reader.raw(PART_BYTES),
    fingerprint: reader.raw(PART_BYTES),
  };
}

export function encodeIdempotencyRecord(record: IdempotencyRecord): Uint8Array {
  const keyBytes = record.key === undefined ? 0 : 4 + RECORD_KEY_LENGTH_MAX;
  return writeRecord(new ByteWriter(RECORD_BYTES + keyBytes, "pooled"), record).finish();
}

function writeRecord(writer: ByteWriter, record: IdempotencyRecord): ByteWriter {
  const [type, revision, first, second] = toNumbers(record.result);
  const { key, atMs } = record;
  writeMark(writer, record);
  writer.u64(atMs).u8(key === undefined ? type : type | HAS_KEY);
  writer.u64(revision).u64(first).u64(second);
  return key === undefined ? writer : writer.text(key.slice(0, RECORD_KEY_LENGTH_MAX));
}

/** Joins idempotency records into a block. @param records already encoded */
export function encodeRecordBlock(records: readonly Uint8Array[]): Uint8Array {
  const writer = new ByteWriter(1 + records.length * RECORD_BYTES).u8(FORMAT_VERSION);
  for (const record of records) writer.raw(record);
  return writer.finish();
}

/** Decodes a block of idempotency records. IDs are views of the input. @throws DecodeError */
export function decodeRecordBlock(bytes: Uint8Array): readonly IdempotencyRecord[] {
  const reader = openBlock(bytes);
  const records: IdempotencyRecord[] = [];
  while (reader.remaining > 0) records.push(readRecord(reader));
  return records;
}

/**
 * Decodes only the record at one position in a block. Returns undefined if the block ends before
 * that position. @throws DecodeError if the bytes aren't a block
 */
export function decodeRecordInBlock(
  bytes: Uint8Array,
  position: number,
): IdempotencyRecord | undefined {
  const reader = openBlock(bytes);
  for (let left = position; left > 0 && reader.remaining > 0; left -= 1) {
    const type = reader.raw(RECORD_BYTES)[MARK_BYTES + 8] ?? 0;
    if (type & HAS_KEY) reader.bytes();
  }
  return reader.remaining === 0 ? undefined : readRecord(reader);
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
  const type = reader.u8();
  const result = fromNumbers([type & ~HAS_KEY, reader.u64(), reader.u64(), reader.u64()]);
  return { ...mark, atMs, result, ...(type & HAS_KEY ? { key: reader.text() } : {}) };
}
