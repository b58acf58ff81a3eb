/** Checks keys and values against this node's size limits, for every API. */
import type { LimitsConfig } from "../../config/index.ts";
import type { KeySpan, RangeLimits } from "../../kv/index.ts";
import { ApiError } from "../api-error.ts";

/**
 * @param prefixBytes the size of the client's namespace, which counts against the limit
 * @throws ApiError INVALID_KEY, KEY_TOO_LARGE
 */
export function checkKey(key: Uint8Array, limits: LimitsConfig, prefixBytes = 0): void {
  if (key.length === 0) throw new ApiError("INVALID_KEY", "the key is empty");
  checkLength(key, limits.keyBytesMax - prefixBytes);
}

/** How many bytes a range bound may exceed the key size limit by, as clients append to keys. */
const BOUND_SUFFIX_BYTES_MAX = 256;

/** @throws ApiError KEY_TOO_LARGE */
export function checkKeyLength(bound: Uint8Array, limits: LimitsConfig, prefixBytes = 0): void {
  checkLength(bound, limits.keyBytesMax + BOUND_SUFFIX_BYTES_MAX - prefixBytes);
}

/** @throws ApiError INVALID_KEY, KEY_TOO_LARGE */
export function checkRange({ start, end }: KeySpan, limits: LimitsConfig): void {
  if (end === null && start.length === 0) throw new ApiError("INVALID_KEY", "the key is empty");
  checkKeyLength(start, limits);
  if (end !== null) checkKeyLength(end, limits);
}

/** Returns this node's size limits for range deletes, to be sent along in the Raft command. */
export function rangeLimitsOf(limits: LimitsConfig): RangeLimits {
  return { keysMax: limits.rangeDeleteKeysMax, bytesMax: limits.rangeDeleteBytesMax };
}

function checkLength(key: Uint8Array, keyBytesMax: number): void {
  if (key.length <= keyBytesMax) return;
  throw new ApiError(
    "KEY_TOO_LARGE",
    `a key of ${key.length} bytes is above the limit of ${keyBytesMax}`,
  );
}

/** @throws ApiError VALUE_TOO_LARGE */
export function checkValue(value: Uint8Array, { valueBytesMax }: LimitsConfig): void {
  if (value.length <= valueBytesMax) return;
  throw new ApiError(
    "VALUE_TOO_LARGE",
    `a value of ${value.length} bytes is above the limit of ${valueBytesMax}`,
  );
}
