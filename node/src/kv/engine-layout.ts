/**
 * The layout of the state in the engine's ordered key space (docs/adr/0002-state-layout.md). The
 * first byte is a tag, like a bucket in etcd. Metadata sorts first, so that one iterator reads the
 * revision and then the keys from the same view. `~` marks a number that is stored inverted.
 *
 *   0x01 name                            metadata (mvcc/meta.ts)
 *   0x02 key                             current record (codec/record.ts)
 *   0x03 ~segment u64, escaped key, ~revision u64
 *                                        superseded record or tombstone, newest first
 *   0x04 revision u64, sub u32           events up to this one (codec/event.ts)
 *   0x05 revision u64, key               detached value, which is too large for its record
 *   0x06 ~segment u64, revision u64, key marks a detached value as superseded in the segment
 *   0x07 lease u64                       lease (codec/lease.ts)
 *   0x08 lease u64, key                  attaches the key to the lease
 *   0x09 number u64                      block of idempotency records (codec/idempotency.ts)
 *   0x0a revision u64, sub u32           records superseded up to here (codec/packed-history.ts)
 *   0x0b shard u8, number u64            a decision for that shard, by its revision; with shard 0, a
 *                                        prepared part, by its ID (codec/ledger.ts)
 */
import { DecodeError } from "../codec/index.ts";
import { readU64, type Scratch, writeU64 } from "./codec/record.ts";
import type { Revision } from "./types.ts";
import { toRevision } from "./types.ts";

export const TAG_META = 0x01;
export const TAG_KEY = 0x02;
export const TAG_HISTORY = 0x03;
export const TAG_EVENT = 0x04;
export const TAG_VALUE = 0x05;
export const TAG_SUPERSEDED_VALUE = 0x06;
export const TAG_LEASE = 0x07;
const TAG_LEASED_KEY = 0x08;
export const TAG_IDEMPOTENCY = 0x09;
export const TAG_PACKED_HISTORY = 0x0a;
export const TAG_LEDGER = 0x0b;
/** One more than the highest row type (tag byte) that this version knows. */
export const TAG_END = 0x0c;

export const EVENT_KEY_BYTES = 13;
const ESCAPE = 0x00;
const ESCAPED_ZERO = 0xff;
const TERMINATOR = 0x01;
const REVISION_BYTES = 8;
/** The length of a history key's prefix: the tag and the history segment. */
const HISTORY_SEGMENT_END = 1 + REVISION_BYTES;
/** The length of a lease row's key prefix: the tag and the lease ID. */
const LEASE_END = 9;
const NO_KEY = new Uint8Array(0);
const RECORD_BLOCK_KEY_BYTES = 9;
/**
 * The number of idempotency records per row. With more, a single write would rewrite much more than
 * it adds. With fewer, a node would have many more rows to read at startup.
 */
export const RECORDS_PER_BLOCK = 32;

/** A half-open range of storage keys. Both ends are always set. */
export interface KeyRange {
  readonly start: Uint8Array;
  /** The end of the range, exclusive. */
  readonly end: Uint8Array;
}

/** Returns the range of all storage keys that start with a tag. */
export function tagRange(tag: number): KeyRange {
  return {
    start: Uint8Array.of(tag),
    end: Uint8Array.of(tag + 1),
  };
}

/**
 * The end of the range of all keys with this prefix (etcd's `GetPrefixRangeEnd`). Empty, which
 * means unbounded, if the prefix is empty or has only 0xff bytes.
 */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  for (let at = prefix.length - 1; at >= 0; at -= 1) {
    const byte = prefix[at] ?? 0xff;
    if (byte === 0xff) continue;
    // Copy explicitly: `slice` on a Buffer returns a view, so the prefix itself would change.
    const end = Uint8Array.from(prefix.subarray(0, at + 1));
    end[at] = byte + 1;
    return end;
  }
  return new Uint8Array(0);
}

/** Returns the storage key of the current record of `key`. */
export function currentKey(key: Uint8Array): Uint8Array {
  const stored = new Uint8Array(1 + key.length);
  stored[0] = TAG_KEY;
  stored.set(key, 1);
  return stored;
}

/** Returns the storage range of the current records in [start, end). An empty end is open. */
export function currentRange(start: Uint8Array, end: Uint8Array): KeyRange {
  return {
    start: currentKey(start),
    end: end.length === 0 ? Uint8Array.of(TAG_KEY + 1) : currentKey(end),
  };
}

/**
 * Returns the storage range of a history segment. A segment is named by its first revision, and
 * holds what was superseded until the next segment starts. Segments sort from newest to oldest.
 */
export function historySegmentRange(segment: Revision): KeyRange {
  return {
    start: historySegmentPrefix(segment),
    end: historySegmentPrefix(toRevision(segment - 1)),
  };
}

/** Returns the storage key of a large value that was written to `key` at `revision`. */
export function valueKey(key: Uint8Array, revision: Revision): Uint8Array {
  const bytes = new Uint8Array(1 + REVISION_BYTES + key.length);
  bytes[0] = TAG_VALUE;
  writeU64(word.view, 0, revision);
  for (let at = 0; at < REVISION_BYTES; at += 1) bytes[1 + at] = word.view.getUint8(at);
  bytes.set(key, 1 + REVISION_BYTES);
  return bytes;
}

/** Returns the user key that a `valueKey` belongs to. */
export function valueOwner(stored: Uint8Array): Uint8Array {
  return stored.subarray(1 + REVISION_BYTES);
}

/** Returns the key of a row that tells compaction to delete a large overwritten value later. */
export function supersededValueKey(segment: Revision, stored: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(HISTORY_SEGMENT_END + stored.length - 1);
  bytes.set(stored, HISTORY_SEGMENT_END - 1);
  bytes[0] = TAG_SUPERSEDED_VALUE;
  writeInverted(word.view, 0, segment);
  bytes.set(word.bytes, 1);
  return bytes;
}

/** Extracts the `valueKey` from a `supersededValueKey`. */
export function supersededValue(note: Uint8Array): Uint8Array {
  // Copy explicitly: `slice` on a Buffer returns a view, so the input itself would change.
  const stored = Uint8Array.from(note.subarray(HISTORY_SEGMENT_END - 1));
  stored[0] = TAG_VALUE;
  return stored;
}

/** Returns the range of the superseded-value markers for a range of whole history segments. */
export function supersededValueRange(segments: KeyRange): KeyRange {
  const start = Uint8Array.from(segments.start);
  const end = Uint8Array.from(segments.end);
  start[0] = TAG_SUPERSEDED_VALUE;
  end[0] = TAG_SUPERSEDED_VALUE;
  return { start, end };
}

/** Returns the storage range of [start, end) in one history segment. An empty end is open. */
export function historyRange(segment: Revision, start: Uint8Array, end: Uint8Array): KeyRange {
  return {
    start: historyPrefix({ segment, key: start }, TERMINATOR),
    end:
      end.length === 0
        ? historySegmentRange(segment).end
        : historyPrefix({ segment, key: end }, TERMINATOR),
  };
}

/** The parts of the key of a superseded record or a tombstone. */
export interface HistoryPosition {
  /** The segment in which the record was superseded or the key was deleted. */
  readonly segment: Revision;
  readonly key: Uint8Array;
  /** The revision at which this version of the key was written or deleted. */
  readonly revision: Revision;
}

/** Returns the first storage key after all versions of `key` in a history segment. */
export function historyEnd(position: Pick<HistoryPosition, "segment" | "key">): Uint8Array {
  return historyPrefix(position, TERMINATOR + 1);
}

export function historyKey(position: HistoryPosition): Uint8Array {
  const bytes = new Uint8Array(historyKeyBytes(position.key));
  writeHistoryKey({ bytes, view: new DataView(bytes.buffer) }, 0, position);
  return bytes;
}

export function historyKeyBytes(key: Uint8Array): number {
  return HISTORY_SEGMENT_END + escapedBytes(key) + 2 + REVISION_BYTES;
}

/**
 * Encodes a history key at `at`. A zero byte becomes 00 FF and the key ends with 00 01, which keeps
 * the order and keeps the versions of `a` and `a\0` from interleaving. History segments and
 * revisions are inverted, so that the newest comes first.
 * @returns the offset after it
 */
export function writeHistoryKey(scratch: Scratch, at: number, position: HistoryPosition): number {
  const { bytes, view } = scratch;
  bytes[at] = TAG_HISTORY;
  writeInverted(view, at + 1, position.segment);
  const next = writeEscaped(bytes, at + HISTORY_SEGMENT_END, position.key);
  bytes[next] = ESCAPE;
  bytes[next + 1] = TERMINATOR;
  writeInverted(view, next + 2, position.revision);
  return next + 2 + REVISION_BYTES;
}

function writeInverted(view: DataView, at: number, revision: Revision): void {
  view.setUint32(at, ~Math.floor(revision / 2 ** 32) >>> 0);
  view.setUint32(at + 4, ~(revision % 2 ** 32) >>> 0);
}

/**
 * Reads a revision that is stored inverted.
 * @throws DecodeError above 2^53 - 1
 */
function readInverted(view: DataView, at: number): Revision {
  const high = ~view.getUint32(at) >>> 0;
  const revision = high * 2 ** 32 + (~view.getUint32(at + 4) >>> 0);
  if (!Number.isSafeInteger(revision)) throw new DecodeError("history revision above 2^53 - 1");
  return toRevision(revision);
}

function historySegmentPrefix(segment: Revision): Uint8Array {
  const bytes = new Uint8Array(HISTORY_SEGMENT_END);
  bytes[0] = TAG_HISTORY;
  writeInverted(word.view, 0, segment);
  bytes.set(word.bytes, 1);
  return bytes;
}

function escapedBytes(key: Uint8Array): number {
  if (!key.includes(ESCAPE)) return key.length;
  let zeros = 0;
  for (const byte of key) if (byte === ESCAPE) zeros += 1;
  return key.length + zeros;
}

function writeEscaped(bytes: Uint8Array, at: number, key: Uint8Array): number {
  if (!key.includes(ESCAPE)) {
    bytes.set(key, at);
    return at + key.length;
  }
  let next = at;
  for (const byte of key) {
    bytes[next] = byte;
    next += 1;
    if (byte !== ESCAPE) continue;
    bytes[next] = ESCAPED_ZERO;
    next += 1;
  }
  return next;
}

function historyPrefix(
  position: Pick<HistoryPosition, "segment" | "key">,
  terminator: number,
): Uint8Array {
  const bytes = new Uint8Array(historyKeyBytes(position.key) - REVISION_BYTES);
  bytes.set(historySegmentPrefix(position.segment));
  const next = writeEscaped(bytes, HISTORY_SEGMENT_END, position.key);
  bytes[next] = ESCAPE;
  bytes[next + 1] = terminator;
  return bytes;
}

/**
 * Decodes a history key.
 * @throws DecodeError if the bytes aren't one
 */
export function decodeHistoryKey(stored: Uint8Array): HistoryPosition {
  const keyEnd = stored.length - REVISION_BYTES - 2;
  if (keyEnd < HISTORY_SEGMENT_END || stored[0] !== TAG_HISTORY || stored[keyEnd] !== ESCAPE) {
    throw new DecodeError(`${stored.length} bytes are no history key`);
  }
  if (stored[keyEnd + 1] !== TERMINATOR) throw new DecodeError("a history key without terminator");
  const view = new DataView(stored.buffer, stored.byteOffset, stored.length);
  return {
    segment: readInverted(view, 1),
    key: unescapeKey(stored.subarray(HISTORY_SEGMENT_END, keyEnd)),
    revision: readInverted(view, keyEnd + 2),
  };
}

function unescapeKey(escaped: Uint8Array): Uint8Array {
  if (!escaped.includes(ESCAPE)) return escaped;
  const key = new Uint8Array(escaped.length);
  let length = 0;
  for (let at = 0; at < escaped.length; at += 1) {
    const byte = escaped[at] ?? 0;
    key[length] = byte;
    length += 1;
    if (byte !== ESCAPE) continue;
    at += 1;
    if (escaped[at] !== ESCAPED_ZERO) throw new DecodeError("a broken escape in a history key");
  }
  return key.subarray(0, length);
}

/** Returns the storage key of a lease. */
export function leaseKey(lease: bigint): Uint8Array {
  return leaseRowKey(TAG_LEASE, lease, NO_KEY);
}

/** Returns the storage key of the row that attaches `key` to `lease`. */
export function leasedKey(lease: bigint, key: Uint8Array): Uint8Array {
  return leaseRowKey(TAG_LEASED_KEY, lease, key);
}

/** Extracts the lease ID from a `leaseKey`. */
export function leaseAt(stored: Uint8Array): bigint {
  return new DataView(stored.buffer, stored.byteOffset, stored.length).getBigUint64(1);
}

/** Extracts the user key from a `leasedKey`. */
export function keyWithLease(stored: Uint8Array): Uint8Array {
  return stored.subarray(LEASE_END);
}

/** Returns the storage range of the rows that attach keys to a lease. */
export function leasedRange(lease: bigint): KeyRange {
  const start = leasedKey(lease, NO_KEY);
  const end = prefixEnd(start);
  return { start, end };
}

function leaseRowKey(tag: number, lease: bigint, key: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(LEASE_END + key.length);
  bytes[0] = tag;
  new DataView(bytes.buffer).setBigUint64(1, lease);
  bytes.set(key, LEASE_END);
  return bytes;
}

/** Returns the storage key of the block that holds the idempotency record with this number. */
export function recordBlockKey(number: number): Uint8Array {
  const bytes = new Uint8Array(RECORD_BLOCK_KEY_BYTES);
  bytes[0] = TAG_IDEMPOTENCY;
  writeU64(new DataView(bytes.buffer), 1, number - (number % RECORDS_PER_BLOCK));
  return bytes;
}

/** Returns the number of the first idempotency record in the block with this storage key. */
export function firstRecordAt(stored: Uint8Array): number {
  return readU64(new DataView(stored.buffer, stored.byteOffset, stored.length), 1);
}

/** Returns the storage range of the blocks with the idempotency records from `from` on. */
export function recordBlockRange(from: number): KeyRange {
  return {
    start: recordBlockKey(from),
    end: Uint8Array.of(TAG_IDEMPOTENCY + 1),
  };
}

/** Returns the storage key of the decision that is queued for a shard at a revision. */
export function decisionKey(shard: number, revision: number): Uint8Array {
  const bytes = new Uint8Array(2 + REVISION_BYTES);
  bytes.set([TAG_LEDGER, shard]);
  writeU64(new DataView(bytes.buffer), 2, revision);
  return bytes;
}

/** Returns the storage key of a prepared part. No decision is ever queued for shard 0. */
export function partKey(id: number): Uint8Array {
  return decisionKey(0, id);
}

/**
 * Identifies an event, like etcd's `Revision{Main, Sub}`. `sub` counts from 0 within a revision.
 */
export interface EventPosition {
  readonly revision: Revision;
  readonly sub: number;
}

export function eventKey(position: EventPosition): Uint8Array {
  writeEventKey(eventScratch, 0, position);
  return eventScratch.bytes.slice();
}

/** Returns the storage key of a row of old key versions, named after its last change. */
export function packedHistoryKey(position: EventPosition): Uint8Array {
  const bytes = eventKey(position);
  bytes[0] = TAG_PACKED_HISTORY;
  return bytes;
}

/**
 * Decodes a `packedHistoryKey`.
 * @throws DecodeError
 */
export function decodePackedHistoryKey(stored: Uint8Array): EventPosition {
  return decodePosition(stored, TAG_PACKED_HISTORY);
}

/**
 * Encodes an event's key at `at`.
 * @returns the offset after it
 */
export function writeEventKey(scratch: Scratch, at: number, position: EventPosition): number {
  scratch.bytes[at] = TAG_EVENT;
  writeU64(scratch.view, at + 1, position.revision);
  scratch.view.setUint32(at + 9, position.sub);
  return at + EVENT_KEY_BYTES;
}

/**
 * Decodes an event's storage key.
 * @throws DecodeError if the bytes aren't one
 */
export function decodeEventKey(stored: Uint8Array): EventPosition {
  return decodePosition(stored, TAG_EVENT);
}

function decodePosition(stored: Uint8Array, tag: number): EventPosition {
  if (stored.length !== EVENT_KEY_BYTES || stored[0] !== tag) {
    throw new DecodeError(`${stored.length} bytes are no key under tag ${tag}`);
  }
  const view = new DataView(stored.buffer, stored.byteOffset, stored.length);
  return { revision: toRevision(readU64(view, 1)), sub: view.getUint32(9) };
}

/** Allocates a scratch buffer. A DataView on each short key would be slow to create in V8. */
function createScratch(length: number): Scratch {
  const bytes = new Uint8Array(length);
  return { bytes, view: new DataView(bytes.buffer) };
}

const word = createScratch(REVISION_BYTES);
const eventScratch = createScratch(EVENT_KEY_BYTES);
