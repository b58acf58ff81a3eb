/**
 * Reads a JSON Web Key Set (RFC 7517 §5), as the API server of Kubernetes and identity providers
 * publish theirs. A set has a key for each purpose and generation of its issuer: keys that can't
 * verify a signature are skipped and logged. A set with a private key is rejected.
 */
import { createPublicKey, type KeyObject } from "node:crypto";
import { AuthConfigurationError } from "../failures.ts";
import {
  algorithmNamed,
  checkPublicKey,
  fitsCurve,
  isSecretAlgorithm,
  type PublicAlgorithm,
} from "./algorithms.ts";
import { isJsonObject, type JsonObject } from "./jws.ts";
import { fingerprintOf, type KeySetSpec, type VerificationKey } from "./keys.ts";

export interface KeySet {
  readonly keys: readonly VerificationKey[];
  /** Keys that are not used, each with its ID or position and the reason, for the log. */
  readonly skipped: readonly string[];
}

/** Maximum keys in a set. Some issuers keep all past keys, and each adds a metrics series. */
export const KEY_SET_KEYS_MAX = 1024;
/** Maximum length of a key ID in the log and in metrics. */
const SHOWN_CHARS_MAX = 256;

/**
 * The algorithms besides RS256 that an RSA key may verify if it has no `alg` (RFC 7517 §4.4). Each
 * needs the private key to sign, so it's safe to let the token choose among them.
 */
const otherRsaAlgorithms = ["RS384", "RS512", "PS256", "PS384", "PS512"] as const;

type UsableKey = Pick<VerificationKey, "algorithm" | "otherAlgorithms" | "key">;

/** JWK fields that only secret keys have (RFC 7518 §6.2.2, §6.3.2, §6.4; RFC 8037 §2). */
const secretMembers = ["d", "p", "q", "dp", "dq", "qi", "oth", "k"] as const;

const curveAlgorithms: ReadonlyMap<unknown, PublicAlgorithm> = new Map([
  ["P-256", "ES256"],
  ["P-384", "ES384"],
  ["P-521", "ES512"],
  ["Ed25519", "EdDSA"],
  ["Ed448", "EdDSA"],
]);

/** Returns the algorithm for a key that names none, or undefined for an unsupported key type. */
function impliedAlgorithm({ kty, crv }: JsonObject): PublicAlgorithm | undefined {
  if (kty === "RSA") return "RS256";
  return kty === "EC" || kty === "OKP" ? curveAlgorithms.get(crv) : undefined;
}

/** Returns why a key isn't meant for verifying signatures, or null if it is. */
function findOtherPurpose(jwk: JsonObject): string | null {
  if (jwk["use"] !== undefined && jwk["use"] !== "sig") return "its use is not sig";
  const operations = jwk["key_ops"];
  if (operations !== undefined && !(Array.isArray(operations) && operations.includes("verify"))) {
    return "its key_ops have no verify";
  }
  const keyId = jwk["kid"];
  return keyId === undefined || typeof keyId === "string" ? null : "its kid is not a string";
}

function algorithmOf(jwk: JsonObject): PublicAlgorithm | null {
  const named = jwk["alg"] ?? impliedAlgorithm(jwk);
  const algorithm = typeof named === "string" ? algorithmNamed(named) : null;
  if (algorithm === null || isSecretAlgorithm(algorithm)) return null;
  return impliedAlgorithm(jwk) === undefined ? null : algorithm;
}

function importKey(jwk: JsonObject): KeyObject | null {
  try {
    return createPublicKey({ key: jwk, format: "jwk" });
  } catch {
    // Don't report the import error, because its message may contain the key material.
    return null;
  }
}

/** Returns a JWK's key and algorithm, or the reason why it can't be used. */
function readKey(jwk: JsonObject): UsableKey | string {
  const other = findOtherPurpose(jwk);
  if (other !== null) return other;
  const algorithm = algorithmOf(jwk);
  if (algorithm === null) return "its type, curve or algorithm is not supported";
  const key = importKey(jwk);
  if (key === null) return "it is not a valid key of its type";
  const { alg, kty } = jwk;
  if (typeof alg === "string" && !fitsCurve(alg, key)) return `it is not a key for ${alg}`;
  const others = alg === undefined && kty === "RSA" ? { otherAlgorithms: otherRsaAlgorithms } : {};
  return checkPublicKey(algorithm, key) ?? { algorithm, key, ...others };
}

/** Drops null and empty fields from a JWK, which some issuers write instead of omitting them. */
function withoutEmptyMembers(jwk: JsonObject): JsonObject {
  const isEmpty = (value: unknown): boolean =>
    value === null || value === "" || (Array.isArray(value) && value.length === 0);
  return Object.fromEntries(Object.entries(jwk).filter(([, value]) => !isEmpty(value)));
}

function parseDocument(spec: KeySetSpec, text: string): readonly JsonObject[] {
  const reject = (why: string): never => {
    throw new AuthConfigurationError(`auth key "${spec.name}": ${spec.location} ${why}`);
  };
  let document: unknown;
  try {
    document = JSON.parse(text);
  } catch {
    // Don't use the parser's message, which quotes the text and so may expose a secret.
    return reject(text.trim() === "" ? "is empty" : "is not JSON");
  }
  const listed = isJsonObject(document) ? document["keys"] : undefined;
  if (!Array.isArray(listed) || !listed.every(isJsonObject)) {
    return reject('is no key set: it needs a list "keys" of objects (RFC 7517)');
  }
  const keys = listed.map(withoutEmptyMembers);
  const secret = keys.find((key) => key["kty"] === "oct" || secretMembers.some((m) => m in key));
  if (secret === undefined) return keys;
  const what = secret["kty"] === "oct" ? "a secret (oct)" : "a private key";
  return reject(`holds ${what}: a key set is public, and any reader could sign tokens`);
}

/** Returns a key's ID, and a label that identifies the key in messages. */
function describe(jwk: JsonObject, position: number): { keyId: string | null; shown: string } {
  const keyId = typeof jwk["kid"] === "string" ? jwk["kid"] : null;
  return { keyId, shown: (keyId ?? `number ${position}`).slice(0, SHOWN_CHARS_MAX) };
}

/**
 * Checks the number of keys in a set.
 * @throws AuthConfigurationError naming key and file
 */
function checkCount(spec: KeySetSpec, { keys, skipped }: KeySet): void {
  const file = `auth key "${spec.name}": ${spec.location}`;
  if (keys.length === 0 && spec.mayBeEmpty !== true) {
    const why = skipped.length === 0 ? "its list is empty" : skipped.join("; ");
    throw new AuthConfigurationError(`${file} has no key that verifies tokens: ${why}`);
  }
  if (keys.length > KEY_SET_KEYS_MAX) {
    throw new AuthConfigurationError(
      `${file} has ${keys.length} keys, the limit is ${KEY_SET_KEYS_MAX}`,
    );
  }
}

/**
 * Parses a key set file. Each key is pinned to the algorithm that it names, or else to those that
 * its type implies (all of RSA, ES256/384/512 by curve, EdDSA).
 * @throws AuthConfigurationError naming key and file, when no key is usable or too many are
 */
export function parseKeySet(spec: KeySetSpec, text: string): KeySet {
  const { name, issuer, audiences, grants } = spec;
  const keys = new Map<string, VerificationKey>();
  const skipped: string[] = [];
  for (const [i, jwk] of parseDocument(spec, text).entries()) {
    const { keyId, shown } = describe(jwk, i + 1);
    const read = readKey(jwk);
    if (typeof read === "string") {
      skipped.push(`${shown}: ${read}`);
      continue;
    }
    const { algorithm, key } = read;
    const fingerprint = fingerprintOf(key.export({ type: "spki", format: "der" }));
    const pinned = { ...read, keyId, issuer, audiences, grants, fingerprint };
    // Some issuers publish the same key twice under the same ID. It counts as one key.
    const identity = JSON.stringify([keyId, algorithm, fingerprint]);
    keys.set(identity, { name: `${name}/${keyId === null ? fingerprint : shown}`, ...pinned });
  }
  const set = { keys: [...keys.values()], skipped };
  checkCount(spec, set);
  return set;
}
