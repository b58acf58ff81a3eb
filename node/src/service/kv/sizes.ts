/** Checks keys and values against this node's size limits, for every API. */
import type { LimitsConfig } from "../../config/index.ts";
import { ApiError } from "../api-error.ts";

/** @throws ApiError INVALID_KEY, KEY_TOO_LARGE */
export function checkKey(key: Uint8Array, limits: LimitsConfig): void {
  if (key.length === 0) throw new ApiError("INVALID_KEY", "the key is empty");
  checkKeyLength(key, limits);
}

/** For ends of ranges and prefixes, which may be empty. @throws ApiError KEY_TOO_LARGE */
export function checkKeyLength(key: Uint8Array, { keyBytesMax }: LimitsConfig): void {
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
