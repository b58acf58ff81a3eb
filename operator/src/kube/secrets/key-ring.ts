/**
 * Creates, validates and changes the key ring in its Secret, in the nodes' format
 * (docs/adr/0003-encryption.md). Keys never appear in an error or a log.
 */
import { randomBytes } from "node:crypto";
import { parseDocument } from "yaml";
import type { KubeAction, KVCluster, ObservedKeyRing } from "../../model/index.ts";
import type { KubeConnection } from "../client/connection.ts";
import { isRecord, type LiveObject, textOf } from "../client/decode-json.ts";
import { KubeError } from "../client/kube-error.ts";
import { patchObject, readObject } from "../client/objects.ts";
import { resources } from "../client/resources.ts";

/** The data key under which the Secret stores the key ring. */
export const KEY_RING_KEY = "key-ring.json";

const KEY_BYTES = 32;
const KEY_ID = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/;
const PLAIN_KEY = /^[A-Za-z0-9+/]{43}=$/;
const RECIPIENT = /^age1[0-9a-z]+$/;
/** Matches an encryption key that a key service (KMS) has encrypted. */
const WRAPPED_KEY = /^kms-v2:[A-Za-z0-9+/]+={0,2}$/;

interface KeyRing {
  readonly id: string;
  readonly active: string;
  readonly keys: Readonly<Record<string, string>>;
  /** A key ring field that only nodes use. The operator preserves it in every edit. */
  readonly replacedRecoveryKeys?: unknown;
}

function newKeyId(): string {
  return `key-${randomBytes(4).toString("hex")}`;
}

function newKey(): string {
  return randomBytes(KEY_BYTES).toString("base64");
}

function write(ring: KeyRing): string {
  return `${JSON.stringify({ version: 1, ...ring }, null, 2)}\n`;
}

export function generateKeyRing(): string {
  const active = newKeyId();
  const id = `ring-${randomBytes(8).toString("hex")}`;
  return write({ id, active, keys: { [active]: newKey() } });
}

/** Returns the first error that a node would find in a key ring. Never quotes a possible key. */
export function validateKeyRing(text: string): string | null {
  const ring = parseRing(text);
  const error = ring === null ? " is neither JSON nor YAML with a mapping" : errorOf(ring);
  return error === null ? null : `${KEY_RING_KEY}${error}`;
}

function errorOf(ring: Readonly<Record<string, unknown>>): string | null {
  const known = ["version", "id", "active", "keys", "replacedRecoveryKeys"];
  if (Object.keys(ring).some((field) => !known.includes(field))) {
    return " has an unknown field beside version, id, active, keys, replacedRecoveryKeys";
  }
  if (ring["version"] !== "1") return ': "version" must be 1';
  if (!KEY_ID.test(textOf(ring["id"]) ?? "")) return ': "id" is missing or no name';
  if (!areReplacements(ring["replacedRecoveryKeys"] ?? {}))
    return ': "replacedRecoveryKeys" must map leaked public keys to ones that aren\'t leaked';
  const keys = ring["keys"];
  if (!isRecord(keys) || Object.keys(keys).length === 0) return ': "keys" has no key';
  const active = textOf(ring["active"]) ?? "";
  if (!Object.hasOwn(keys, active)) return ': "active" names no key under "keys"';
  const bad = Object.entries(keys).findIndex(([id, value]) => {
    const key = textOf(value) ?? "";
    return !KEY_ID.test(id) || !(PLAIN_KEY.test(key) || WRAPPED_KEY.test(key));
  });
  return bad === -1 ? null : `: key ${bad + 1} is not the base64 of ${KEY_BYTES} bytes`;
}

function areReplacements(value: unknown): boolean {
  if (!isRecord(value)) return false;
  return Object.entries(value).every(([leaked, key]) => {
    const text = textOf(key) ?? "";
    return RECIPIENT.test(leaked) && RECIPIENT.test(text) && !Object.hasOwn(value, text);
  });
}

/** Parses a key ring's YAML. Every scalar stays a string, as it does in the node. */
function parseRing(text: string): Readonly<Record<string, unknown>> | null {
  const document = parseDocument(text, { schema: "failsafe", prettyErrors: false });
  if (document.errors.length > 0) return null;
  try {
    const ring: unknown = document.toJS({ maxAliasCount: 0 });
    return isRecord(ring) ? ring : null;
  } catch {
    // The YAML has an alias. Drop the error, which would quote the Secret; the caller reports it.
    return null;
  }
}

/** Parses and validates a key ring. Returns null if nodes would reject it. */
function readRing(text: string): KeyRing | null {
  const ring = validateKeyRing(text) === null ? parseRing(text) : null;
  if (ring === null || !isRecord(ring["keys"])) return null;
  const keys = Object.entries(ring["keys"]).map(([id, key]) => [id, textOf(key) ?? ""]);
  const [id = "", active = ""] = [ring["id"], ring["active"]].map((one) => textOf(one) ?? "");
  const { replacedRecoveryKeys } = ring;
  return { id, active, keys: Object.fromEntries(keys), replacedRecoveryKeys };
}

export function observeKeyRing(text: string, createdAt: number): ObservedKeyRing | null {
  const ring = readRing(text);
  if (ring === null) return null;
  const isWrapped = Object.values(ring.keys).some((key) => WRAPPED_KEY.test(key));
  return { active: ring.active, keys: Object.keys(ring.keys).sort(), isWrapped, createdAt };
}

export type KeyAction = Extract<KubeAction, { readonly type: "rotateKey" | "deleteKeys" }>;

/** Returns the key ring after an action, or null if the active key changed since it was planned. */
function changeRing(ring: KeyRing, action: KeyAction): KeyRing | null {
  if (ring.active !== action.activeKey) return null;
  if (action.type === "rotateKey") {
    const active = newKeyId();
    // If the random ID collides with an existing one, the existing key must win.
    return { ...ring, active, keys: { [active]: newKey(), ...ring.keys } };
  }
  const isKept = ([id]: readonly [string, string]): boolean =>
    id === ring.active || !action.keys.includes(id);
  return { ...ring, keys: Object.fromEntries(Object.entries(ring.keys).filter(isKept)) };
}

/**
 * Changes the key ring in a freshly read Secret. The write fails if another one came in between.
 * @throws KubeError conflict, invalid
 */
export async function changeKeyRing(
  connection: KubeConnection,
  cluster: KVCluster,
  action: KeyAction,
): Promise<void> {
  const key = { namespace: cluster.metadata.namespace, name: action.secret };
  const target = { resource: resources.secret, key };
  const live = await readObject(connection, target, { isConcealed: true });
  const ring = live === null ? null : readRing(keyRingText(live));
  if (live === null || ring === null) {
    throw new KubeError("invalid", `Secret ${action.secret} has no key ring that can be changed`);
  }
  const next = changeRing(ring, action);
  if (next === null) return;
  const { resourceVersion } = live.metadata;
  const data = { [KEY_RING_KEY]: Buffer.from(write(next)).toString("base64") };
  await patchObject(connection, target, { metadata: { resourceVersion }, data });
}

function keyRingText({ data }: LiveObject): string {
  const encoded = isRecord(data) ? textOf(data[KEY_RING_KEY]) : null;
  return Buffer.from(encoded ?? "", "base64").toString("utf8");
}
