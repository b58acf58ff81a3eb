/** JSON bodies: parsed, then held to their schema. Every rejection names the place in the body. */
import { isUtf8 } from "node:buffer";
import type { JsonSchema } from "@kvcluster/protocol";
import { Compile } from "typebox/compile";
import { ApiError } from "../../../service/index.ts";
import type { Call } from "../route.ts";

function parse(body: Buffer): unknown {
  if (body.length === 0) throw new ApiError("INVALID_JSON", "the body is empty");
  if (!isUtf8(body)) throw new ApiError("INVALID_JSON", "the body is not UTF-8");
  try {
    return JSON.parse(body.toString("utf8"));
  } catch (cause) {
    // V8's message quotes the text, which may be a value: it stays in `cause`, for nobody's log.
    throw new ApiError("INVALID_JSON", "the body is not valid JSON", { cause });
  }
}

/** @throws ApiError UNSUPPORTED_MEDIA_TYPE unless the body is declared as JSON */
function checkMediaType(contentType: string | undefined): void {
  const type = (contentType ?? "").split(";", 1)[0]?.trim().toLowerCase() ?? "";
  if (type === "application/json") return;
  throw new ApiError(
    "UNSUPPORTED_MEDIA_TYPE",
    type === "" ? "the body has no Content-Type" : `the body is declared as ${type.slice(0, 64)}`,
  );
}

/** How many parts (objects, lists, fields and items) a body may have, and the response to more. */
export interface PartsLimit {
  readonly partsMax: number;
  readonly tooMany: () => ApiError;
}

const DEFAULT_PARTS_MAX = 1024;
const defaultLimit: PartsLimit = {
  partsMax: DEFAULT_PARTS_MAX,
  tooMany: () =>
    new ApiError("BODY_TOO_LARGE", `the body has more than ${DEFAULT_PARTS_MAX} parts`),
};

/** Where the string that begins at `start` ends. */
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

/** Brackets and braces that can be open at a place. The deepest transaction has 11. */
const DEPTH_MAX = 16;

/**
 * Counts before parsing: a document of a few megabytes can have millions of parts, which take
 * seconds to parse, to check and to describe. So can a few thousand, each inside of the last: what
 * is wrong with one is described again at each level above it.
 * @throws ApiError BODY_TOO_LARGE, or that of the limit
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

/** A reader of one kind of body; compiles its schema once. */
export function jsonReader<T>(
  schema: JsonSchema<T>,
  options: { readonly emptyMeans?: T } = {},
): (call: Call, limit?: PartsLimit) => T {
  const validator = Compile(schema);
  const matches = (value: unknown): value is T => validator.Check(value);
  return (call, limit = defaultLimit) => {
    if (call.body.length === 0 && options.emptyMeans !== undefined) return options.emptyMeans;
    checkMediaType(call.headers["content-type"]);
    const { buffer, byteOffset, length } = call.body;
    const body = Buffer.from(buffer, byteOffset, length);
    checkParts(body, limit);
    const value = parse(body);
    if (matches(value)) return value;
    const [first] = validator.Errors(value);
    const place = first === undefined || first.instancePath === "" ? "/" : first.instancePath;
    throw new ApiError("INVALID_BODY", `${place.slice(0, 128)} ${first?.message ?? "is wrong"}`);
  };
}
