/**
 * The tokens that logins return. Each password has its own signing key, derived from its hash and
 * the peer secret (HKDF, RFC 5869). So all nodes accept a new token at once, removing
 * a password revokes its tokens, and neither the hash nor the secret is enough to forge one.
 */
import { createSecretKey, hkdfSync, randomBytes } from "node:crypto";
import { USER_ISSUER } from "@kvcluster/protocol";
import jwt from "jsonwebtoken";
import type { JsonObject } from "../tokens/jws.ts";
import type { VerificationKey } from "../tokens/keys.ts";
import type { Credential } from "./credentials.ts";
import type { Login } from "./renewals.ts";

const AUDIENCE = "kvcluster";
const KEY_BYTES = 32;
const ID_BYTES = 12;

/** Derives the key that signs and verifies the tokens of one password. */
export function loginKey({ id, key }: Credential, secret: Uint8Array): VerificationKey {
  const derived = hkdfSync("sha256", secret, key, `kvcluster login token ${id}`, KEY_BYTES);
  return {
    name: USER_ISSUER,
    issuer: USER_ISSUER,
    audiences: [AUDIENCE],
    grants: "policies",
    algorithm: "HS256",
    keyId: id,
    fingerprint: id,
    key: createSecretKey(Buffer.from(derived)),
  };
}

/** Returns a JWT for a user who has presented this password. It contains no grants. */
export function mintLoginToken(
  credential: Credential,
  secret: Uint8Array,
  { nowMs, ttlMs }: { readonly nowMs: number; readonly ttlMs: number },
): string {
  const iat = Math.floor(nowMs / 1000);
  const exp = iat + Math.floor(ttlMs / 1000);
  // Add the exact expiry as the claim `exp_ms`, as some JWT libraries need `exp` in seconds.
  const own = { jti: randomBytes(ID_BYTES).toString("base64url"), exp_ms: nowMs + ttlMs };
  const claims = { iss: USER_ISSUER, aud: AUDIENCE, sub: credential.user, iat, exp, ...own };
  const { key } = loginKey(credential, secret);
  return jwt.sign(claims, key, { algorithm: "HS256", keyid: credential.id });
}

/** Reads the verified claims of a login token. Returns null if they're incomplete. */
export function readLogin(claims: JsonObject, credentialId: string): Login | null {
  const { jti: id, exp_ms: expiresAtMs } = claims;
  const isComplete = typeof id === "string" && typeof expiresAtMs === "number";
  return isComplete ? { id, credentialId, expiresAtMs } : null;
}
