/**
 * Reads what ByteWriter wrote. Its input may come from a network or a damaged disk: every read
 * checks its bounds, and the one error it throws is DecodeError.
 */

const decoder = new TextDecoder("utf-8", { fatal: true });
const TWO_POW_32 = 0x1_0000_0000;

/** Thrown if, and only if, the input bytes don't match the expected format. */
export class DecodeError extends Error {
  override readonly name: string = "DecodeError";
}

/**
 * The bytes are of a format or feature version that this binary doesn't know yet. They aren't
 * damaged: a newer release reads them.
 */
export class NewerVersionError extends DecodeError {
  override readonly name = "NewerVersionError";

  /** Builds the error for too new data. @param what the kind of version, like "feature version" */
  constructor(what: string, needed: number, supported: number) {
    super(`needs ${what} ${needed}, this version supports ${supported}: upgrade this node`);
  }
}

export class ByteReader {
  readonly #bytes: Uint8Array;
  readonly #view: DataView;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  }

  /** Offset of the next read. */
  get offset(): number {
    return this.#at;
  }

  /** The number of bytes that haven't been read yet. */
  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  u8(): number {
    return this.#view.getUint8(this.#take(1));
  }

  u16(): number {
    return this.#view.getUint16(this.#take(2));
  }

  u32(): number {
    return this.#view.getUint32(this.#take(4));
  }

  /** Reads an unsigned 64-bit integer. @throws DecodeError if it's above 2^53 - 1 */
  u64(): number {
    const at = this.#take(8);
    const value = this.#view.getUint32(at) * TWO_POW_32 + this.#view.getUint32(at + 4);
    if (!Number.isSafeInteger(value)) throw new DecodeError(`number above 2^53 - 1 at byte ${at}`);
    return value;
  }

  /** Reads an unsigned 64-bit integer as a bigint. */
  big64(): bigint {
    return this.#view.getBigUint64(this.#take(8));
  }

  /** Reads `count` bytes, and returns a view of the input. */
  raw(count: number): Uint8Array {
    const at = this.#take(count);
    return this.#bytes.subarray(at, at + count);
  }

  /** Reads a u32 length and that many bytes, and returns a view of the input. */
  bytes(): Uint8Array {
    return this.raw(this.u32());
  }

  /** Reads a u32 length and that much UTF-8. @throws DecodeError if it isn't valid UTF-8 */
  text(): string {
    const bytes = this.bytes();
    try {
      return decoder.decode(bytes);
    } catch (cause) {
      throw new DecodeError(`not UTF-8 before byte ${this.#at}`, { cause });
    }
  }

  /** Checks that the whole input was read. @throws DecodeError if bytes are left */
  end(): void {
    if (this.remaining > 0) {
      throw new DecodeError(`${this.remaining} bytes left after the end at byte ${this.#at}`);
    }
  }

  #take(count: number): number {
    const at = this.#at;
    if (count > this.#bytes.length - at) {
      throw new DecodeError(`need ${count} bytes at byte ${at}, have ${this.remaining}`);
    }
    this.#at = at + count;
    return at;
  }
}
