/**
 * Keys, prefixes and values as strings with one character for each byte. They compare, split and
 * begin with each other like the bytes that they stand for, also when these aren't UTF-8. Pure.
 */
import { encodeKeyPath, encodeKeyQuery, type JsonKey } from "@kvcluster/protocol";

/** A string with one character (up to U+00FF) per byte. To display it, use `showBytes`. */
export type ByteString = string;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });
/** Bytes that are converted per call. More arguments would overflow the stack. */
const CHARS_AT_ONCE = 8_192;

export function fromBytes(bytes: Uint8Array): ByteString {
  let text = "";
  for (let at = 0; at < bytes.length; at += CHARS_AT_ONCE) {
    text += String.fromCharCode(...bytes.subarray(at, at + CHARS_AT_ONCE));
  }
  return text;
}

export function toBytes(text: ByteString): Uint8Array<ArrayBuffer> {
  // A plain loop is much faster than `Uint8Array.from`, which matters for a value of 1 MiB.
  const bytes = new Uint8Array(text.length);
  for (let at = 0; at < text.length; at += 1) bytes[at] = text.charCodeAt(at);
  return bytes;
}

export function fromText(text: string): ByteString {
  return fromBytes(encoder.encode(text));
}

/** Decodes bytes as UTF-8, or returns null if they aren't valid UTF-8. */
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

/** Encodes a key for an API path or a query parameter. */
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

/** Escapes characters that are invisible or would change how the rest is displayed. */
export function showText(text: string): string {
  return text.replace(/[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu, escapeChar);
}

/** Formats bytes for display. Invisible characters and invalid UTF-8 bytes are escaped. */
export function showBytes(bytes: ByteString): string {
  const text = toText(bytes);
  return text === null ? bytes.replace(/[^\x20-\x7e]/g, escapeChar) : showText(text);
}
