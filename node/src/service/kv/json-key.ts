/** Keys as answers show them. */
import { isUtf8 } from "node:buffer";
import type { JsonKey } from "@kvcluster/protocol";

/** Formats a key for a JSON response: as text if it's valid UTF-8, otherwise in base64. */
export function keyToJson(key: Uint8Array): JsonKey {
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.length);
  return isUtf8(bytes) ? { key: bytes.toString("utf8") } : { keyBase64: bytes.toString("base64") };
}
