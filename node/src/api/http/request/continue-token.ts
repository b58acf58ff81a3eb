/**
 * The token for the next page of a list. A digest binds its revision and position to the range and
 * the cluster, so a modified token is rejected instead of continuing another list. It isn't secret
 * and grants nothing: each request is authorized for its whole range, which must contain the
 * position.
 */
import { createHash } from "node:crypto";
import { ByteWriter, bytes, decode, encode, struct, versioned } from "../../../codec/index.ts";
import { type Revision, revisionFormat } from "../../../kv/index.ts";
import { ApiError } from "../../../service/index.ts";
import type { ListRange } from "./parameters.ts";

const DIGEST_BYTES = 12;
/** Maximum length of a continue token: the largest allowed key, plus a margin. */
const TOKEN_CHARS_MAX = 100_000;

/** The listing that a pagination token is valid for, including the cluster that issued it. */
export interface TokenScope extends ListRange {
  readonly clusterId: string;
  /** The delimiter by which the list groups keys, or null if it shows every key. */
  readonly delimiter: Uint8Array | null;
}

/** Where the next page begins. */
export interface ContinuePoint {
  readonly revision: Revision;
  /** The first key of the next page, inclusive. */
  readonly start: Uint8Array;
}

const pointFormat = versioned(1, struct<ContinuePoint>({ revision: revisionFormat, start: bytes }));

function digest(payload: Uint8Array, scope: TokenScope): Uint8Array {
  const list = new ByteWriter().bytes(scope.start).bytes(scope.end);
  if (scope.delimiter !== null) list.bytes(scope.delimiter);
  return createHash("sha256")
    .update(`kvcluster continue ${scope.clusterId}`)
    .update(list.finish())
    .update(payload)
    .digest()
    .subarray(0, DIGEST_BYTES);
}

/** Encodes a continue token, which is safe to use in a URL. */
export function encodeContinue(point: ContinuePoint, scope: TokenScope): string {
  const payload = encode(pointFormat, point);
  return Buffer.concat([payload, digest(payload, scope)]).toString("base64url");
}

function reject(why: string, cause?: unknown): ApiError {
  return new ApiError("INVALID_CONTINUE", `the continue token ${why}`, { cause });
}

function isInside(key: Uint8Array, { start, end }: ListRange): boolean {
  return Buffer.compare(key, start) > 0 && (end.length === 0 || Buffer.compare(key, end) < 0);
}

/**
 * Decodes and verifies a continue token.
 * @throws ApiError INVALID_CONTINUE
 */
export function decodeContinue(token: string, scope: TokenScope): ContinuePoint {
  if (token.length > TOKEN_CHARS_MAX || !/^[A-Za-z0-9_-]+$/.test(token)) {
    throw reject("is not one of this API");
  }
  const raw = Buffer.from(token, "base64url");
  const payload = raw.subarray(0, Math.max(0, raw.length - DIGEST_BYTES));
  // Re-encoding detects stray bits after the last byte, which base64 decoders ignore.
  if (raw.length <= DIGEST_BYTES || raw.toString("base64url") !== token) {
    throw reject("is damaged");
  }
  if (Buffer.compare(raw.subarray(payload.length), digest(payload, scope)) !== 0) {
    throw reject("was changed or belongs to a list of another range or cluster");
  }
  let point: ContinuePoint;
  try {
    point = decode(pointFormat, payload);
  } catch (cause) {
    throw reject("is of an unknown format", cause);
  }
  if (!isInside(point.start, scope)) throw reject("points outside of its range");
  return point;
}
