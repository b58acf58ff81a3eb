/** Joins the frames of a header block, and checks that its fields are a request (RFC 9113 §8). */
import {
  ConnectionError,
  errorCodes,
  type Frame,
  frameFlags,
  frameTypes,
  LOWER31_BITS,
  overloaded,
  protocolError,
  unpadded,
} from "./frames.ts";
import { encodeHeaders, FIELDS_MAX, HeaderDecoder, type HeaderField } from "./hpack.ts";

/** A request's headers: the first value of each header that the server reads. */
export type RequestHeaders = ReadonlyMap<string, string>;

export interface HeaderBlock {
  readonly streamId: number;
  readonly endsStream: boolean;
  /** The block's header fields, or null if they are too many or too long. */
  readonly fields: readonly HeaderField[] | null;
}

/** Maximum frames per header block. That's 2 MiB, twice what Caddy and Traefik accept. */
export const FRAMES_PER_BLOCK_MAX = 128;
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
  frames: number;
}

export class HeaderReader {
  readonly #decoder: HeaderDecoder;
  #unfinished: Unfinished | null = null;

  constructor(bytesMax: number) {
    this.#decoder = new HeaderDecoder(bytesMax);
  }

  /** Whether a header block is unfinished, so that the next frame must continue it. */
  get isInBlock(): boolean {
    return this.#unfinished !== null;
  }

  /**
   * Reads a frame. Returns the header block that it completes, if any.
   * @throws ConnectionError
   */
  read(frame: Frame): HeaderBlock | null {
    const { type, flags, streamId } = frame;
    const isLast = (flags & frameFlags.endHeaders) !== 0;
    const before = this.#unfinished;
    if (before === null && type === frameTypes.headers) {
      const endsStream = (flags & frameFlags.endStream) !== 0;
      const fragment = fragmentOf(frame);
      if (isLast) return { streamId, endsStream, fields: this.#decoder.decode(fragment) };
      this.#decoder.push(fragment);
      this.#unfinished = { streamId, endsStream, frames: 1 };
      return null;
    }
    if (type !== frameTypes.continuation || before?.streamId !== streamId) {
      throw protocolError("the frames of a header block must follow each other");
    }
    before.frames += 1;
    if (before.frames > FRAMES_PER_BLOCK_MAX) {
      throw overloaded(`a header block has over ${FRAMES_PER_BLOCK_MAX} frames`);
    }
    if (!isLast) {
      this.#decoder.push(frame.payload);
      return null;
    }
    this.#unfinished = null;
    return { streamId, endsStream: before.endsStream, fields: this.#decoder.decode(frame.payload) };
  }
}

/** Builds the response to oversized headers, valid for both gRPC and plain HTTP clients. */
export function tooLargeResponse(bytesMax: number): Buffer {
  const limits = `${FIELDS_MAX} headers of ${bytesMax} bytes in all`;
  return encodeHeaders({
    ":status": "431",
    "content-type": "application/grpc",
    "grpc-status": "8",
    "grpc-message": `kvcluster: HEADERS_TOO_LARGE: send at most ${limits}`,
  });
}

const requiredNames = [":method", ":scheme", ":path"];
const pseudoNames: ReadonlySet<string> = new Set([...requiredNames, ":authority"]);
/** Connection-specific headers of HTTP/1.1, which HTTP/2 forbids (§8.2.2). */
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
  return endsStream && fields?.every(isRegular) === true;
}

/** Reports whether a header block looks like an earlier request's trailers, even if malformed. */
export function mayBeTrailers({ endsStream, fields }: HeaderBlock): boolean {
  return endsStream && (fields ?? []).every(({ name }) => name[0] !== ":");
}
