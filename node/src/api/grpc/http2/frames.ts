/** The frames of HTTP/2 (RFC 9113 §4, §6), and a reader that finds them in a connection's bytes. */

export const frameTypes = {
  data: 0,
  headers: 1,
  priority: 2,
  reset: 3,
  settings: 4,
  pushPromise: 5,
  ping: 6,
  goAway: 7,
  windowUpdate: 8,
  continuation: 9,
} as const;

export const frameFlags = { endStream: 1, ack: 1, endHeaders: 4, padded: 8, priority: 32 } as const;

export const errorCodes = {
  none: 0,
  protocol: 1,
  internal: 2,
  flowControl: 3,
  streamClosed: 5,
  frameSize: 6,
  refusedStream: 7,
  compression: 9,
  enhanceYourCalm: 11,
} as const;

export const settingIds = {
  enablePush: 2,
  maxConcurrentStreams: 3,
  initialWindowSize: 4,
  maxFrameSize: 5,
  maxHeaderListSize: 6,
} as const;

export const FRAME_HEAD_BYTES = 9;
/** Maximum frame payload. It's the lowest limit that HTTP/2 allows, and is never raised. */
export const payloadBytesMax = 16_384;
export const DEFAULT_WINDOW_BYTES = 65_535;
export const WINDOW_BYTES_MAX = 0x7fff_ffff;
/** Stream IDs and window increments have 31 bits. */
export const LOWER31_BITS = 0x7fff_ffff;
export const preface: Buffer = Buffer.from("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n");

export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
  readonly payload: Buffer;
}

/** An error that ends the connection. The client receives its code and message (§5.4.1). */
export class ConnectionError extends Error {
  override readonly name = "ConnectionError";
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export function protocolError(message: string): ConnectionError {
  return new ConnectionError(errorCodes.protocol, message);
}

export function overloaded(message: string): ConnectionError {
  return new ConnectionError(errorCodes.enhanceYourCalm, message);
}

export function writeFrameHead(
  target: Buffer,
  at: number,
  { type, flags, streamId, length }: Omit<Frame, "payload"> & { readonly length: number },
): number {
  target.writeUInt32BE(length * 256 + type, at);
  target[at + 4] = flags;
  return target.writeUInt32BE(streamId, at + 5);
}

export function encodeFrame({ type, flags, streamId, payload }: Frame): Buffer {
  const bytes = Buffer.allocUnsafe(FRAME_HEAD_BYTES + payload.length);
  bytes.set(payload, writeFrameHead(bytes, 0, { type, flags, streamId, length: payload.length }));
  return bytes;
}

export function encodeWords(...words: readonly number[]): Buffer {
  const bytes = Buffer.allocUnsafe(4 * words.length);
  for (const [at, word] of words.entries()) bytes.writeUInt32BE(word, 4 * at);
  return bytes;
}

/**
 * Returns the payload without its padding.
 * @throws ConnectionError
 */
export function unpadded({ flags, payload }: Frame): Buffer {
  if ((flags & frameFlags.padded) === 0) return payload;
  const end = payload.length - (payload[0] ?? 0);
  if (end < 1) throw protocolError("a frame's padding is longer than its payload");
  return payload.subarray(1, end);
}

interface Shape {
  readonly belongsTo?: "stream" | "connection";
  readonly bytes?: number;
}

const shapes: Readonly<Record<number, Shape>> = {
  [frameTypes.data]: { belongsTo: "stream" },
  [frameTypes.headers]: { belongsTo: "stream" },
  [frameTypes.priority]: { belongsTo: "stream", bytes: 5 },
  [frameTypes.reset]: { belongsTo: "stream", bytes: 4 },
  [frameTypes.settings]: { belongsTo: "connection" },
  [frameTypes.ping]: { belongsTo: "connection", bytes: 8 },
  [frameTypes.goAway]: { belongsTo: "connection" },
  [frameTypes.windowUpdate]: { bytes: 4 },
};

function checkShape(type: number, streamId: number, length: number): void {
  const shape = shapes[type];
  if (length > payloadBytesMax || length !== (shape?.bytes ?? length)) {
    throw new ConnectionError(errorCodes.frameSize, `a frame of type ${type} has ${length} bytes`);
  }
  if (shape?.belongsTo === (streamId === 0 ? "stream" : "connection")) {
    throw protocolError(`a frame of type ${type} can't belong to stream ${streamId}`);
  }
}

const noBytes = Buffer.alloc(0);

/** Copies bytes for long-term use. In Node's buffer pool, they would keep 64 KiB alive. */
export function ownCopy(...pieces: readonly Uint8Array[]): Buffer {
  const copy = Buffer.allocUnsafeSlow(pieces.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const piece of pieces) {
    copy.set(piece, at);
    at += piece.length;
  }
  return copy;
}

/** Splits received bytes into frames. A payload is a view of those bytes, so copy it to keep it. */
export class FrameReader {
  #bytes: Buffer = noBytes;
  #at = 0;

  push(bytes: Buffer): void {
    this.#bytes = this.isEmpty ? bytes : ownCopy(this.#bytes.subarray(this.#at), bytes);
    this.#at = 0;
  }

  /**
   * Reads the client's preface. Returns false if it's incomplete.
   * @throws ConnectionError
   */
  readPreface(): boolean {
    const first = this.#bytes.subarray(0, preface.length);
    if (!first.equals(preface.subarray(0, first.length))) {
      throw protocolError("this port serves only gRPC over HTTP/2");
    }
    if (first.length < preface.length) return false;
    this.#at = preface.length;
    return true;
  }

  /**
   * Returns the next frame, or null until it's complete.
   * @throws ConnectionError
   */
  next(): Frame | null {
    const bytes = this.#bytes;
    const start = this.#at + FRAME_HEAD_BYTES;
    if (start > bytes.length) return this.#keepRest();
    const word = bytes.readUInt32BE(this.#at);
    const length = word >>> 8;
    const type = word & 0xff;
    const flags = bytes[this.#at + 4] ?? 0;
    const streamId = bytes.readUInt32BE(this.#at + 5) & LOWER31_BITS;
    checkShape(type, streamId, length);
    if (start + length > bytes.length) return this.#keepRest();
    this.#at = start + length;
    return { type, flags, streamId, payload: bytes.subarray(start, this.#at) };
  }

  /**
   * Returns the next frame's payload without consuming it, if the frame has arrived, and is the
   * unpadded, last DATA frame of this stream. Otherwise it returns null.
   */
  peekLastData(streamId: number): Buffer | null {
    const [bytes, at] = [this.#bytes, this.#at];
    const start = at + FRAME_HEAD_BYTES;
    if (start > bytes.length || bytes[at + 4] !== frameFlags.endStream) return null;
    const word = bytes.readUInt32BE(at);
    const length = word >>> 8;
    if ((word & 0xff) !== frameTypes.data || bytes.readUInt32BE(at + 5) !== streamId) return null;
    if (length > payloadBytesMax || start + length > bytes.length) return null;
    return bytes.subarray(start, start + length);
  }

  /** Consumes the frame whose payload `peekLastData` has returned. */
  skip(payload: Buffer): void {
    this.#at += FRAME_HEAD_BYTES + payload.length;
  }

  get isEmpty(): boolean {
    return this.#at === this.#bytes.length;
  }

  clear(): void {
    [this.#bytes, this.#at] = [noBytes, 0];
  }

  #keepRest(): null {
    if (this.isEmpty) this.clear();
    else if (this.#at > 0) [this.#bytes, this.#at] = [ownCopy(this.#bytes.subarray(this.#at)), 0];
    return null;
  }
}
