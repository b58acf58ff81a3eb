/**
 * Writes big-endian binary data into one growing buffer. All of the project's disk and wire formats
 * use it. The buffer isn't exposed before `finish`, so bytes that a caller holds never change.
 */

const encoder = new TextEncoder();
/** Matches short ASCII text, which is cheaper to copy than to pass to the UTF-8 encoder. */
const SHORT_ASCII = /^[ -~]{0,64}$/;
const TWO_POW_32 = 0x1_0000_0000;

const SLAB_BYTES = 65_536;
/** Maximum size of a pooled writer. Above it, an allocation is cheap compared to the writing. */
const POOLED_BYTES_MAX = SLAB_BYTES / 16;

/**
 * Returns the error for a number that doesn't fit its field. DataView would keep only the low bits,
 * so an overflowing counter would silently wrap around.
 */
function outOfRange(value: number | bigint, bits: number): RangeError {
  return new RangeError(`${value} does not fit in an unsigned field of ${bits} bits`);
}

/** A buffer that many small results share, each in its own part. */
class Slab {
  readonly bytes = new Uint8Array(SLAB_BYTES);
  readonly view: DataView = new DataView(this.bytes.buffer);
  /** The offset of the first byte that hasn't been allocated yet. */
  at = 0;
}

let slab = new Slab();

export class ByteWriter {
  #bytes: Uint8Array;
  #view: DataView;
  /** The start and end of this writer's part of the buffer, and the offset of its next write. */
  #start = 0;
  #end: number;
  #at = 0;

  /**
   * @param capacity the initial size in bytes; a good guess saves copies.
   * @param memory `pooled` shares a buffer among many small results, which saves an allocation
   *   for each. A pooled result must not be transferred to another thread.
   */
  constructor(capacity: number = 256, memory: "own" | "pooled" = "own") {
    if (memory === "own" || capacity > POOLED_BYTES_MAX) {
      this.#bytes = new Uint8Array(capacity);
      this.#view = new DataView(this.#bytes.buffer);
      this.#end = capacity;
      return;
    }
    if (slab.at + capacity > SLAB_BYTES) slab = new Slab();
    this.#bytes = slab.bytes;
    this.#view = slab.view;
    this.#start = slab.at;
    this.#at = slab.at;
    slab.at += capacity;
    this.#end = slab.at;
  }

  /** The number of bytes written so far. */
  get length(): number {
    return this.#at - this.#start;
  }

  /**
   * Writes one byte.
   * @throws RangeError if the number doesn't fit, as for all integer sizes
   */
  u8(value: number): this {
    if ((value & 0xff) !== value) throw outOfRange(value, 8);
    const at = this.#reserve(1);
    this.#view.setUint8(at, value);
    return this;
  }

  u16(value: number): this {
    if ((value & 0xffff) !== value) throw outOfRange(value, 16);
    const at = this.#reserve(2);
    this.#view.setUint16(at, value);
    return this;
  }

  u32(value: number): this {
    if (value >>> 0 !== value) throw outOfRange(value, 32);
    const at = this.#reserve(4);
    this.#view.setUint32(at, value);
    return this;
  }

  /** Writes a non-negative integer below 2^53 as 8 bytes. */
  u64(value: number): this {
    if (!Number.isSafeInteger(value) || value < 0) throw outOfRange(value, 53);
    const at = this.#reserve(8);
    this.#view.setUint32(at, Math.floor(value / TWO_POW_32));
    this.#view.setUint32(at + 4, value % TWO_POW_32);
    return this;
  }

  /** Writes a bigint as an unsigned 64-bit integer. */
  big64(value: bigint): this {
    if (BigInt.asUintN(64, value) !== value) throw outOfRange(value, 64);
    const at = this.#reserve(8);
    this.#view.setBigUint64(at, value);
    return this;
  }

  /** Writes bytes without a length prefix. */
  raw(bytes: Uint8Array): this {
    const at = this.#reserve(bytes.length);
    this.#bytes.set(bytes, at);
    return this;
  }

  /** Writes a u32 length, followed by the bytes. */
  bytes(bytes: Uint8Array): this {
    return this.u32(bytes.length).raw(bytes);
  }

  /** Writes a u32 length, followed by the text as UTF-8. */
  text(value: string): this {
    if (!SHORT_ASCII.test(value)) return this.bytes(encoder.encode(value));
    const at = this.u32(value.length).#reserve(value.length);
    for (let i = 0; i < value.length; i += 1) this.#bytes[at + i] = value.charCodeAt(i);
    return this;
  }

  /** Returns the written bytes without a copy. The writer must not be used afterwards. */
  finish(): Uint8Array {
    return this.#bytes.subarray(this.#start, this.#at);
  }

  /** Reserves `count` bytes. It may replace `#bytes` and `#view`, so read those afterwards. */
  #reserve(count: number): number {
    if (this.#at + count > this.#end) this.#grow(count);
    const at = this.#at;
    this.#at += count;
    return at;
  }

  /** Moves to a dedicated buffer with space for `count` more bytes. */
  #grow(count: number): void {
    const { length } = this;
    const grown = new Uint8Array(Math.max(length + count, length * 2));
    grown.set(this.#bytes.subarray(this.#start, this.#at));
    this.#bytes = grown;
    this.#view = new DataView(grown.buffer);
    this.#start = 0;
    this.#at = length;
    this.#end = grown.length;
  }
}
