/**
 * Keys, files and tokens for the access control tests. Tokens are signed with node:crypto instead
 * of the library under test, so that tests can forge tokens that it would reject.
 */
import {
  constants,
  createHmac,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign as signBytes,
} from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { AuthLog } from "../../src/auth/failures.ts";
import type { PublicAlgorithm, SecretAlgorithm } from "../../src/auth/tokens/algorithms.ts";
import type { AuthKeySpec } from "../../src/auth/tokens/keys.ts";
import type { AuthConfig, AuthKeyConfig } from "../../src/config/index.ts";

export const ISSUER = "https://issuer.test";
export const AUDIENCE = "kvcluster-test";
/** A Tuesday in 2026, the "now" of tests that need a fixed one. */
export const nowMs: number = Date.UTC(2026, 10, 24, 12, 0, 0);
export const NOW_SECONDS: number = nowMs / 1000;

/** A directory that is removed when the test scope ends (`using`). */
export interface TestDirectory extends Disposable {
  readonly path: string;
  /** Writes a file of the directory and returns its path. */
  write(name: string, content: string | Uint8Array, mode?: number): string;
}

export function makeDirectory(): TestDirectory {
  const path = mkdtempSync(join(tmpdir(), "kvcluster-auth-"));
  return {
    path,
    write: (name, content, mode = 0o600) => {
      const file = join(path, name);
      writeFileSync(file, content, { mode });
      return file;
    },
    [Symbol.dispose]: () => rmSync(path, { recursive: true, force: true }),
  };
}

export const silentLog: AuthLog = { info: () => {}, warn: () => {}, error: () => {} };

/** A logger that keeps its lines as JSON, so that a test can check that nothing leaked. */
export interface RecordingLog extends AuthLog {
  readonly lines: string[];
}

export function makeRecordingLog(): RecordingLog {
  const lines: string[] = [];
  const record = (fields: object, message: string): void => {
    lines.push(JSON.stringify({ ...fields, message }));
  };
  return { lines, info: record, warn: record, error: record };
}

/** A token's signing secret or private key, and the algorithm that is actually used. */
export type Signer =
  | { readonly algorithm: SecretAlgorithm; readonly secret: Uint8Array }
  | { readonly algorithm: PublicAlgorithm; readonly privateKey: KeyObject };

function encode(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}

function signInput(input: string, signer: Signer): Buffer {
  if ("secret" in signer) {
    return createHmac(`sha${signer.algorithm.slice(2)}`, signer.secret)
      .update(input)
      .digest();
  }
  const bytes = Buffer.from(input);
  const { algorithm, privateKey } = signer;
  if (algorithm === "EdDSA") return signBytes(null, bytes, privateKey);
  const hash = `sha${algorithm.slice(2)}`;
  if (algorithm.startsWith("ES")) {
    return signBytes(hash, bytes, { key: privateKey, dsaEncoding: "ieee-p1363" });
  }
  const { RSA_PKCS1_PADDING, RSA_PKCS1_PSS_PADDING, RSA_PSS_SALTLEN_DIGEST } = constants;
  const padding = algorithm.startsWith("PS") ? RSA_PKCS1_PSS_PADDING : RSA_PKCS1_PADDING;
  const saltLength = RSA_PSS_SALTLEN_DIGEST;
  return signBytes(hash, bytes, { key: privateKey, padding, saltLength });
}

/** Returns a signed JWT. `header` adds fields to `alg` and `typ`, and may override them. */
export function signToken(signer: Signer, claims: object, header: object = {}): string {
  const input = `${encode({ alg: signer.algorithm, typ: "JWT", ...header })}.${encode(claims)}`;
  return `${input}.${signInput(input, signer).toString("base64url")}`;
}

/** An unsigned token (RFC 7519 §6). */
export function unsignedToken(claims: object, alg = "none"): string {
  return `${encode({ alg, typ: "JWT" })}.${encode(claims)}.`;
}

/** Returns claims that are valid at `atSeconds`. The `kv` claim grants all verbs on `app/`. */
export function goodClaims(atSeconds: number = NOW_SECONDS): Record<string, unknown> {
  return {
    iss: ISSUER,
    aud: AUDIENCE,
    sub: "alice",
    iat: atSeconds - 10,
    nbf: atSeconds - 10,
    exp: atSeconds + 600,
    kv: [{ prefix: "app/", verbs: ["read", "write"] }],
  };
}

export function makeSecret(): { readonly algorithm: "HS256"; readonly secret: Buffer } {
  return {
    algorithm: "HS256",
    secret: Buffer.from(randomBytes(32).toString("hex")),
  };
}

export interface TestKeyPair {
  readonly signer: Extract<Signer, { privateKey: KeyObject }>;
  readonly publicPem: string;
  readonly privatePem: string;
  /** The public key as a JWK (RFC 7517), without `kid`, `alg` and `use`. */
  readonly publicJwk: Readonly<Record<string, unknown>>;
}

function generatePair(algorithm: PublicAlgorithm): {
  publicKey: KeyObject;
  privateKey: KeyObject;
} {
  switch (algorithm) {
    case "EdDSA":
      return generateKeyPairSync("ed25519");
    case "ES256":
      return generateKeyPairSync("ec", { namedCurve: "P-256" });
    case "ES384":
      return generateKeyPairSync("ec", { namedCurve: "P-384" });
    case "ES512":
      return generateKeyPairSync("ec", { namedCurve: "P-521" });
    default:
      return generateKeyPairSync("rsa", { modulusLength: 2048 });
  }
}

export function makeKeyPair(algorithm: PublicAlgorithm): TestKeyPair {
  const { publicKey, privateKey } = generatePair(algorithm);
  return {
    signer: { algorithm, privateKey },
    publicPem: publicKey.export({ type: "spki", format: "pem" }).toString(),
    privatePem: privateKey.export({ type: "pkcs8", format: "pem" }).toString(),
    publicJwk: { ...publicKey.export({ format: "jwk" }) },
  };
}

/** Returns a token key's spec with the test issuer and audience, and the given overrides. */
export function makeSpec(overrides: Partial<AuthKeySpec> & { file: string }): AuthKeySpec {
  return {
    name: "test",
    keyId: null,
    algorithm: "HS256",
    issuer: ISSUER,
    audiences: [AUDIENCE],
    grants: "trusted",
    ...overrides,
  };
}

/** Returns the text of a JWKS file with these keys. */
export function keySetText(...keys: readonly object[]): string {
  return JSON.stringify({ keys });
}

/** Returns a token key in the configuration file's format, with the test issuer and audience. */
export function makeKeyConfig(overrides: Partial<AuthKeyConfig> & { file: string }): AuthKeyConfig {
  return {
    name: "test",
    algorithm: "HS256",
    issuer: ISSUER,
    audiences: [AUDIENCE],
    grants: "trusted",
    ...overrides,
  };
}

/** Returns the auth configuration of a JWKS whose tokens get permissions only from policies. */
export function makeKeySetConfig(
  overrides: Partial<AuthKeyConfig> & ({ jwksFile: string } | { jwksUrl: string }),
): AuthKeyConfig {
  return {
    name: "set",
    issuer: ISSUER,
    audiences: [AUDIENCE],
    grants: "policies",
    ...overrides,
  };
}

/** Returns the default auth configuration. Its files are reloaded only when a test asks. */
export function makeAuthConfig(keys: readonly AuthKeyConfig[], policiesFile = ""): AuthConfig {
  return {
    keys,
    policiesFile,
    clockSkewMs: 30_000,
    loginLifetimeMs: 900_000,
    tokenLifetimeMaxMs: 0,
    tokenCacheMax: 10_000,
    reloadMs: 3_600_000,
  };
}
