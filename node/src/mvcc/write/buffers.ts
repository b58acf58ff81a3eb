/** Reusable buffers of the write path, which must not allocate for each command. */
import {
  EVENT_BLOCK_FORMAT,
  EVENT_LENGTH_BYTES,
  type EventPosition,
  type Scratch,
  toRevision,
} from "../../kv/index.ts";
import type { EngineBatch } from "../engine.ts";

const BYTES_MIN = 4096;

/**
 * Packs the events or old key versions of one write batch into a shared row. Separate rows would
 * add a RocksDB memtable insertion to every put, and more rows to every file merge.
 */
export class BatchRow {
  readonly #keyOf: (last: EventPosition) => Uint8Array;
  readonly #bytesMax: number;
  #bytes = new Uint8Array(BYTES_MIN);
  #view = new DataView(this.#bytes.buffer);
  #length = 0;
  readonly #last = { revision: toRevision(0), sub: 0 };

  /**
   * Creates the buffer.
   * @param bytesMax size at which the shared row should be closed
   * @param keyOf returns the row's storage key, given the position of its last item
   */
  constructor(keyOf: (last: EventPosition) => Uint8Array, bytesMax: number) {
    this.#keyOf = keyOf;
    this.#bytesMax = bytesMax;
  }

  /** The number of buffered bytes that haven't been written as a row yet. */
  get bytes(): number {
    return this.#length;
  }

  /**
   * Adds an item to the row.
   * @returns true if the row is now full and should be closed
   */
  add({ revision, sub }: EventPosition, item: Uint8Array): boolean {
    if (this.#length === 0) this.#begin();
    const itemAt = this.#length + EVENT_LENGTH_BYTES;
    this.#reserve(itemAt + item.length);
    this.#view.setUint32(this.#length, item.length);
    this.#bytes.set(item, itemAt);
    this.#length = itemAt + item.length;
    this.#last.revision = revision;
    this.#last.sub = sub;
    return this.#length >= this.#bytesMax;
  }

  /** Puts the row into a batch, which copies it. */
  close(batch: EngineBatch): void {
    if (this.#length === 0) return;
    batch.put(this.#keyOf(this.#last), this.#bytes.subarray(0, this.#length));
    this.#length = 0;
  }

  #begin(): void {
    this.#bytes[0] = EVENT_BLOCK_FORMAT;
    this.#length = 1;
  }

  #reserve(count: number): void {
    if (count <= this.#bytes.length) return;
    const grown = new Uint8Array(count * 2);
    grown.set(this.#bytes.subarray(0, this.#length));
    this.#bytes = grown;
    this.#view = new DataView(grown.buffer);
  }
}

/** An encoding buffer above this size is freed after use, so a huge value isn't retained. */
const BYTES_KEPT_MAX = 4 * 1024 * 1024;

/** A growing buffer for encoding. Views on it are valid only until the next `reserve`. */
export class ScratchBuffer implements Scratch {
  #bytes = new Uint8Array(BYTES_MIN);
  #view = new DataView(this.#bytes.buffer);
  /** The most recent slice for each call site, kept for reuse. */
  #slices: Uint8Array[] = [];

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  get view(): DataView {
    return this.#view;
  }

  /** Ensures a capacity of `count` bytes. */
  reserve(count: number): this {
    const isTooLarge = this.#bytes.length > BYTES_KEPT_MAX && count <= BYTES_KEPT_MAX;
    if (count > this.#bytes.length || isTooLarge) {
      const wanted = Math.max(count, BYTES_MIN);
      this.#bytes = new Uint8Array(count > BYTES_KEPT_MAX ? wanted : wanted * 2);
      this.#view = new DataView(this.#bytes.buffer);
      this.#slices = [];
    }
    return this;
  }

  /**
   * Returns a temporary view of the buffer from `start` to `end`. `use` identifies the caller,
   * whose previous view is reused if it has the same bounds, to save an allocation.
   */
  slice(use: number, start: number, end: number): Uint8Array {
    const last = this.#slices[use];
    if (last?.byteOffset === start && last.length === end - start) return last;
    const slice = this.#bytes.subarray(start, end);
    this.#slices[use] = slice;
    return slice;
  }
}
