/** Converts bytes to text and base64. It imports little, so that `kv` can load it early. */
export { fromBase64, toBase64 } from "./base64.ts";

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

/** Decodes bytes as UTF-8, or returns null if they aren't valid UTF-8. */
export function textOf(bytes: Uint8Array): string | null {
  try {
    return decoder.decode(bytes);
  } catch {
    // The bytes aren't valid UTF-8.
    return null;
  }
}
