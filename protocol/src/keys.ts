/**
 * How a key, which is any bytes, is written in a URL and in JSON.
 *
 * Path: percent-encoded bytes; `/` may be literal or %2F, both mean the same byte; `+` is a plus.
 * Query: percent-encoded bytes; `+` is a space, as HTML forms and URLSearchParams write it.
 * JSON: `key` holds a key that is UTF-8, `keyBase64` any other; exactly one of them is present.
 */

const HEX_DIGITS = "0123456789ABCDEF";
/** The characters that a URL path needn't escape: RFC 3986 `unreserved` and other safe ones. */
const RAW_CHARACTERS = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-._~:@!$*,=";
const SLASH = 0x2f;

const encodings: readonly string[] = Array.from({ length: 256 }, (_, byte) => {
  const character = String.fromCharCode(byte);
  return RAW_CHARACTERS.includes(character)
    ? character
    : `%${HEX_DIGITS.charAt(byte >> 4)}${HEX_DIGITS.charAt(byte & 15)}`;
});

function encodeBytes(key: Uint8Array, rawSlash: boolean): string {
  let text = "";
  for (const byte of key) text += rawSlash && byte === SLASH ? "/" : (encodings[byte] ?? "");
  return text;
}

/** Reports whether a path has a `.` or `..` segment, which URL parsers remove even if encoded. */
function hasDotSegment(path: string): boolean {
  return /(^|\/)\.\.?(\/|$)/.test(path);
}

/**
 * Encodes a key for `/v1/kv/{key}`. Slashes stay literal for readability, unless a URL parser could
 * then mistake part of the key for a `.` or `..` segment. The keys `.` and `..` themselves need a
 * client that doesn't normalize URLs, such as ours.
 */
export function encodeKeyPath(key: Uint8Array): string {
  const readable = encodeBytes(key, true);
  return hasDotSegment(readable) ? encodeBytes(key, false) : readable;
}

/** Encodes a key, or a bound of a range, for a query parameter. */
export function encodeKeyQuery(key: Uint8Array): string {
  return encodeBytes(key, false);
}

/**
 * Returns the exclusive end of a prefix's range: the smallest key after all keys with `prefix`. The
 * result is empty (unbounded) if the prefix is empty or has only 0xff bytes.
 */
export function prefixEnd(prefix: Uint8Array): Uint8Array {
  let length = prefix.length;
  while (length > 0 && prefix[length - 1] === 0xff) length -= 1;
  // Don't use `slice`: on a Buffer it returns a view, so the prefix itself would change.
  const end = Uint8Array.from(prefix.subarray(0, length));
  if (length > 0) end[length - 1] = (prefix[length - 1] ?? 0) + 1;
  return end;
}

/**
 * What follows the name of a lock or election in a contender's key: a slash and its lease ID,
 * signed and in hexadecimal, as in etcd's `concurrency` package. The oldest key under `NAME/` is
 * the holder.
 */
export function lockKeySuffix(lease: bigint | string): string {
  return `/${BigInt.asIntN(64, BigInt(lease)).toString(16)}`;
}
