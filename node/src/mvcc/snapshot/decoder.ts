/**
 * Decodes the chunks of a snapshot into rows, and checks that they are complete, undamaged and in
 * order. It holds at most one incomplete row, and rejects an oversized one before buffering it.
 */
import { DecodeError, decode } from "../../codec/index.ts";
import type { EngineRow } from "../engine.ts";
import {
  decodeChunk,
  extendCrc,
  headerFormat,
  type SnapshotHeader,
  trailerFormat,
} from "./format.ts";

const LENGTHS_BYTES = 8;
/** Maximum size of a row. It fits any allowed value or write (see largest-settings.test.ts). */
export const ROW_BYTES_MAX: number = 512 * 1024 * 1024;

/** Splits a byte stream into rows, regardless of chunk boundaries. */
class RowStream {
  /** A buffer reused for all snapshot chunks. It holds a row that is split between chunks. */
  #buffer = new Uint8Array(0);
  #start = 0;
  #held = 0;
  /** How many bytes to buffer before decoding more: a row's length fields, or the whole row. */
  #needed = LENGTHS_BYTES;
  #rows = 0;
  #lastKey: Uint8Array | null = null;

  /** The number of complete rows so far. */
  get rows(): number {
    return this.#rows;
  }

  /** Whether the stream is between two rows, with no partial row buffered. */
  get isAtBoundary(): boolean {
    return this.#held === 0;
  }

  /**
   * Adds bytes.
   * @returns the rows that they complete, as views valid until the next call
   * @throws DecodeError for a row that is too large or out of order
   */
  push(bytes: Uint8Array): readonly EngineRow[] {
    this.#append(bytes);
    const rows: EngineRow[] = [];
    this.#start = this.#cut(this.#buffer.subarray(0, this.#held), rows);
    this.#held -= this.#start;
    this.#lastKey = rows.at(-1)?.key.slice() ?? this.#lastKey;
    return rows;
  }

  #append(bytes: Uint8Array): void {
    const held = this.#buffer.subarray(this.#start, this.#start + this.#held);
    const capacity = this.#needed + bytes.length;
    const mustGrow = capacity > this.#buffer.length;
    if (mustGrow) this.#buffer = new Uint8Array(capacity + bytes.length);
    if (mustGrow || this.#start > 0) this.#buffer.set(held);
    this.#buffer.set(bytes, this.#held);
    this.#held += bytes.length;
  }

  /**
   * Appends the complete rows in `bytes` to `rows`.
   * @returns the number of bytes consumed
   */
  #cut(bytes: Uint8Array, rows: EngineRow[]): number {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    let at = 0;
    for (;;) {
      this.#needed = LENGTHS_BYTES;
      if (bytes.length - at < LENGTHS_BYTES) return at;
      const keyBytes = view.getUint32(at);
      const valueBytes = view.getUint32(at + 4);
      this.#needed = LENGTHS_BYTES + keyBytes + valueBytes;
      if (this.#needed > ROW_BYTES_MAX) throw new DecodeError(`a row of ${this.#needed} bytes`);
      if (bytes.length - at < this.#needed) return at;
      const keyAt = at + LENGTHS_BYTES;
      const valueAt = keyAt + keyBytes;
      const key = bytes.subarray(keyAt, valueAt);
      this.#assertAscending(key);
      rows.push({ key, value: bytes.subarray(valueAt, valueAt + valueBytes) });
      at += this.#needed;
    }
  }

  #assertAscending(key: Uint8Array): void {
    if (this.#lastKey !== null && !isBefore(this.#lastKey, key)) {
      throw new DecodeError("rows out of order");
    }
    this.#lastKey = key;
    this.#rows += 1;
  }
}

/** Compares two keys. For short keys, this is several times as fast as `Buffer.compare`. */
function isBefore(one: Uint8Array, other: Uint8Array): boolean {
  const length = Math.min(one.length, other.length);
  let at = 0;
  while (at < length && one[at] === other[at]) at += 1;
  return at < length ? (one[at] ?? 0) < (other[at] ?? 0) : one.length < other.length;
}

const NO_ROWS: readonly EngineRow[] = [];

/** Decodes one snapshot. It must not be used again after an error. */
export class SnapshotDecoder {
  readonly #stream = new RowStream();
  #header: SnapshotHeader | null = null;
  #isComplete = false;
  #chunks = 0;
  #rowBytes = 0;
  #crc = 0;

  /** The snapshot's header, or null before the first chunk. */
  get header(): SnapshotHeader | null {
    return this.#header;
  }

  /** Whether the snapshot's trailer has arrived and matches the rows. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /**
   * Decodes the next chunk.
   * @returns the rows that it completes, as views valid until the next
   * call.
   * @throws DecodeError if the chunk is damaged or out of order
   */
  push(bytes: Uint8Array): readonly EngineRow[] {
    const { kind, sequence, payload } = decodeChunk(bytes);
    if (sequence !== this.#chunks) {
      throw new DecodeError(`chunk ${sequence} where ${this.#chunks} must be`);
    }
    this.#chunks += 1;
    switch (kind) {
      case "header":
        if (this.#header !== null) throw new DecodeError("a second header");
        this.#header = decode(headerFormat, payload);
        return NO_ROWS;
      case "rows":
        this.#crc = extendCrc(this.#crc, bytes);
        return this.#takeRows(payload);
      case "trailer":
        this.#takeTrailer(payload);
        return NO_ROWS;
    }
  }

  #takeRows(payload: Uint8Array): readonly EngineRow[] {
    if (this.#header === null) throw new DecodeError("rows before the header");
    if (this.#isComplete) throw new DecodeError("rows after the trailer");
    this.#rowBytes += payload.length;
    return this.#stream.push(payload);
  }

  #takeTrailer(payload: Uint8Array): void {
    const trailer = decode(trailerFormat, payload);
    const isWhole =
      !this.#isComplete &&
      this.#header !== null &&
      this.#stream.isAtBoundary &&
      trailer.rows === this.#stream.rows &&
      trailer.bytes === this.#rowBytes &&
      trailer.crc === this.#crc;
    if (!isWhole) throw new DecodeError("the trailer doesn't match the rows");
    this.#isComplete = true;
  }
}
