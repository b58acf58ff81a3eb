/**
 * The binary format of packed history: the records that one write batch superseded share a row. A
 * reader starts at a newer version and finds the older one by the change that superseded it.
 *
 *   row     version (1), then for each record u32 length, entry
 *   entry   superseding revision u64, key bytes u32, key, record (record.ts)
 *
 * The assignment of records to rows isn't part of the replicated state.
 */
import { DecodeError } from "../../codec/index.ts";
import type { Revision, StoredRecord } from "../types.ts";
import {
  decodeRecord,
  readU64,
  recordBytes,
  type Scratch,
  writeRecord,
  writeU64,
} from "./record.ts";

const FORMAT_VERSION = 1;
/** The size of the length prefix of each entry. */
const LENGTH_BYTES = 4;
const KEY_LENGTH_AT = 8;
const KEY_AT = 12;

/** An old record of a key, and the revision that superseded it. */
export interface PackedRecord {
  readonly supersededBy: Revision;
  readonly key: Uint8Array;
  readonly record: StoredRecord;
}

export function packedRecordBytes(key: Uint8Array, record: StoredRecord): number {
  return KEY_AT + key.length + recordBytes(record);
}

/**
 * Encodes a packed history entry at offset `at`.
 * @returns the offset after it
 */
export function writePackedRecord(scratch: Scratch, at: number, packed: PackedRecord): number {
  const { supersededBy, key, record } = packed;
  writeU64(scratch.view, at, supersededBy);
  scratch.view.setUint32(at + KEY_LENGTH_AT, key.length);
  scratch.bytes.set(key, at + KEY_AT);
  return writeRecord(scratch, at + KEY_AT + key.length, record);
}

/**
 * Finds the record of `key` that `supersededBy` replaced in this row. Its value is a view of the
 * row. Skips the other records, possibly hundreds, without decoding them.
 * @throws DecodeError
 */
export function findPackedRecord(
  row: Uint8Array,
  supersededBy: Revision,
  key: Uint8Array,
): StoredRecord | undefined {
  if (row[0] !== FORMAT_VERSION) throw new DecodeError(`packed history of format ${row[0]}`);
  const view = new DataView(row.buffer, row.byteOffset, row.length);
  for (let next = 1; next < row.length; ) {
    const at = next + LENGTH_BYTES;
    if (at + KEY_AT > row.length) throw new DecodeError("packed history that is cut off");
    next = at + view.getUint32(next);
    const recordAt = at + KEY_AT + view.getUint32(at + KEY_LENGTH_AT);
    if (recordAt > next || next > row.length) throw new DecodeError("packed history out of bounds");
    if (readU64(view, at) !== supersededBy) continue;
    if (isSameKey(row.subarray(at + KEY_AT, recordAt), key)) {
      return decodeRecord(row.subarray(recordAt, next));
    }
  }
  return undefined;
}

function isSameKey(one: Uint8Array, other: Uint8Array): boolean {
  return one.length === other.length && one.every((byte, at) => byte === other[at]);
}
