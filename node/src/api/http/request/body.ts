/**
 * Request bodies: their size limits, and how they are read and parsed. The cost of parsing and
 * validating JSON is bounded before it starts.
 */
import { isUtf8 } from "node:buffer";
import type { IncomingHttpHeaders } from "node:http";
import type { Readable } from "node:stream";
import type { LimitsConfig } from "../../../config/index.ts";
import { ApiError } from "../../../service/index.ts";

export interface BodyLimits {
  /** Longest body; the reader fails as soon as more has arrived. */
  readonly bytesMax: number;
  /** The Content-Length, or null. It's only a hint for the size of the buffer. */
  readonly lengthHint: number | null;
  /** Called before memory is allocated. If it throws, reading the body fails. */
  readonly reserve: (bytes: number) => void;
  readonly tooLong: () => Error;
}

type Done = (error: Error | null, body?: Uint8Array) => void;

/**
 * Collects a body by copying each chunk. A chunk can keep the socket's whole read buffer alive, so
 * a client that sends single bytes would otherwise use far more memory than it's charged for.
 */
class GrowingBuffer {
  readonly #limits: BodyLimits;
  #buffer = Buffer.alloc(0);
  #length = 0;

  constructor(limits: BodyLimits) {
    this.#limits = limits;
  }

  /**
   * Appends a chunk.
   * @throws the error of `reserve`, or that of `tooLong`
   */
  add(chunk: Uint8Array): void {
    const length = this.#length + chunk.length;
    if (length > this.#limits.bytesMax) throw this.#limits.tooLong();
    if (length > this.#buffer.length) this.#grow(length);
    this.#buffer.set(chunk, this.#length);
    this.#length = length;
  }

  get content(): Uint8Array {
    return this.#buffer.subarray(0, this.#length);
  }

  /** Doubles the buffer, but never beyond the announced length or the limit. */
  #grow(needed: number): void {
    const { lengthHint, bytesMax, reserve } = this.#limits;
    const most = Math.min(lengthHint ?? bytesMax, bytesMax);
    const size = Math.max(needed, Math.min(this.#buffer.length * 2, most));
    reserve(size - this.#buffer.length);
    const grown = Buffer.allocUnsafe(size);
    grown.set(this.#buffer.subarray(0, this.#length));
    this.#buffer = grown;
  }
}

/** Reads a body, and calls `done` once. Data that arrives after a failure is discarded. */
export function readBody(source: Readable, limits: BodyLimits, done: Done): void {
  const buffer = new GrowingBuffer(limits);
  const end = (error: Error | null): void => {
    source.off("data", onData).off("end", onEnd).off("error", end);
    // The caller ends the request, so discard the rest of the body and ignore later errors.
    if (error !== null) source.on("error", () => undefined).resume();
    done(error, error === null ? buffer.content : undefined);
  };
  const onEnd = (): void => end(null);
  const onData = (chunk: Uint8Array): void => {
    try {
      buffer.add(chunk);
    } catch (error) {
      end(error instanceof Error ? error : new Error(String(error)));
    }
  };
  source.on("data", onData).on("end", onEnd).on("error", end);
}

/** How a route treats its body. */
export interface BodyRules {
  readonly bodyType: "none" | "value" | "json";
  /** The JSON document that an empty body stands for. By default, an empty body is rejected. */
  readonly emptyBody?: object | undefined;
  /** The route's own limit for a JSON body, which overrides `limits.bodyBytesMax`. */
  readonly jsonBytesMax?: number | undefined;
  /** The route's own limit on JSON objects, lists, fields and items. The default is 1,024. */
  readonly partsLimit?: ((limits: LimitsConfig) => PartsLimit) | undefined;
}

/** Maximum number of body bytes that are read on a route that takes no body. */
const IGNORED_BODY_BYTES_MAX = 1024;

export function bodyBytesMax(route: BodyRules, limits: LimitsConfig): number {
  switch (route.bodyType) {
    case "value":
      return limits.valueBytesMax;
    case "json":
      return route.jsonBytesMax ?? limits.bodyBytesMax;
    case "none":
      return IGNORED_BODY_BYTES_MAX;
  }
}

/** The error for a body above `bodyBytesMax`. */
export function tooLong(route: BodyRules | null, bytesMax: number): ApiError {
  return route?.bodyType === "value"
    ? new ApiError("VALUE_TOO_LARGE", `the value is longer than ${bytesMax} bytes`)
    : new ApiError("BODY_TOO_LARGE", `the body is longer than ${bytesMax} bytes`);
}

function parseJson(body: Buffer): unknown {
  if (body.length === 0) throw new ApiError("INVALID_JSON", "the body is empty");
  if (!isUtf8(body)) throw new ApiError("INVALID_JSON", "the body is not UTF-8");
  try {
    return JSON.parse(body.toString("utf8"));
  } catch (cause) {
    // V8's message quotes the text, which may be a value: it stays in `cause`, which isn't logged.
    throw new ApiError("INVALID_JSON", "the body is not valid JSON", { cause });
  }
}

/**
 * Checks that the body is declared as JSON.
 * @throws ApiError UNSUPPORTED_MEDIA_TYPE
 */
function checkMediaType(contentType: string | undefined): void {
  const type = (contentType ?? "").split(";", 1)[0]?.trim().toLowerCase() ?? "";
  if (type === "application/json") return;
  throw new ApiError(
    "UNSUPPORTED_MEDIA_TYPE",
    type === "" ? "the body has no Content-Type" : `the body is declared as ${type.slice(0, 64)}`,
  );
}

/** How many parts (objects, lists, fields and items) a body may have, and the error for more. */
interface PartsLimit {
  readonly partsMax: number;
  readonly tooMany: () => ApiError;
}

const DEFAULT_PARTS_MAX = 1024;
const defaultLimit: PartsLimit = {
  partsMax: DEFAULT_PARTS_MAX,
  tooMany: () =>
    new ApiError("BODY_TOO_LARGE", `the body has more than ${DEFAULT_PARTS_MAX} parts`),
};

/** Returns the offset at which the JSON string that begins at `start` ends. */
function endOfString(body: Buffer, start: number): number {
  let end = body.indexOf(0x22, start + 1);
  while (end !== -1) {
    let before = end;
    while (body[before - 1] === 0x5c) before -= 1;
    // After an odd number of backslashes, the quote is part of the string.
    if ((end - before) % 2 === 0) return end;
    end = body.indexOf(0x22, end + 1);
  }
  return body.length;
}

/** Maximum nesting of arrays and objects. The deepest transaction has 11. */
const DEPTH_MAX = 16;

/**
 * Limits the number of elements and the nesting depth of a JSON body before it's parsed. Parsing
 * and validating millions of elements, or thousands of nesting levels, would block the node for
 * seconds.
 * @throws ApiError BODY_TOO_LARGE, or the error that the given limit specifies
 */
function checkParts(body: Buffer, { partsMax, tooMany }: PartsLimit): void {
  let parts = 0;
  let depth = 0;
  let deepest = 0;
  for (let at = 0; at < body.length; at += 1) {
    const char = body[at];
    if (char === 0x22) at = endOfString(body, at);
    else if (char === 0x5b || char === 0x7b) {
      depth += 1;
      deepest = Math.max(deepest, depth);
      parts += 1;
    } else if (char === 0x5d || char === 0x7d) depth -= 1;
    else if (char === 0x2c) parts += 1;
    if (parts > partsMax) throw tooMany();
  }
  if (deepest <= DEPTH_MAX) return;
  throw new ApiError("BODY_TOO_LARGE", `the body is nested more than ${DEPTH_MAX} deep`);
}

/**
 * Parses a request body as its route requires: into bytes, or into JSON that isn't validated yet.
 * @throws ApiError INVALID_BODY, INVALID_JSON, UNSUPPORTED_MEDIA_TYPE, or one for too many elements
 */
export function parseBody(
  route: BodyRules,
  { headers, body: bytes }: { readonly headers: IncomingHttpHeaders; readonly body: Uint8Array },
  limits: LimitsConfig,
): unknown {
  if (route.bodyType === "none" && bytes.length > 0) {
    throw new ApiError("INVALID_BODY", "this route takes no body");
  }
  if (route.bodyType !== "json") return bytes;
  if (bytes.length === 0 && route.emptyBody !== undefined) return route.emptyBody;
  checkMediaType(headers["content-type"]);
  const text = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  checkParts(text, route.partsLimit?.(limits) ?? defaultLimit);
  return parseJson(text);
}
