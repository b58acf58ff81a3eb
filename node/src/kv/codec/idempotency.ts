/**
 * The binary formats of exactly-once writes. A block is a version byte and up to RECORDS_PER_BLOCK
 * records. A record's number determines its block and its position in the block.
 */
import {
  ByteReader,
  ByteWriter,
  checked,
  DecodeError,
  encode,
  type Format,
  flag,
  or,
  struct,
  text,
  u64,
} from "../../codec/index.ts";
import type { IdempotencyMark, IdempotencyRecord } from "../types.ts";
import { resultFormat } from "./result.ts";

const FORMAT_VERSION = 1;
/** The size of an idempotency ID, and of a request fingerprint. */
const PART_BYTES = 16;
/** An idempotency ID starts with this many bytes of a hash of the client's identity. */
export const ID_CLIENT_BYTES = 2;
/** The size of a record's fields before its key: ID, fingerprint, time and result. */
const FIXED_BYTES = 2 * PART_BYTES + 33;
/** An idempotency record stores only this many bytes of the request's key. */
export const RECORD_KEY_LENGTH_MAX = 64;

const part = checked<Uint8Array>(
  { write: (to, value) => to.raw(value), read: (from) => from.raw(PART_BYTES) },
  ({ length }) => length === PART_BYTES,
  `an idempotency ID and a fingerprint must have ${PART_BYTES} bytes each`,
);
const keyStart: Format<string> = {
  write: (to, key) => to.text(key.slice(0, RECORD_KEY_LENGTH_MAX)),
  read: text.read,
};

export const markFormat: Format<IdempotencyMark> = struct({
  id: part,
  fingerprint: part,
  key: or(text, undefined),
});

export const idempotencyRecordFormat: Format<IdempotencyRecord> = struct({
  id: part,
  fingerprint: part,
  atMs: u64,
  result: resultFormat,
  key: or(keyStart, undefined),
});

export function encodeIdempotencyRecord(record: IdempotencyRecord): Uint8Array {
  const keyBytes = record.key === undefined ? 1 : 5 + RECORD_KEY_LENGTH_MAX;
  return encode(idempotencyRecordFormat, record, new ByteWriter(FIXED_BYTES + keyBytes, "pooled"));
}

/**
 * Joins idempotency records into a block.
 * @param records already encoded
 */
export function encodeRecordBlock(records: readonly Uint8Array[]): Uint8Array {
  const writer = new ByteWriter(1 + records.length * (FIXED_BYTES + 1)).u8(FORMAT_VERSION);
  for (const record of records) writer.raw(record);
  return writer.finish();
}

/**
 * Decodes a block of idempotency records. IDs are views of the input.
 * @throws DecodeError
 */
export function decodeRecordBlock(bytes: Uint8Array): readonly IdempotencyRecord[] {
  const reader = openBlock(bytes);
  const records: IdempotencyRecord[] = [];
  while (reader.remaining > 0) records.push(idempotencyRecordFormat.read(reader));
  return records;
}

/**
 * Decodes only the record at one position in a block. Returns undefined if the block ends before
 * that position.
 * @throws DecodeError if the bytes aren't a block
 */
export function decodeRecordInBlock(
  bytes: Uint8Array,
  position: number,
): IdempotencyRecord | undefined {
  const reader = openBlock(bytes);
  for (let left = position; left > 0 && reader.remaining > 0; left -= 1) {
    reader.raw(FIXED_BYTES);
    if (flag.read(reader)) reader.bytes();
  }
  return reader.remaining === 0 ? undefined : idempotencyRecordFormat.read(reader);
}

function openBlock(bytes: Uint8Array): ByteReader {
  const reader = new ByteReader(bytes);
  const version = reader.u8();
  if (version !== FORMAT_VERSION) throw new DecodeError(`idempotency block of format ${version}`);
  return reader;
}
