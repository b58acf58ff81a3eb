/**
 * Reads a key ring that was saved with a backup: the key ring file itself, or the output of
 * `kubectl get secret -o yaml`. Errors never quote the file.
 */
import { readFileSync, statSync } from "node:fs";
import { parseDocument } from "yaml";
import { CryptoError } from "./crypto-error.ts";
import { type KeyRing, parseKeyRing } from "./key-ring.ts";
import type { WrappedKeys } from "./wrapped-keys.ts";

/** The key under which the operator's Secret holds the key ring. */
const SECRET_KEY = "key-ring.json";
const FILE_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Unlike a node, this accepts any file mode: the keys only check a backup and encrypt nothing.
 * @throws CryptoError KEY_RING_UNREADABLE, and as `parseKeyRing`
 */
export function loadSavedKeyRing(path: string, wrapped: WrappedKeys): KeyRing {
  const text = readText(path);
  return parseKeyRing(fromSecret(text, path) ?? text, path, wrapped);
}

function readText(path: string): string {
  try {
    const stats = statSync(path);
    if (stats.isFile() && stats.size <= FILE_BYTES_MAX) return readFileSync(path, "utf8");
    throw new RangeError(`it must be a regular file of at most ${FILE_BYTES_MAX} bytes`);
  } catch (cause) {
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new CryptoError("KEY_RING_UNREADABLE", `key ring ${path}: ${reason}`, { cause });
  }
}

/** The key ring in a Secret or in a List of Secrets. Returns null for any other text. */
function fromSecret(text: string, path: string): string | null {
  const document = parseDocument(text, { schema: "failsafe", prettyErrors: false });
  const kind = document.errors.length === 0 ? document.get("kind") : undefined;
  if (kind !== "Secret" && kind !== "List") return null;
  const content = document.toJS();
  const secrets: readonly unknown[] = kind === "List" ? [content.items].flat() : [content];
  const rings = secrets.flatMap((secret): string[] => {
    const { data, stringData } = Object(secret);
    const [encoded, plain] = [data?.[SECRET_KEY], stringData?.[SECRET_KEY]];
    if (typeof plain === "string") return [plain];
    return typeof encoded === "string" ? [Buffer.from(encoded, "base64").toString("utf8")] : [];
  });
  const [ring] = rings;
  if (ring !== undefined && rings.length === 1) return ring;
  const found = `it has ${rings.length} Secrets with the key ${SECRET_KEY}, and must have one`;
  throw new CryptoError("KEY_RING_INVALID", `key ring ${path}: ${found}`);
}
