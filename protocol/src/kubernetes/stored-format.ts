/**
 * Recognizes the values that Kubernetes' API server stores. It imports nothing, so that callers can
 * load the decoder and its schemas only for these values.
 */

export type StoredFormat = "protobuf" | "json" | "encrypted";

const OPENING_BRACE = 0x7b;

/** Returns the format that a value appears to have, or null if it isn't a Kubernetes object. */
export function storedFormatOf(value: Uint8Array): StoredFormat | null {
  const start = String.fromCharCode(...value.subarray(0, 8));
  if (start.startsWith("k8s\0")) return "protobuf";
  if (start === "k8s:enc:") return "encrypted";
  if (value[0] !== OPENING_BRACE) return null;
  // The API server writes compact JSON. A manifest that somebody else stored has no UID.
  const text = new TextDecoder().decode(value);
  return text.includes('"apiVersion":"') && text.includes('"uid":"') ? "json" : null;
}
