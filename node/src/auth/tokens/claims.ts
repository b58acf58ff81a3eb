/**
 * Checks the registered claims of a token whose signature is verified (RFC 7519 §4.1). Stricter
 * than the RFC: `exp` is required, times are numbers, and the audience must be named.
 */

import { type AuthFailure, reject } from "../failures.ts";
import type { JsonObject } from "./jws.ts";
import type { VerificationKey } from "./keys.ts";

export interface ClaimLimits {
  /** Allowed difference between the issuer's clock and ours, seconds; applies to exp, nbf, iat. */
  readonly clockSkewSeconds: number;
  /** Maximum token lifetime (exp − iat). With null, it's unlimited and `iat` is optional. */
  readonly lifetimeSecondsMax: number | null;
}

/** When a token is valid, including clock skew. It's cached with the token, and always checked. */
export interface ValidityWindow {
  readonly notBeforeMs: number;
  /** The end of the token's validity, exclusive. */
  readonly notAfterMs: number;
}

export interface CheckedClaims extends ValidityWindow {
  readonly type: "claims";
  /** The token's `sub`, or empty if it has none. Policies and logs never treat that as a name. */
  readonly subject: string;
}

/** Accepts any JSON number as a NumericDate (RFC 7519 §2), except beyond the safe integers. */
function isNumericDate(value: unknown): value is number {
  return typeof value === "number" && value >= 0 && value <= Number.MAX_SAFE_INTEGER / 1000;
}

function isMeantForUs(audience: unknown, audiences: readonly string[]): boolean {
  const named: readonly unknown[] = Array.isArray(audience) ? audience : [audience];
  return named.some((name) => typeof name === "string" && audiences.includes(name));
}

/** Checks that a token is valid now. At `exp` itself, it has expired (RFC 7519 §4.1.4). */
export function checkWindow(
  window: Omit<CheckedClaims, "type">,
  nowMs: number,
): AuthFailure | null {
  const { subject } = window;
  if (nowMs < window.notBeforeMs)
    return reject("tokenNotYetValid", "nbf is in the future", subject);
  if (nowMs >= window.notAfterMs) return reject("tokenExpired", "exp has passed", subject);
  return null;
}

function readTimes(claims: JsonObject): { exp: number; nbf: number; iat: number | null } | null {
  const { exp, nbf, iat } = claims;
  if (!isNumericDate(exp)) return null;
  if (nbf !== undefined && !isNumericDate(nbf)) return null;
  if (iat !== undefined && !isNumericDate(iat)) return null;
  return { exp, nbf: nbf ?? 0, iat: iat ?? null };
}

function checkLifetime(
  times: { readonly exp: number; readonly iat: number | null },
  limits: ClaimLimits,
): AuthFailure | null {
  if (limits.lifetimeSecondsMax === null) return null;
  if (times.iat === null) return reject("lifetimeTooLong", "iat is missing");
  const lifetime = times.exp - times.iat;
  if (lifetime <= limits.lifetimeSecondsMax) return null;
  const limit = limits.lifetimeSecondsMax;
  return reject("lifetimeTooLong", `valid for ${lifetime} s, the limit is ${limit} s`);
}

/** Checks all claims except the validity period, which `checkWindow` checks at each use. */
export function checkClaims(
  claims: JsonObject,
  context: { readonly key: VerificationKey; readonly limits: ClaimLimits; readonly nowMs: number },
): CheckedClaims | AuthFailure {
  const { key, limits, nowMs } = context;
  if (claims["iss"] !== key.issuer) return reject("issuerUnknown", "iss is not that of the key");
  if (!isMeantForUs(claims["aud"], key.audiences)) {
    return reject("audienceWrong", `aud names none of ${key.audiences.join(", ")}`);
  }
  const { sub } = claims;
  if (sub !== undefined && typeof sub !== "string") {
    return reject("claimsInvalid", "sub is not a string");
  }
  const times = readTimes(claims);
  if (times === null) return reject("claimsInvalid", "exp is missing, or a time is not a number");
  const skewMs = limits.clockSkewSeconds * 1000;
  if (times.iat !== null && times.iat * 1000 > nowMs + skewMs) {
    return reject("tokenNotYetValid", "iat is in the future");
  }
  const tooLong = checkLifetime(times, limits);
  if (tooLong !== null) return tooLong;
  return {
    type: "claims",
    subject: sub ?? "",
    notBeforeMs: times.nbf * 1000 - skewMs,
    notAfterMs: times.exp * 1000 + skewMs,
  };
}
