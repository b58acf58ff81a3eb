/**
 * The key ring: an ID that binds data to the ring, an active key that encrypts, and older keys that
 * still decrypt. Reads and writes the ring's file, and never puts key material in errors or logs.
 */
import {
  createSecretKey,
  hkdfSync,
  type KeyObject,
  randomBytes,
  timingSafeEqual,
} from "node:crypto";
import { readFileSync, statSync } from "node:fs";
import { parseDocument } from "yaml";
import { CryptoError } from "./crypto-error.ts";
import { type FileVersion, readPrivateFile } from "./private-file.ts";
import { WRAPPED, WrappedKeys } from "./wrapped-keys.ts";

export const KEY_BYTES = 32;
/** Maximum number of keys in a ring. Old keys are needed only while values still use them. */
export const KEYS_MAX = 256;
const ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
const ID_RULE = "1 to 64 letters, digits, dots, dashes or underscores";
const BASE64 = /^[A-Za-z0-9+/]{43}=$/;
const RECIPIENT = /^age1[0-9a-z]+$/;
const FINGERPRINT_BYTES = 16;

export interface KeyRing {
  /** The ring's ID. It's authenticated with each value, so another ring's values don't decrypt. */
  readonly id: string;
  /** The ID of the key that encrypts. */
  readonly active: string;
  readonly keys: ReadonlyMap<string, KeyObject>;
  /** Maps each leaked public recovery key to the one that backups are encrypted for instead. */
  readonly replacedRecoveryKeys?: ReadonlyMap<string, string>;
}

export interface LoadedKeyRing {
  readonly ring: KeyRing;
  /** The file's version. It changes whenever the file does, even by a symbolic link swap. */
  readonly version: FileVersion;
}

/** The stand-in when no key management service is configured. It can't decrypt wrapped keys. */
const noService = new WrappedKeys(null);

/**
 * Reads a ring from a JSON or YAML file that only its owner can read.
 * @throws CryptoError KEY_RING_UNREADABLE, KEY_RING_PERMISSIONS, KEY_RING_INVALID, and as
 * WrappedKeys.open
 */
export function loadKeyRing(path: string, wrapped: WrappedKeys = noService): LoadedKeyRing {
  const { text, version } = readPrivateFile(path);
  return { ring: parseKeyRing(text, path, wrapped), version };
}

/**
 * Parses a key ring.
 * @param path names the file in errors
 * @throws CryptoError KEY_RING_INVALID, and as WrappedKeys.open
 */
export function parseKeyRing(
  text: string,
  path: string,
  wrapped: WrappedKeys = noService,
): KeyRing {
  const invalid = (what: string): CryptoError =>
    new CryptoError("KEY_RING_INVALID", `key ring ${path}: ${what}`);
  const fields = readFields(text, invalid);
  const version = fields.get("version");
  if (version !== "1") throw invalid(`"version" must be 1${describeFound(version)}`);
  const id = fields.get("id");
  if (typeof id !== "string" || !ID.test(id)) throw invalid(`"id" must be ${ID_RULE}`);
  const decode = (keyId: string, encoded: unknown): Buffer =>
    typeof encoded === "string" && encoded.startsWith(WRAPPED)
      ? wrapped.open({ ringId: id, keyId }, encoded)
      : decodeKey(keyId, encoded, invalid);
  const keys = readKeys(fields.get("keys"), decode, invalid);
  const active = fields.get("active");
  if (typeof active !== "string") throw invalid('"active" must be the id of a key');
  if (!keys.has(active)) {
    throw invalid(`"active" is ${JSON.stringify(active)}, which is not under "keys"`);
  }
  const replaced = fields.get("replacedRecoveryKeys");
  if (replaced === undefined) return { id, active, keys };
  return { id, active, keys, replacedRecoveryKeys: readReplacements(replaced, invalid) };
}

function readReplacements(value: unknown, invalid: Invalid): ReadonlyMap<string, string> {
  const isValid = (keys: readonly unknown[]): boolean =>
    keys.every((key) => typeof key === "string" && RECIPIENT.test(key));
  if (value instanceof Map && [...value].every((pair) => isValid(pair) && !value.has(pair[1])))
    return value;
  throw invalid('"replacedRecoveryKeys" must map leaked public keys to ones that aren\'t leaked');
}

/** Returns the key IDs in `used` that the ring lacks, sorted. */
export function missingKeys(ring: KeyRing, used: Iterable<string>): string[] {
  return [...used].filter((id) => !ring.keys.has(id)).sort();
}

/** Generates a ring with one key, and returns the text of its file. */
export function generateKeyRing(): string {
  const keyId = `key-${randomBytes(4).toString("hex")}`;
  const ring = {
    version: 1,
    id: `ring-${randomBytes(8).toString("hex")}`,
    active: keyId,
    keys: { [keyId]: randomBytes(KEY_BYTES).toString("base64") },
  };
  return `${JSON.stringify(ring, null, 2)}\n`;
}

/** Identifies a key without revealing anything about it. Safe to store. */
export function fingerprint(ring: KeyRing, keyId: string): string {
  const key = ring.keys.get(keyId);
  if (key === undefined) throw new RangeError(`the ring has no key ${keyId}`);
  const info = `kvcluster key fingerprint v1\0${ring.id}`;
  return Buffer.from(hkdfSync("sha256", key, "", info, FINGERPRINT_BYTES)).toString("hex");
}

type Invalid = (what: string) => CryptoError;

function describeFound(value: unknown): string {
  return value === undefined ? ", it is missing" : `, it is ${JSON.stringify(value).slice(0, 40)}`;
}

/** Parses the ring's YAML. Scalars stay text, so a key ID like 2024 or 1e3 isn't a number. */
function readFields(text: string, invalid: Invalid): Map<string, unknown> {
  // Disable pretty errors, which would quote a line that may contain a key.
  const document = parseDocument(text, {
    schema: "failsafe",
    prettyErrors: false,
    uniqueKeys: true,
    strict: true,
  });
  const [error] = document.errors;
  if (error !== undefined) {
    const line = text.slice(0, error.pos[0]).split("\n").length;
    throw invalid(`not JSON or YAML: ${error.code} in line ${line}`);
  }
  const content: unknown = toMaps(document, invalid);
  if (!(content instanceof Map)) throw invalid("it must be a mapping");
  const fields = new Map<string, unknown>();
  for (const [name, value] of content) {
    if (!["version", "id", "active", "keys", "replacedRecoveryKeys"].includes(name)) {
      throw invalid(`unknown field ${JSON.stringify(name)}`);
    }
    fields.set(name, value);
  }
  return fields;
}

function toMaps(document: ReturnType<typeof parseDocument>, invalid: Invalid): unknown {
  try {
    return document.toJS({ mapAsMap: true, maxAliasCount: 0 });
  } catch {
    // Omit the error's cause, because it would quote the file.
    throw invalid("aliases are not allowed");
  }
}

type Decode = (id: string, encoded: unknown) => Buffer;

function readKeys(value: unknown, decode: Decode, invalid: Invalid): Map<string, KeyObject> {
  if (!(value instanceof Map) || value.size === 0) {
    throw invalid('"keys" must map at least one key id to a key');
  }
  if (value.size > KEYS_MAX) throw invalid(`"keys" has ${value.size} keys, at most ${KEYS_MAX}`);
  const keys = new Map<string, KeyObject>();
  for (const [id, encoded] of value) {
    if (typeof id !== "string" || !ID.test(id)) {
      throw invalid(`key id ${JSON.stringify(id).slice(0, 80)} must be ${ID_RULE}`);
    }
    keys.set(id, toKey(id, decode(id, encoded), invalid));
  }
  rejectDuplicates(keys, invalid);
  return keys;
}

function decodeKey(id: string, encoded: unknown, invalid: Invalid): Buffer {
  if (typeof encoded !== "string" || !BASE64.test(encoded)) {
    throw invalid(`key ${id} must be the base64 of ${KEY_BYTES} bytes`);
  }
  const bytes = Buffer.from(encoded, "base64");
  if (bytes.toString("base64") !== encoded) throw invalid(`key ${id} is not canonical base64`);
  return bytes;
}

function toKey(id: string, bytes: Buffer, invalid: Invalid): KeyObject {
  if (bytes.length !== KEY_BYTES) throw invalid(`key ${id} has ${bytes.length} bytes`);
  if (bytes.every((byte) => byte === bytes[0])) throw invalid(`key ${id} is not random`);
  const key = createSecretKey(bytes);
  bytes.fill(0);
  return key;
}

/** Rejects the same key under two IDs, because rotating between them would change nothing. */
function rejectDuplicates(keys: ReadonlyMap<string, KeyObject>, invalid: Invalid): void {
  const seen: { readonly id: string; readonly bytes: Buffer }[] = [];
  for (const [id, key] of keys) {
    const bytes = key.export();
    const duplicate = seen.find((other) => timingSafeEqual(other.bytes, bytes));
    if (duplicate !== undefined) throw invalid(`keys ${duplicate.id} and ${id} are the same`);
    seen.push({ id, bytes });
  }
  for (const { bytes } of seen) bytes.fill(0);
}

/** The key under which the operator's Secret holds the key ring. */
const SECRET_KEY = "key-ring.json";
const FILE_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Reads a key ring that was saved with a backup: the key ring file itself, or the output of
 * `kubectl get secret -o yaml`. Errors never quote the file.
 *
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

/** Extracts the key ring from a Secret or a List of Secrets. Returns null for other text. */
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
