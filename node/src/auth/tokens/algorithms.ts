/**
 * The signature algorithms a key may be pinned to, and the key each one demands. A key is checked
 * once, when it is loaded: afterwards no token can make it act under another algorithm (RFC 8725
 * §3.1), and `none` is not in the list.
 */
import type { KeyObject } from "node:crypto";
import { type AuthAlgorithm, algorithms } from "../../config/index.ts";

export type Algorithm = AuthAlgorithm;
export type SecretAlgorithm = Extract<Algorithm, `HS${string}`>;
export type PublicAlgorithm = Exclude<Algorithm, SecretAlgorithm>;

const names: ReadonlySet<string> = new Set(algorithms);

function isAlgorithm(name: string): name is Algorithm {
  return names.has(name);
}

export function isSecretAlgorithm(algorithm: Algorithm): algorithm is SecretAlgorithm {
  return algorithm.startsWith("HS");
}

/** Returns an HMAC's hash length, which is also the minimum secret length (RFC 7518 §3.2). */
export function hmacBytes(algorithm: SecretAlgorithm): number {
  return Number(algorithm.slice(2)) / 8;
}

/** RFC 9864 §2.2: the names of EdDSA that include the curve, by Node's key type. */
const edwardsNames: ReadonlyMap<unknown, string> = new Map([
  ["ed25519", "Ed25519"],
  ["ed448", "Ed448"],
]);

/** The algorithm that a token or a key means by `alg`; null if it isn't supported. */
export function algorithmNamed(name: string): Algorithm | null {
  if (name === "Ed25519" || name === "Ed448") return "EdDSA";
  return isAlgorithm(name) ? name : null;
}

/** Returns false if `alg` names a different EdDSA curve than the key's. */
export function fitsCurve(name: string, key: KeyObject): boolean {
  return isAlgorithm(name) || name === edwardsNames.get(key.asymmetricKeyType);
}

/** Minimum size of an RSA key (RFC 7518 §3.3). */
const RSA_BITS_MIN = 2048;
/** Minimum RSA exponent (FIPS 186-5 §5.1). With the exponent 1, anyone could sign. */
const RSA_EXPONENT_MIN = 65_537n;

const curves: Readonly<Record<"ES256" | "ES384" | "ES512", string>> = {
  ES256: "prime256v1",
  ES384: "secp384r1",
  ES512: "secp521r1",
};

function checkRsa(algorithm: Algorithm, key: KeyObject): string | null {
  if (key.asymmetricKeyType === "rsa-pss") {
    if (!algorithm.startsWith("PS")) return `${algorithm} cannot use a key restricted to RSA-PSS`;
    const hash = key.asymmetricKeyDetails?.hashAlgorithm;
    if (hash !== undefined && hash !== `sha${algorithm.slice(2)}`) {
      return `${algorithm} cannot use a key restricted to ${hash}`;
    }
  } else if (key.asymmetricKeyType !== "rsa") {
    return `${algorithm} needs an RSA key, this is ${key.asymmetricKeyType ?? "unknown"}`;
  }
  const exponent = key.asymmetricKeyDetails?.publicExponent ?? 0n;
  if (exponent < RSA_EXPONENT_MIN) {
    return `an RSA key needs an exponent of at least ${RSA_EXPONENT_MIN}, this has ${exponent}`;
  }
  const bits = key.asymmetricKeyDetails?.modulusLength ?? 0;
  return bits < RSA_BITS_MIN
    ? `an RSA key needs at least ${RSA_BITS_MIN} bits, this has ${bits}`
    : null;
}

function checkCurve(algorithm: keyof typeof curves, key: KeyObject): string | null {
  const curve = key.asymmetricKeyDetails?.namedCurve;
  if (key.asymmetricKeyType === "ec" && curve === curves[algorithm]) return null;
  const found = curve ?? key.asymmetricKeyType ?? "unknown";
  return `${algorithm} needs a key on ${curves[algorithm]}, this is ${found}`;
}

/** Returns why a public key can't be used with `algorithm`, or null if it can. */
export function checkPublicKey(algorithm: PublicAlgorithm, key: KeyObject): string | null {
  switch (algorithm) {
    case "RS256":
    case "RS384":
    case "RS512":
    case "PS256":
    case "PS384":
    case "PS512":
      return checkRsa(algorithm, key);
    case "ES256":
    case "ES384":
    case "ES512":
      return checkCurve(algorithm, key);
    case "EdDSA":
      return edwardsNames.has(key.asymmetricKeyType)
        ? null
        : `EdDSA needs an Ed25519 or Ed448 key, this is ${key.asymmetricKeyType ?? "unknown"}`;
  }
}

/** Returns the exact length in bytes of every valid signature by `key` under `algorithm`. */
export function signatureBytes(algorithm: Algorithm, key: KeyObject): number {
  switch (algorithm) {
    case "HS256":
    case "HS384":
    case "HS512":
      return hmacBytes(algorithm);
    case "EdDSA":
      return key.asymmetricKeyType === "ed448" ? 114 : 64;
    case "ES256":
      return 64;
    case "ES384":
      return 96;
    case "ES512":
      return 132;
    default:
      return Math.ceil((key.asymmetricKeyDetails?.modulusLength ?? 0) / 8);
  }
}
