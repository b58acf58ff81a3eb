/**
 * Contiguous log entries packed into one buffer, as they are stored in the log.
 * Only the first index is stored.
 *
 *   entry  type u8, term u64, length u32, data
 */
import { ByteReader, DecodeError } from "../../codec/index.ts";
import { type Entry, type EntryType, type LogIndex, toLogIndex, toTerm } from "../../raft/index.ts";

export interface EntryBlock {
  readonly firstIndex: number;
  readonly count: number;
  readonly bytes: Uint8Array;
}

export const ENTRY_HEADER_BYTES = 13;

/** The entry types. Each one's index is its code on disk, so only append to this list. */
const TYPES: readonly EntryType[] = ["noop", "command", "configuration"];
export const CONFIGURATION_TYPE: number = TYPES.indexOf("configuration");

const TWO_POW_32 = 0x1_0000_0000;

export const EMPTY_BLOCK: EntryBlock = { firstIndex: 0, count: 0, bytes: new Uint8Array(0) };

/** Returns the size of the entries when packed into a block. */
export function packedBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += ENTRY_HEADER_BYTES + entry.data.length;
  return bytes;
}

/**
 * Packs entries into a buffer of `packedBytes`.
 * @throws RangeError if they aren't contiguous
 */
export function writeEntries(bytes: Uint8Array, entries: readonly Entry[]): void {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  let expected: number | undefined;
  let at = 0;
  for (const { index, type, term, data } of entries) {
    if (expected !== undefined && index !== expected) {
      throw new RangeError(`entries must be contiguous: got ${index} after ${expected - 1}`);
    }
    expected = index + 1;
    bytes[at] = TYPES.indexOf(type);
    view.setUint32(at + 1, Math.floor(term / TWO_POW_32));
    view.setUint32(at + 5, term % TWO_POW_32);
    view.setUint32(at + 9, data.length);
    bytes.set(data, at + ENTRY_HEADER_BYTES);
    at += ENTRY_HEADER_BYTES + data.length;
  }
}

/**
 * Unpacks a block. Each entry's `data` is a view of the block's bytes.
 * @throws DecodeError
 */
export function unpackEntries(block: EntryBlock): Entry[] {
  return [...entriesIn([block])];
}

/**
 * Unpacks blocks one entry at a time, because small entries grow severalfold when unpacked.
 * @throws DecodeError
 */
export function* entriesIn(blocks: readonly EntryBlock[]): Generator<Entry, void> {
  for (const { firstIndex, count, bytes } of blocks) {
    const reader = new ByteReader(bytes);
    for (let n = 0; n < count; n += 1) yield readEntry(reader, toLogIndex(firstIndex + n));
    reader.end();
  }
}

function readEntry(reader: ByteReader, index: LogIndex): Entry {
  const type = TYPES[reader.u8()];
  if (type === undefined) throw new DecodeError(`entry ${index} has an unknown type`);
  return { index, type, term: toTerm(reader.u64()), data: reader.bytes() };
}

/** An entry's header, as `visitEntries` reports it. */
export interface VisitedEntry {
  readonly index: number;
  /** The entry type's numeric code on disk. */
  readonly type: number;
  readonly term: number;
  /** The offset at which the entry begins in the block's bytes. It ends at `end`. */
  readonly start: number;
  readonly end: number;
}

/**
 * Calls `visit` for each entry, reusing one object. It's faster than unpacking when only terms,
 * types or positions are needed, as in the scan at startup.
 * @throws DecodeError if the bytes aren't `count` entries
 */
export function visitEntries(block: EntryBlock, visit: (entry: VisitedEntry) => void): void {
  const { bytes } = block;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  const entry = { index: block.firstIndex, type: 0, term: 0, start: 0, end: 0 };
  for (let n = 0; n < block.count; n += 1) {
    entry.start = entry.end;
    if (entry.start + ENTRY_HEADER_BYTES > bytes.length) throw shortBlock(entry.index);
    entry.type = view.getUint8(entry.start);
    entry.term = view.getUint32(entry.start + 1) * TWO_POW_32 + view.getUint32(entry.start + 5);
    entry.end = entry.start + ENTRY_HEADER_BYTES + view.getUint32(entry.start + 9);
    if (entry.end > bytes.length) throw shortBlock(entry.index);
    if (entry.type >= TYPES.length) {
      throw new DecodeError(`entry ${entry.index} has the unknown type ${entry.type}`);
    }
    visit(entry);
    entry.index += 1;
  }
  if (entry.end !== bytes.length) throw new DecodeError("bytes are left after the last entry");
}

function shortBlock(index: number): DecodeError {
  return new DecodeError(`entry ${index} does not fit into its block`);
}

/** Returns the part of a block with indexes in [from, to], as a view without copying. */
export function sliceBlock(block: EntryBlock, from: number, to: number): EntryBlock {
  const last = block.firstIndex + block.count - 1;
  if (from <= block.firstIndex && to >= last) return block;
  let start = block.bytes.length;
  let end = 0;
  visitEntries(block, (entry) => {
    if (entry.index === from || (entry.index === block.firstIndex && from < entry.index)) {
      start = entry.start;
    }
    if (entry.index <= to) end = entry.end;
  });
  const firstIndex = Math.max(from, block.firstIndex);
  const count = Math.min(to, last) - firstIndex + 1;
  if (count <= 0) return EMPTY_BLOCK;
  return { firstIndex, count, bytes: block.bytes.subarray(start, end) };
}

/**
 * Limits a block to its first entries with at most `bytesMax` of data, but at least `countMin`.
 * @returns the shorter block, as a view
 */
export function limitBlock(block: EntryBlock, bytesMax: number, countMin: number): EntryBlock {
  let last = block.firstIndex + countMin - 1;
  let bytes = 0;
  visitEntries(block, (entry) => {
    bytes += entry.end - entry.start - ENTRY_HEADER_BYTES;
    if (bytes <= bytesMax) last = Math.max(last, entry.index);
  });
  return sliceBlock(block, block.firstIndex, last);
}
