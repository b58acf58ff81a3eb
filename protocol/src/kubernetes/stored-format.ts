/**
 * Recognizes the values that Kubernetes' API server stores. It imports nothing, so that callers can
 * load the decoder and its schemas only for these values.
 */

export type StoredFormat = "protobuf" | "json" | "encrypted";

// Node and browsers both have this class, but this package is compiled without their types.
declare const TextDecoder: new (
  encoding: "utf-8",
  options: { readonly ignoreBOM: boolean },
) => { decode(bytes: Uint8Array): string };

const OPENING_BRACE = 0x7b;
const utf8 = new TextDecoder("utf-8", { ignoreBOM: true });

/** Decodes UTF-8. Like Go's JSON encoder, it replaces invalid bytes. */
export function decodeUtf8(bytes: Uint8Array): string {
  return utf8.decode(bytes);
}

/** Returns the format that a value appears to have, or null if it isn't a Kubernetes object. */
export function storedFormatOf(value: Uint8Array): StoredFormat | null {
  const start = String.fromCharCode(...value.subarray(0, 8));
  if (start.startsWith("k8s\0")) return "protobuf";
  if (start === "k8s:enc:") return "encrypted";
  if (value[0] !== OPENING_BRACE) return null;
  // The API server writes compact JSON. A manifest that somebody else stored has no UID.
  const text = decodeUtf8(value);
  return text.includes('"apiVersion":"') && text.includes('"uid":"') ? "json" : null;
}
