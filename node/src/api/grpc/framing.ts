/**
 * How gRPC packs messages into the body of an HTTP/2 request or response: each with a flag and its
 * length in front.
 */
import { gunzipSync } from "node:zlib";
import {
  allocateMessage,
  borrowBuffer,
  etcdError,
  etcdErrors,
  GrpcError,
  statusCodes,
} from "../rpc/index.ts";

const PREFIX_BYTES = 5;
const noBytes = Buffer.alloc(0);

export function prefixOf(length: number): Uint8Array {
  const prefix = new Uint8Array(PREFIX_BYTES);
  for (let at = 1; at < PREFIX_BYTES; at += 1) prefix[at] = length >>> (32 - 8 * at);
  return prefix;
}

/** Frames a copy of a message for each suffix, with that suffix appended. */
export function frameEach(message: Uint8Array, suffixes: readonly ArrayLike<number>[]): Uint8Array {
  let bytes = 0;
  for (const { length } of suffixes) bytes += PREFIX_BYTES + message.length + length;
  const body = borrowBuffer(bytes);
  const view = new DataView(body.buffer);
  let at = 0;
  for (const suffix of suffixes) {
    body[at] = 0;
    view.setUint32(at + 1, message.length + suffix.length);
    body.set(message, at + PREFIX_BYTES);
    at += PREFIX_BYTES + message.length;
    for (let n = 0; n < suffix.length; n += 1) body[at++] = suffix[n] ?? 0;
  }
  return body;
}

/** Returns the message in a body, or null unless it has exactly one, which isn't compressed. */
export function onlyMessageOf(body: Buffer): Uint8Array | null {
  const length = body.length - PREFIX_BYTES;
  if (length < 0 || body[0] !== 0 || body.readUInt32BE(1) !== length) return null;
  return new Uint8Array(body.buffer, body.byteOffset + PREFIX_BYTES, length);
}

/** Joins the pieces of a body into messages. */
export abstract class DelimitedReader {
  /** Whether the call is short-lived, so that its message can use a shared buffer. */
  isBrief = false;
  readonly #prefixBytes: number;
  /** The receive buffer. Its first `#bytes` bytes are filled. */
  #buffer: Buffer = noBytes;
  #bytes = 0;
  /** Size of the next message with its prefix, or 0 until that is known. */
  #wanted = 0;

  /**
   * Creates a message reader.
   * @param prefixBytes the size of each message's length prefix
   */
  constructor(prefixBytes: number) {
    this.#prefixBytes = prefixBytes;
  }

  /**
   * Returns the size of the first message with its prefix, or 0 if that isn't known yet.
   * @param bytes how much of `buffer` has arrived
   * @throws GrpcError
   */
  protected abstract measure(buffer: Buffer, bytes: number): number;

  /** Bytes that have arrived and weren't taken yet. */
  get pendingBytes(): number {
    return this.#bytes;
  }

  /** Appends a copy of a piece, which is a view of a larger buffer and may be a single byte. */
  append(piece: Buffer): void {
    const bytes = this.#bytes + piece.length;
    if (bytes > this.#buffer.length) {
      const doubled = Math.max(bytes, 2 * this.#bytes);
      this.#resize(this.#wanted >= bytes ? Math.min(doubled, this.#wanted) : doubled);
    }
    this.#buffer.set(piece, this.#bytes);
    this.#bytes = bytes;
  }

  /**
   * Returns the next message, or null until it's complete.
   * @throws GrpcError
   */
  take(): Buffer | null {
    this.#wanted ||= this.measure(this.#buffer, this.#bytes);
    if (this.#wanted === 0 || this.#bytes < this.#wanted) return null;
    const message = this.#buffer.subarray(this.#prefixBytes, this.#wanted);
    this.#bytes -= this.#wanted;
    this.#buffer = this.#bytes === 0 ? noBytes : this.#buffer.subarray(this.#wanted);
    this.#wanted = 0;
    // Move a few leftover bytes to a small buffer, so they don't keep a large one in memory.
    if (this.#bytes > 0 && 4 * this.#bytes < this.#buffer.buffer.byteLength)
      this.#resize(this.#bytes);
    return message;
  }

  clear(): void {
    this.#buffer = noBytes;
    this.#bytes = 0;
    this.#wanted = 0;
  }

  #resize(bytes: number): void {
    const resized = this.isBrief ? allocateMessage(bytes) : Buffer.allocUnsafeSlow(bytes);
    if (this.#bytes > 0) this.#buffer.copy(resized, 0, 0, this.#bytes);
    this.#buffer = resized;
  }
}

/** Reads gRPC's length-prefixed messages. */
export class MessageReader extends DelimitedReader {
  /** Whether the latest message is compressed. */
  isCompressed = false;
  readonly #bytesMax: number;
  readonly #encoding: string;

  /**
   * Creates a reader of gRPC messages, each at most `bytesMax` both compressed and decompressed.
   * @param encoding the request's `grpc-encoding`
   */
  constructor(bytesMax: number, encoding = "identity") {
    super(PREFIX_BYTES);
    this.#bytesMax = bytesMax;
    this.#encoding = encoding;
  }

  /**
   * Decompresses a message.
   * @throws GrpcError if the message is damaged or too large
   */
  decompress(message: Uint8Array): Uint8Array {
    try {
      // Copy the result, because a short one is a view of zlib's whole buffer.
      return new Uint8Array(gunzipSync(message, { maxOutputLength: this.#bytesMax }));
    } catch (error) {
      if (error instanceof RangeError) throw etcdError(etcdErrors.tooLarge);
      throw new GrpcError(statusCodes.invalidArgument, "kvcluster: the request isn't valid gzip");
    }
  }

  protected override measure(buffer: Buffer, bytes: number): number {
    if (bytes < PREFIX_BYTES) return 0;
    this.isCompressed = buffer[0] !== 0;
    if (this.isCompressed && this.#encoding !== "gzip") {
      const detail = "kvcluster: unsupported compression: use grpc-encoding gzip or identity";
      throw new GrpcError(statusCodes.unimplemented, detail);
    }
    const length = buffer.readUInt32BE(1);
    if (length <= this.#bytesMax) return PREFIX_BYTES + length;
    throw etcdError(etcdErrors.tooLarge);
  }
}
