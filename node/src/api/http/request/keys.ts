/**
 * Decodes keys from URLs and JSON. Keys are bytes, so percent-decoding never goes through UTF-8.
 */
import type { JsonKey } from "@kvcluster/protocol";
import { ApiError } from "../../../service/index.ts";

const PERCENT = 0x25;
const PLUS = 0x2b;
const SPACE = 0x20;

function hexValue(code: number): number {
  if (code >= 0x30 && code <= 0x39) return code - 0x30;
  const lower = code | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : -1;
}

/**
 * Percent-decodes `text`, which Node provides with one character per byte received. Returns null if
 * a `%` isn't followed by two hexadecimal digits.
 * @param plusIsSpace true in a query (as forms write it), false in a path.
 */
export function decodePercent(text: string, plusIsSpace: boolean): Buffer | null {
  if (!text.includes("%") && !(plusIsSpace && text.includes("+"))) {
    return Buffer.from(text, "latin1");
  }
  const bytes = Buffer.allocUnsafe(text.length);
  let length = 0;
  for (let at = 0; at < text.length; at += 1) {
    const code = text.charCodeAt(at);
    let byte = code;
    if (code === PERCENT) {
      const high = hexValue(text.charCodeAt(at + 1));
      const low = hexValue(text.charCodeAt(at + 2));
      if (high < 0 || low < 0) return null;
      byte = high * 16 + low;
      at += 2;
    } else if (code === PLUS && plusIsSpace) {
      byte = SPACE;
    }
    bytes[length] = byte;
    length += 1;
  }
  return bytes.subarray(0, length);
}

/**
 * Decodes the key in `/v1/kv/{key}`.
 * @throws ApiError INVALID_KEY
 */
export function keyFromPath(encoded: string | null): Uint8Array {
  const key = encoded === null || encoded.includes("#") ? null : decodePercent(encoded, false);
  if (key === null) throw new ApiError("INVALID_KEY", "the key is not valid percent-encoding");
  return key;
}

const BASE64_PATTERN = /^[A-Za-z0-9+/]*={0,2}$/;

/** Decodes strict base64 with padding. Returns null for anything else. */
export function decodeBase64(text: string): Uint8Array | null {
  if (text.length % 4 !== 0 || !BASE64_PATTERN.test(text)) return null;
  return Buffer.from(text, "base64");
}

/**
 * Decodes the `key` or `keyBase64` field of a request.
 * @throws ApiError INVALID_KEY
 */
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
