/** Joins the frames of a header block, and checks that its fields are a request (RFC 9113 §8). */
import {
  ConnectionError,
  errorCodes,
  type Frame,
  frameFlags,
  frameTypes,
  LOWER31_BITS,
  ownCopy,
  protocolError,
  unpadded,
} from "./frames.ts";
import { HeaderDecoder, type HeaderField, headersTooLong } from "./hpack.ts";

/** The first value of each name that the server reads. */
export type RequestHeaders = ReadonlyMap<string, string>;

export interface HeaderBlock {
  readonly streamId: number;
  readonly endsStream: boolean;
  readonly fields: readonly HeaderField[];
}

/** Empty CONTINUATION frames would never reach the limit in bytes. */
export const FRAMES_PER_BLOCK_MAX = 64;
const PRIORITY_BYTES = 5;

/** Checks the priority fields at the start of `bytes`, which have no other effect. */
export function checkPriority(bytes: Buffer, streamId: number): void {
  if (bytes.length < PRIORITY_BYTES) {
    throw new ConnectionError(errorCodes.frameSize, "a frame is too short for its priority");
  }
  if ((bytes.readUInt32BE(0) & LOWER31_BITS) === streamId) {
    throw protocolError(`stream ${streamId} depends on itself`);
  }
}

function fragmentOf(frame: Frame): Buffer {
  const bytes = unpadded(frame);
  if ((frame.flags & frameFlags.priority) === 0) return bytes;
  checkPriority(bytes, frame.streamId);
  return bytes.subarray(PRIORITY_BYTES);
}

interface Unfinished extends Omit<HeaderBlock, "fields"> {
  readonly fragments: Buffer[];
  bytes: number;
}

export class HeaderReader {
  readonly #bytesMax: number;
  readonly #decoder: HeaderDecoder;
  #unfinished: Unfinished | null = null;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
    this.#decoder = new HeaderDecoder(bytesMax);
  }

  /** The next frame must continue a block, whatever its type. */
  get isInBlock(): boolean {
    return this.#unfinished !== null;
  }

  /** Returns the block that this frame completes. @throws ConnectionError */
  read(frame: Frame): HeaderBlock | null {
    const { type, flags, streamId } = frame;
    const isLast = (flags & frameFlags.endHeaders) !== 0;
    const before = this.#unfinished;
    if (before === null && type === frameTypes.headers) {
      const endsStream = (flags & frameFlags.endStream) !== 0;
      const fragment = fragmentOf(frame);
      if (isLast) return { streamId, endsStream, fields: this.#decoder.decode(fragment) };
      const fragments = [ownCopy(fragment)];
      this.#unfinished = { streamId, endsStream, fragments, bytes: fragment.length };
      return null;
    }
    if (type !== frameTypes.continuation || before?.streamId !== streamId) {
      throw protocolError("the frames of a header block must follow each other");
    }
    before.fragments.push(ownCopy(frame.payload));
    before.bytes += frame.payload.length;
    if (before.bytes > this.#bytesMax || before.fragments.length > FRAMES_PER_BLOCK_MAX) {
      throw headersTooLong(this.#bytesMax);
    }
    if (!isLast) return null;
    this.#unfinished = null;
    const fields = this.#decoder.decode(Buffer.concat(before.fragments));
    return { streamId, endsStream: before.endsStream, fields };
  }
}

const requiredNames = [":method", ":scheme", ":path"];
const pseudoNames: ReadonlySet<string> = new Set([...requiredNames, ":authority"]);
/** They describe a connection of HTTP/1.1 (§8.2.2). */
const forbiddenNames: ReadonlySet<string> = new Set([
  "connection",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

function isRegular({ name, value, isValid }: HeaderField): boolean {
  return (
    isValid &&
    name[0] !== ":" &&
    !forbiddenNames.has(name) &&
    (name !== "te" || value === "trailers")
  );
}

/** Keeps the pseudo-headers and those in `names`. Returns null for a malformed request. */
export function toRequestHeaders(
  fields: readonly HeaderField[],
  names: ReadonlySet<string>,
): RequestHeaders | null {
  const headers = new Map<string, string>();
  let hasRegular = false;
  for (const field of fields) {
    const { name, value, isValid } = field;
    if (isRegular(field)) {
      hasRegular = true;
      if (!(names.has(name) || name === "content-length") || headers.has(name)) continue;
    } else if (hasRegular || !isValid || !pseudoNames.has(name) || headers.has(name)) {
      return null;
    }
    headers.set(name, value);
  }
  return requiredNames.every((name) => headers.get(name)) ? headers : null;
}

export function areTrailers({ endsStream, fields }: HeaderBlock): boolean {
  return endsStream && fields.every(isRegular);
}
