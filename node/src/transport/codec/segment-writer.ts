/**
 * Collects one frame as a list of segments for one writev. Small fields are gathered in a
 * ByteWriter. Large data becomes a segment of its own, so that an encoded value isn't copied again
 * on its way to the socket.
 */
import { ByteWriter } from "../../codec/index.ts";

/** Data up to this size is copied, which costs less than another segment in the writev. */
const INLINE_BYTES_MAX = 4096;
const CAPACITY = 256;

export class SegmentWriter {
  readonly #segments: Uint8Array[] = [];
  #fields: ByteWriter = new ByteWriter(CAPACITY, "pooled");

  /** The writer for the next small fields. Get it again after each call of `data`. */
  get fields(): ByteWriter {
    return this.#fields;
  }

  /** Allocates space for all items, each with `fieldBytes` of fields, and a short trailer. */
  expect(items: readonly { readonly data: Uint8Array }[], fieldBytes: number): this {
    let bytes = this.#fields.length + (items.length + 1) * fieldBytes;
    for (const { data } of items) if (data.length <= INLINE_BYTES_MAX) bytes += data.length;
    if (bytes > CAPACITY) this.#fields = new ByteWriter(bytes, "pooled").raw(this.#fields.finish());
    return this;
  }

  /** Appends bytes with a u32 length, for ByteReader.bytes. They must not change until sent. */
  data(bytes: Uint8Array): this {
    this.#fields.u32(bytes.length);
    return this.rest(bytes);
  }

  /** Appends a frame's last field, without a length. The bytes must not change until sent. */
  rest(bytes: Uint8Array): this {
    if (bytes.length <= INLINE_BYTES_MAX) {
      this.#fields.raw(bytes);
      return this;
    }
    this.#segments.push(this.#fields.finish(), bytes);
    this.#fields = new ByteWriter(CAPACITY, "pooled");
    return this;
  }

  /** Returns the segments in order, at least one. Don't use the writer afterwards. */
  finish(): Uint8Array[] {
    if (this.#fields.length > 0 || this.#segments.length === 0) {
      this.#segments.push(this.#fields.finish());
    }
    return this.#segments;
  }
}
