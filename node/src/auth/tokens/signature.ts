/**
 * Selects the keys that may verify a token, and verifies its signature. The key determines the
 * algorithm, and the token's header only has to match it (RFC 8725 §3.1).
 */
import { verify as verifyBytes } from "node:crypto";
import jwt from "jsonwebtoken";
import { type AuthFailure, reject } from "../failures.ts";
import { algorithmNamed, fitsCurve, signatureBytes } from "./algorithms.ts";
import type { CompactToken } from "./jws.ts";
import type { VerificationKey } from "./keys.ts";

/** Maximum number of keys tried for one token. Anyone can send a token, and each try costs CPU. */
export const KEYS_TRIED_MAX = 32;

/**
 * Checks only the signature; claims.ts checks the claims. jsonwebtoken 9 doesn't support EdDSA, so
 * node:crypto verifies that algorithm.
 */
function isSignedBy(token: CompactToken, key: VerificationKey): boolean {
  // Check the signature's length first, as jsonwebtoken throws a TypeError for a wrong one.
  if (token.signature.length !== signatureBytes(key.algorithm, key.key)) return false;
  if (key.algorithm === "EdDSA") {
    return verifyBytes(null, Buffer.from(token.signingInput), key.key, token.signature);
  }
  const compact = `${token.signingInput}.${token.signature.toString("base64url")}`;
  try {
    jwt.verify(compact, key.key, {
      algorithms: [key.algorithm],
      ignoreExpiration: true,
      ignoreNotBefore: true,
    });
    return true;
  } catch (error) {
    // The library rejected the signature. Any other error is a bug and must propagate.
    if (error instanceof jwt.JsonWebTokenError) return false;
    throw error;
  }
}

/** Returns the key pinned to the algorithm `name`, or nothing if the key doesn't allow it. */
function pinTo(name: string, key: VerificationKey): readonly VerificationKey[] {
  const algorithm = algorithmNamed(name);
  if (algorithm === key.algorithm) return fitsCurve(name, key.key) ? [key] : [];
  return algorithm !== null && key.otherAlgorithms?.includes(algorithm)
    ? [{ ...key, algorithm }]
    : [];
}

/** Finds keys by the token's issuer, algorithm and key ID, or else keys without an ID. */
function candidatesOf(
  token: CompactToken,
  keys: readonly VerificationKey[],
): readonly VerificationKey[] | AuthFailure {
  if (algorithmNamed(token.algorithm) === null) {
    return reject("algorithmRejected", "alg is not supported");
  }
  const issuer = token.claims["iss"];
  const ofIssuer = keys.filter((key) => key.issuer === issuer);
  if (ofIssuer.length === 0) return reject("issuerUnknown", "no key has the issuer of the token");
  const pinned = ofIssuer.flatMap((key) => pinTo(token.algorithm, key));
  if (pinned.length === 0) {
    return reject("algorithmRejected", `no key of the issuer is for ${token.algorithm}`);
  }
  if (token.keyId === null) return pinned;
  const named = pinned.filter((key) => key.keyId === token.keyId);
  const candidates = named.length > 0 ? named : pinned.filter((key) => key.keyId === null);
  if (candidates.length === 0) return reject("keyUnknown", "no key has the kid of the token");
  return candidates;
}

export interface SignedToken {
  readonly type: "signed";
  readonly key: VerificationKey;
}

/** Returns the key that signed `token`. The token's issuer and algorithm match that key. */
export function verifySignature(
  token: CompactToken,
  keys: readonly VerificationKey[],
): SignedToken | AuthFailure {
  const candidates = candidatesOf(token, keys);
  if ("type" in candidates) return candidates;
  const tried = candidates.slice(0, KEYS_TRIED_MAX);
  const key = tried.find((candidate) => isSignedBy(token, candidate));
  if (key !== undefined) return { type: "signed", key };
  return reject("signatureInvalid", `not signed by ${tried.map(({ name }) => name).join(", ")}`);
}
