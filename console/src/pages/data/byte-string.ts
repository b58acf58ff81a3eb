/**
 * Keys, prefixes and values as strings with one character for each byte. They compare, split and
 * begin with each other like the bytes that they stand for, also when these aren't UTF-8. Pure.
 */
import { encodeKeyPath, encodeKeyQuery, type JsonKey } from "@kvcluster/protocol";

/** Characters up to U+00FF. Not for people: see `showBytes`. */
export type ByteString = string;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** More arguments than that overflow the stack. */
const CHARS_AT_ONCE = 8_192;

export function fromBytes(bytes: Uint8Array): ByteString {
  let text = "";
  for (let at = 0; at < bytes.length; at += CHARS_AT_ONCE) {
    text += String.fromCharCode(...bytes.subarray(at, at + CHARS_AT_ONCE));
  }
  return text;
}

export function toBytes(text: ByteString): Uint8Array<ArrayBuffer> {
  // Much faster than `Uint8Array.from`, which matters for a value of 1 MiB.
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  return bytes;
}

export function fromText(text: string): ByteString {
  return fromBytes(encoder.encode(text));
}

/** null when the bytes are not UTF-8. */
export function toText(bytes: ByteString): string | null {
  try {
    return decoder.decode(toBytes(bytes));
  } catch {
    return null;
  }
}

export function fromJson({ key, keyBase64 }: JsonKey): ByteString {
  return keyBase64 === undefined ? fromText(key ?? "") : atob(keyBase64);
}

/** As the API takes a key in a path, and as a parameter. */
export function inPath(key: ByteString): string {
  return encodeKeyPath(toBytes(key));
}

export function inQuery(key: ByteString): string {
  return encodeKeyQuery(toBytes(key));
}

function escapeChar(char: string): string {
  const code = char.charCodeAt(0);
  return code < 0x100
    ? `\\x${code.toString(16).padStart(2, "0")}`
    : `\\u${code.toString(16).padStart(4, "0")}`;
}

/** What can't be seen, or would change how the rest is shown, is escaped. */
export function showText(text: string): string {
  return text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, escapeChar);
}

/** For people, as `showText`. Bytes that are not UTF-8 are escaped one by one. */
export function showBytes(bytes: ByteString): string {
  const text = toText(bytes);
  return text === null ? bytes.replace(/[^\x20-\x7e]/g, escapeChar) : showText(text);
}
