/**
 * Reads what ByteWriter wrote. Its input may come from a network or a damaged disk: every read
 * checks its bounds, and the one error it throws is DecodeError.
 */

const decoder = new TextDecoder("utf-8", { fatal: true });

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

  /**
   * Builds the error for too new data.
   * @param what the kind of version, like "feature version"
   */
  constructor(what: string, needed: number, supported: number) {
    super(`needs ${what} ${needed}, this version supports ${supported}: upgrade this node`);
  }
}

export class ByteReader {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  /** Offset of the next read. */
  get offset(): number {
    return this.#at;
  }

  /** The number of bytes that haven't been read yet. */
  get remaining(): number {
    return this.#bytes.length - this.#at;
  }

  /** Returns the next byte without reading it, or undefined at the end. */
  peek(): number | undefined {
    return this.#bytes[this.#at];
  }

  u8(): number {
    return this.#integer(1);
  }

  u16(): number {
    return this.#integer(2);
  }

  u32(): number {
    return this.#integer(4);
  }

  /**
   * Reads an unsigned 64-bit integer.
   * @throws DecodeError if it's above 2^53 - 1
   */
  u64(): number {
    const at = this.#at;
    const value = this.#integer(8);
    if (!Number.isSafeInteger(value)) throw new DecodeError(`number above 2^53 - 1 at byte ${at}`);
    return value;
  }

  /** Reads an unsigned 64-bit integer as a bigint. */
  big64(): bigint {
    return (BigInt(this.u32()) << 32n) | BigInt(this.u32());
  }

  /** Reads a big-endian integer. Creating a DataView would cost more than most messages do. */
  #integer(count: number): number {
    const end = this.#at + count;
    let value = 0;
    for (let at = this.#at; at < end; at += 1)
      value = 256 * value + (this.#bytes[at] ?? this.#fail(count));
    this.#at = end;
    return value;
  }

  /** Reads `count` bytes, and returns a view of the input. */
  raw(count: number): Uint8Array {
    const at = this.#at;
    if (count > this.#bytes.length - at) this.#fail(count);
    this.#at = at + count;
    return this.#bytes.subarray(at, at + count);
  }

  /** Reads a u32 length and that many bytes, and returns a view of the input. */
  bytes(): Uint8Array {
    return this.raw(this.u32());
  }

  /**
   * Reads a u32 length and that much UTF-8.
   * @throws DecodeError if it isn't valid UTF-8
   */
  text(): string {
    const bytes = this.bytes();
    try {
      return decoder.decode(bytes);
    } catch (cause) {
      throw new DecodeError(`not UTF-8 before byte ${this.#at}`, { cause });
    }
  }

  /**
   * Checks that the whole input was read.
   * @throws DecodeError if bytes are left
   */
  end(): void {
    if (this.remaining > 0) {
      throw new DecodeError(`${this.remaining} bytes left after the end at byte ${this.#at}`);
    }
  }

  #fail(count: number): never {
    throw new DecodeError(`need ${count} bytes at byte ${this.#at}, have ${this.remaining}`);
  }
}
