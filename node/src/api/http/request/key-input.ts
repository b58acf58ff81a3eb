/** Keys as requests carry them. */
import type { JsonKey } from "@kvcluster/protocol";
import { ApiError } from "../../../service/index.ts";
import { decodePercent } from "./percent.ts";

/** The key of `/v1/kv/{key}`. @throws ApiError INVALID_KEY */
export function keyFromPath(encoded: string | null): Uint8Array {
  const key = encoded === null || encoded.includes("#") ? null : decodePercent(encoded, false);
  if (key === null) throw new ApiError("INVALID_KEY", "the key is not valid percent-encoding");
  return key;
}

const BASE64_PATTERN = /^[A-Za-z0-9+/]*={0,2}$/;

/** Strict base64 with padding; null for anything else. */
export function decodeBase64(text: string): Uint8Array | null {
  if (text.length % 4 !== 0 || !BASE64_PATTERN.test(text)) return null;
  return Buffer.from(text, "base64");
}

/** The key of a JSON object. @throws ApiError INVALID_KEY */
export function keyFromJson(json: JsonKey, where: string): Uint8Array {
  const { key, keyBase64 } = json;
  if ((key === undefined) === (keyBase64 === undefined)) {
    throw new ApiError("INVALID_KEY", `${where} must have one of key and keyBase64`);
  }
  if (key !== undefined) {
    // A lone surrogate has no UTF-8; it would silently become another key.
    if (!key.isWellFormed()) throw new ApiError("INVALID_KEY", `${where}.key is not Unicode`);
    return Buffer.from(key, "utf8");
  }
  const bytes = decodeBase64(keyBase64 ?? "");
  if (bytes === null) throw new ApiError("INVALID_KEY", `${where}.keyBase64 is not base64`);
  return bytes;
}
