/**
 * Loads the keys that tokens are verified with. Each key is bound to one algorithm, one issuer and
 * its audiences when it is loaded; what a token's header says can only select a key, never change
 * how it is used.
 */
import { createHash, createPublicKey, createSecretKey, type KeyObject } from "node:crypto";
import { readSecretFile, readTextFile } from "../auth-files.ts";
import { AuthConfigurationError } from "../failures.ts";
import {
  type Algorithm,
  checkPublicKey,
  hmacBytes,
  isSecretAlgorithm,
  type PublicAlgorithm,
  type SecretAlgorithm,
} from "./algorithms.ts";

/** The issuer whose tokens a key or key set verifies, and how far they are trusted. */
export interface TokenIssuer {
  /** The unique name of the key or key set in logs, metrics and the status. */
  readonly name: string;
  /** The exact `iss` claim that the issuer's tokens must have. */
  readonly issuer: string;
  /** The accepted audiences. A token's `aud` claim must contain one of them. */
  readonly audiences: readonly string[];
  /**
   * `trusted`: tokens may grant themselves rights with a `kv` claim. `policies`: rights come only
   * from the policies file. Never use `trusted` for a third-party issuer.
   */
  readonly grants: "trusted" | "policies";
}

/** One key as the configuration describes it. */
export interface AuthKeySpec extends TokenIssuer {
  /** The `kid` of the key's tokens. If null, tokens match by issuer and algorithm alone. */
  readonly keyId: string | null;
  readonly algorithm: Algorithm;
  /** For HMAC, the secret's file (0600). Otherwise a PEM file with one public key. */
  readonly file: string;
}

/** All keys of one issuer, in one file that the issuer's key rotation changes. */
export interface KeySetSpec extends TokenIssuer {
  /** Path or URL of a JSON Web Key Set (RFC 7517 §5) of public keys. */
  readonly location: string;
  /** Whether a downloaded key set may be empty, which is how an issuer revokes all its keys. */
  readonly mayBeEmpty?: boolean;
}

/** A key that is ready to verify with, pinned to its algorithm and issuer. */
export interface VerificationKey extends TokenIssuer {
  readonly keyId: string | null;
  readonly algorithm: Algorithm;
  /** Other allowed algorithms, for an RSA key whose key set doesn't name one. */
  readonly otherAlgorithms?: readonly Algorithm[];
  readonly key: KeyObject;
  /** Identifies the key in logs: 12 hex digits of a SHA-256 hash that doesn't reveal it. */
  readonly fingerprint: string;
}

/** Maximum number of configured keys. Verifying a token may try several of them in turn. */
export const AUTH_KEYS_MAX = 32;

/**
 * Returns a key's fingerprint.
 * @param material a secret, or a public key as DER (SPKI)
 */
export function fingerprintOf(material: Buffer): string {
  // Hash twice with a label, so that the fingerprint reveals nothing about a secret, even to an
  // attacker who has the SHA-256 hashes of candidate secrets.

  return createHash("sha256")
    .update("kvcluster auth key")
    .update(createHash("sha256").update(material).digest())
    .digest("hex")
    .slice(0, 12);
}

/** Combines a loaded key with its settings, except the file name, which requests don't need. */
function toVerificationKey(
  { name, keyId, algorithm, issuer, audiences, grants }: AuthKeySpec,
  loaded: Pick<VerificationKey, "key" | "fingerprint">,
): VerificationKey {
  return { name, keyId, algorithm, issuer, audiences, grants, ...loaded };
}

async function loadSecret(spec: AuthKeySpec, algorithm: SecretAlgorithm): Promise<VerificationKey> {
  const secret = await readSecretFile(spec.file);
  if (secret.includes("-----BEGIN")) {
    throw new AuthConfigurationError(
      `auth key "${spec.name}": ${spec.file} is a PEM file; ` +
        `an ${algorithm} secret must not be public`,
    );
  }
  if (secret.length < hmacBytes(algorithm)) {
    throw new AuthConfigurationError(
      `auth key "${spec.name}": the secret in ${spec.file} has ${secret.length} bytes, ` +
        `${algorithm} needs at least ${hmacBytes(algorithm)}`,
    );
  }
  return toVerificationKey(spec, {
    key: createSecretKey(secret),
    fingerprint: fingerprintOf(secret),
  });
}

function parsePublicKey(spec: AuthKeySpec, pem: string): KeyObject {
  const labels = [...pem.matchAll(/-----BEGIN ([A-Z0-9 ]+)-----/g)].map((match) => match[1] ?? "");
  const label = labels[0];
  if (labels.length !== 1 || (label !== "PUBLIC KEY" && label !== "RSA PUBLIC KEY")) {
    // createPublicKey would silently derive the public key from a private one. Giving a node a
    // private key is a mistake that must be reported.
    const found = labels.length === 0 ? "no PEM block" : labels.join(" and ");
    throw new AuthConfigurationError(
      `auth key "${spec.name}": ${spec.file} must hold one PEM block PUBLIC KEY, found ${found}`,
    );
  }
  try {
    return createPublicKey(pem);
  } catch (cause) {
    throw new AuthConfigurationError(
      `auth key "${spec.name}": ${spec.file} holds no readable public key`,
      { cause },
    );
  }
}

async function loadPublicKey(
  spec: AuthKeySpec,
  algorithm: PublicAlgorithm,
): Promise<VerificationKey> {
  const key = parsePublicKey(spec, await readTextFile(spec.file));
  const wrong = checkPublicKey(algorithm, key);
  if (wrong !== null) {
    throw new AuthConfigurationError(`auth key "${spec.name}" (${spec.file}): ${wrong}`);
  }
  const der = key.export({ type: "spki", format: "der" });
  return toVerificationKey(spec, { key, fingerprint: fingerprintOf(der) });
}

/**
 * Validates key settings without reading files.
 * @throws AuthConfigurationError naming the key
 */
export function checkKeySpecs(specs: readonly (AuthKeySpec | KeySetSpec)[]): void {
  if (specs.length === 0) {
    throw new AuthConfigurationError("no auth key is configured: no client could use this node");
  }
  if (specs.length > AUTH_KEYS_MAX) {
    throw new AuthConfigurationError(`${specs.length} auth keys, the limit is ${AUTH_KEYS_MAX}`);
  }
  const names = new Set<string>();
  const identities = new Map<string, string>();
  for (const spec of specs) {
    if (names.has(spec.name)) throw new AuthConfigurationError(`two auth keys "${spec.name}"`);
    names.add(spec.name);
    if (spec.issuer === "" || spec.audiences.length === 0 || spec.audiences.includes("")) {
      throw new AuthConfigurationError(`auth key "${spec.name}" needs an issuer and an audience`);
    }
    if ("location" in spec || spec.keyId === null) continue;
    const identity = JSON.stringify([spec.issuer, spec.algorithm, spec.keyId]);
    const other = identities.get(identity);
    if (other !== undefined) {
      throw new AuthConfigurationError(
        `auth keys "${other}" and "${spec.name}" have the same issuer, algorithm and key id`,
      );
    }
    identities.set(identity, spec.name);
  }
}

/**
 * Loads all keys or none.
 * @throws AuthConfigurationError naming the key and its file
 */
export async function loadKeys(specs: readonly AuthKeySpec[]): Promise<readonly VerificationKey[]> {
  checkKeySpecs(specs);
  return Promise.all(
    specs.map((spec) =>
      isSecretAlgorithm(spec.algorithm)
        ? loadSecret(spec, spec.algorithm)
        : loadPublicKey(spec, spec.algorithm),
    ),
  );
}
