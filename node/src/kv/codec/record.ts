/**
 * The binary formats of what is stored for a key: a record, and the tombstone that marks a deletion
 * in the history. Written into a caller's buffer at an offset, because the state machine encodes
 * several of them per command and must not leave garbage behind.
 *
 *   record     version (1), kind (1), modRevision u64, createRevision u64, version u64, lease u64,
 *              then the sealed value up to the end
 *   tombstone  version (1), kind (2)
 *   detached   as a record, but kind (3) and, instead of the value, its length u32
 */
import { DecodeError } from "../../codec/index.ts";
import type { DetachedRecord, KvRecord, RecordMetadata, StoredRecord } from "../types.ts";
import { toRevision } from "../types.ts";

const FORMAT_VERSION = 1;
const KIND_RECORD = 1;
const KIND_TOMBSTONE = 2;
const KIND_DETACHED = 3;
const TWO_POW_32 = 2 ** 32;

/** The size of a record's header, which precedes its value. */
export const RECORD_HEADER_BYTES = 34;
const LEASE_AT = 26;
const DETACHED_BYTES = RECORD_HEADER_BYTES + 4;

/**
 * Maximum size of a value stored inside its record. A longer one gets its own row, which stays in
 * place when the record is superseded or deleted, so a write never copies more of an old value. All
 * replicas must agree on this limit, because it affects the budget of a range delete.
 */
export const ATTACHED_VALUE_BYTES_MAX = 1024;

/** The history's marker for a revision that deleted the key. Never mutate it. */
export const TOMBSTONE: Uint8Array = Uint8Array.of(FORMAT_VERSION, KIND_TOMBSTONE);

/** Writes a safe integer of at least 0 as 8 bytes, big-endian. */
export function writeU64(view: DataView, at: number, value: number): void {
  view.setUint32(at, Math.floor(value / TWO_POW_32));
  view.setUint32(at + 4, value % TWO_POW_32);
}

/**
 * Reads a big-endian unsigned 64-bit integer.
 * @throws DecodeError above 2^53 - 1
 */
export function readU64(view: DataView, at: number): number {
  const value = view.getUint32(at) * TWO_POW_32 + view.getUint32(at + 4);
  if (!Number.isSafeInteger(value)) throw new DecodeError(`number above 2^53 - 1 at byte ${at}`);
  return value;
}

/** Reads a lease ID. Most records have none, so this avoids allocating a bigint for them. */
function readLease(view: DataView, at: number): bigint {
  return view.getUint32(at) === 0 && view.getUint32(at + 4) === 0 ? 0n : view.getBigUint64(at);
}

/** Returns the encoded size of a record in bytes. */
export function recordBytes(record: StoredRecord): number {
  return record.value === null ? DETACHED_BYTES : RECORD_HEADER_BYTES + record.value.length;
}

/** Returns the size of a record's value, whether it's inline or in a separate row. */
export function valueBytes(record: StoredRecord): number {
  return record.value === null ? record.valueBytes : record.value.length;
}

/** Whether a record is plausible: its version can't have grown faster than its revision. */
export function isPossibleRecord(record: Omit<RecordMetadata, "lease">): boolean {
  const { modRevision, createRevision, version } = record;
  return createRevision >= 1 && version >= 1 && modRevision - createRevision >= version - 1;
}

/** Returns a copy of the record with the value's length in place of the value. */
export function detach(record: KvRecord): DetachedRecord {
  return {
    modRevision: record.modRevision,
    createRevision: record.createRevision,
    version: record.version,
    lease: record.lease,
    value: null,
    valueBytes: record.value.length,
  };
}

/** A buffer for encoding and decoding, with a DataView that starts at its first byte. */
export interface Scratch {
  readonly bytes: Uint8Array;
  readonly view: DataView;
}

/**
 * Encodes a record into the buffer at offset `at`.
 * @returns the offset after it
 */
export function writeRecord(scratch: Scratch, at: number, record: StoredRecord): number {
  const { bytes, view } = scratch;
  bytes[at] = FORMAT_VERSION;
  bytes[at + 1] = record.value === null ? KIND_DETACHED : KIND_RECORD;
  writeU64(view, at + 2, record.modRevision);
  writeU64(view, at + 10, record.createRevision);
  writeU64(view, at + 18, record.version);
  view.setBigUint64(at + LEASE_AT, record.lease);
  if (record.value === null) view.setUint32(at + RECORD_HEADER_BYTES, record.valueBytes);
  else bytes.set(record.value, at + RECORD_HEADER_BYTES);
  return at + recordBytes(record);
}

export function encodeRecord(record: StoredRecord): Uint8Array {
  const bytes = new Uint8Array(recordBytes(record));
  writeRecord({ bytes, view: new DataView(bytes.buffer) }, 0, record);
  return bytes;
}

/** Copying a record's header here costs less than creating a DataView of the record. */
const header = new Uint8Array(new ArrayBuffer(DETACHED_BYTES));
const headerView = new DataView(header.buffer);

/**
 * Decodes a record, or returns null for a tombstone. The value is a view of the input.
 * @throws DecodeError when the bytes are neither
 */
export function decodeVersion(bytes: Uint8Array): StoredRecord | null {
  if (isTombstone(bytes, bytes.length)) return null;
  const headerBytes = Math.min(bytes.length, DETACHED_BYTES);
  for (let at = 0; at < headerBytes; at += 1) header[at] = bytes[at] as number;
  return readRecord({ bytes, view: headerView }, 0, bytes.length);
}

/**
 * Whether the bytes are a tombstone.
 * @throws DecodeError if they aren't a record either
 */
function isTombstone(bytes: Uint8Array, length: number): boolean {
  if (bytes[0] !== FORMAT_VERSION) throw new DecodeError(`unknown record format ${bytes[0]}`);
  if (bytes[1] === KIND_TOMBSTONE && length === TOMBSTONE.length) return true;
  const isRecord =
    bytes[1] === KIND_DETACHED
      ? length === DETACHED_BYTES
      : bytes[1] === KIND_RECORD && length >= RECORD_HEADER_BYTES;
  if (!isRecord) throw new DecodeError(`kind ${bytes[1]} in ${length} bytes is no record`);
  return false;
}

/**
 * Decodes the record between the offsets `at` and `end`. Its value is a view of the input.
 * @throws DecodeError if its revisions and version are inconsistent
 */
export function readRecord({ bytes, view }: Scratch, at: number, end: number): StoredRecord {
  const modRevision = toRevision(readU64(view, at + 2));
  const createRevision = toRevision(readU64(view, at + 10));
  const version = readU64(view, at + 18);
  const lease = readLease(view, at + LEASE_AT);
  if (!isPossibleRecord({ modRevision, createRevision, version })) {
    throw new DecodeError(
      `impossible record: created ${createRevision}, modified ${modRevision}, version ${version}`,
    );
  }
  const valueAt = at + RECORD_HEADER_BYTES;
  if (bytes[at + 1] === KIND_DETACHED) {
    const length = view.getUint32(valueAt);
    return { modRevision, createRevision, version, lease, value: null, valueBytes: length };
  }
  const value = bytes.subarray(valueAt, end);
  return { modRevision, createRevision, version, lease, value };
}

/**
 * Decodes a record.
 * @throws DecodeError for anything else, including a tombstone
 */
export function decodeRecord(bytes: Uint8Array): StoredRecord {
  const record = decodeVersion(bytes);
  if (record === null) throw new DecodeError("a tombstone where a record must be");
  return record;
}

/** Decodes a record from the first `length` bytes of a buffer. */
export function decodeRecordIn(scratch: Scratch, length: number): StoredRecord {
  if (isTombstone(scratch.bytes, length))
    throw new DecodeError("a tombstone where a record must be");
  return readRecord(scratch, 0, length);
}
