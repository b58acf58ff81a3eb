/** Generates and validates the contents of Secrets. Contents never appear in an error or a log. */
import { randomBytes } from "node:crypto";
import {
  type CreateSecretAction,
  controllerRef,
  type KubeObject,
  type KVCluster,
  keepAnnotations,
  type ObservedKeyRing,
  type ObservedSecret,
  ORIGIN_ANNOTATION,
  parseTime,
} from "../../model/index.ts";
import { at, isRecord, type LiveObject, ownersOf, textOf } from "../client/decode-json.ts";
import { resources } from "../client/resources.ts";
import { observeOwnership } from "../observe/ownership.ts";
import { validateCertificate } from "./certificate-secrets.ts";
import { generateKeyRing, KEY_RING_KEY, observeKeyRing, validateKeyRing } from "./key-ring.ts";

type Contents = CreateSecretAction["contents"];

/** The data key in each kind of Secret, which is also the name of the mounted file. */
export const secretKeys: Readonly<Record<Contents, string>> = {
  jwtSecret: "jwt-secret",
  keyRing: KEY_RING_KEY,
  peerSecret: "peer-secret",
};

const SECRET_BYTES = 32;

export function secretObject(cluster: KVCluster, action: CreateSecretAction): KubeObject {
  const text = generate(action.contents);
  return {
    apiVersion: resources.secret.apiVersion,
    kind: resources.secret.kind,
    metadata: {
      name: action.name,
      namespace: cluster.metadata.namespace,
      labels: action.labels,
      annotations: { ...keepAnnotations(), [ORIGIN_ANNOTATION]: cluster.metadata.namespace },
      ...(action.isOwned ? { ownerReferences: [controllerRef(cluster)] } : {}),
    },
    type: "Opaque",
    data: { [secretKeys[action.contents]]: Buffer.from(text).toString("base64") },
  };
}

function generate(contents: Contents): string {
  switch (contents) {
    case "jwtSecret":
    case "peerSecret":
      return randomBytes(SECRET_BYTES).toString("hex");
    case "keyRing":
      return generateKeyRing();
  }
}

/** Returns a value of a Secret as a node reads its file: without one trailing newline. */
export function secretBytes(secret: LiveObject, key: string): Uint8Array | null {
  const encoded = textOf(at(secret, "data", key));
  if (encoded === null) return null;
  const bytes = Buffer.from(encoded, "base64");
  const end = bytes.at(-1) !== 0x0a ? bytes.length : bytes.at(-2) === 0x0d ? -2 : -1;
  return bytes.subarray(0, end);
}

/**
 * Returns the planner's view of a Secret.
 * @param key the data key that pods need
 */
export function observeSecret(secret: LiveObject, cluster: KVCluster, key: string): ObservedSecret {
  const data = at(secret, "data");
  const ring = key === secretKeys.keyRing ? observeRing(secret) : null;
  return {
    ...observeOwnership(secret, cluster),
    uid: secret.metadata.uid,
    ...(secret.metadata.annotations?.[ORIGIN_ANNOTATION] === cluster.metadata.namespace && {
      isGeneratedHere: true,
    }),
    keys: isRecord(data) ? Object.keys(data).sort() : [],
    ...(ring === null ? {} : { keyRing: ring }),
    error:
      findError(secret, key) ?? (key === "tls.crt" ? validateCertificate(secret, cluster) : null),
  };
}

function observeRing(secret: LiveObject): ObservedKeyRing | null {
  const bytes = secretBytes(secret, secretKeys.keyRing);
  const createdAt = parseTime(secret.metadata.creationTimestamp ?? "") ?? 0;
  const ring = bytes === null ? null : observeKeyRing(new TextDecoder().decode(bytes), createdAt);
  const other = ownersOf(secret.metadata).find(
    ({ kind, controller }) => controller === true && kind !== resources.kvCluster.kind,
  );
  if (ring === null || other === undefined) return ring;
  return { ...ring, controller: `${other.kind} ${other.name}` };
}

/** Returns why nodes couldn't start with a Secret, or null if they can. */
function findError(secret: LiveObject, key: string): string | null {
  const bytes = secretBytes(secret, key);
  if (bytes === null) return `it has no key ${key}`;
  if (key === secretKeys.keyRing) return validateKeyRing(new TextDecoder().decode(bytes));
  if (key === secretKeys.peerSecret) return validatePeerSecret(bytes, key);
  // Other Secrets, such as the HTTP header for a backup download, may have any value.
  if (key !== secretKeys.jwtSecret) return null;
  return findShort([bytes], key);
}

function findShort(secrets: readonly Uint8Array[], key: string): string | null {
  const short = secrets.find(({ length }) => length < SECRET_BYTES);
  if (short === undefined) return null;
  return `${key} has ${short.length} bytes, at least ${SECRET_BYTES} are needed`;
}

/** Validates a peer secret: one secret, or during a rotation the new and the old, one per line. */
function validatePeerSecret(bytes: Uint8Array, key: string): string | null {
  const text = Buffer.from(bytes).toString("latin1");
  // Binary contents are a single secret, even if they contain line breaks.
  if (!/^[\x20-\x7e\r\n]*$/.test(text)) return findShort([bytes], key);
  const lines = text.split(/\r?\n/).filter((line) => line !== "");
  return lines.length === 1 || lines.length === 2
    ? findShort(
        lines.map((line) => Buffer.from(line, "latin1")),
        key,
      )
    : `${key} has ${lines.length} secrets, one or two are needed`;
}
