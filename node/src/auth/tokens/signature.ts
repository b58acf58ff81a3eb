/**
 * Selects the keys a token may be verified with and verifies its signature. The key decides the
 * algorithm; the token's header must agree with it and has no other say (RFC 8725 §3.1).
 */
import { verify as verifyBytes } from "node:crypto";
import jwt from "jsonwebtoken";
import { type AuthFailure, reject } from "../failures.ts";
import { algorithmNamed, fitsCurve, signatureBytes } from "./algorithms.ts";
import type { CompactToken } from "./jws.ts";
import type { VerificationKey } from "./keys.ts";

/** Anyone can send a token, and each key that is tried costs a verification. */
export const KEYS_TRIED_MAX = 32;

/**
 * jsonwebtoken 9 knows no EdDSA, so that is verified by node:crypto. The claims of both are
 * checked by claims.ts alike, hence only the signature is asked of the library here.
 */
function isSignedBy(token: CompactToken, key: VerificationKey): boolean {
  // jsonwebtoken throws a TypeError at an ECDSA signature of another length.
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

/** Returns the key, pinned to the algorithm `name`, or nothing if it isn't for that one. */
function pinTo(name: string, key: VerificationKey): readonly VerificationKey[] {
  const algorithm = algorithmNamed(name);
  if (algorithm === key.algorithm) return fitsCurve(name, key.key) ? [key] : [];
  return algorithm !== null && key.otherAlgorithms?.includes(algorithm)
    ? [{ ...key, algorithm }]
    : [];
}

/** Keys of the token's issuer and algorithm: the one it names, else those that have no key id. */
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

/** The key that signed `token`, which is then of that key's issuer and algorithm. */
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
