/**
 * From an Authorization header to an identity with its grants. A verified token is remembered until
 * it expires (token-cache.ts), but its validity period is checked at every use.
 */
import { kvClaimSchema, USER_ISSUER } from "@kvcluster/protocol";
import type { ClientCertificate, Identity } from "../../service/index.ts";
import { type AuthFailure, reject } from "../failures.ts";
import type { KeyGrant } from "../policies/grants.ts";
import {
  compileClaimGrants,
  grantsOfPolicies,
  limitsOfPolicies,
  type PolicySet,
} from "../policies/policies.ts";
import { createChecker } from "../policies/schema-check.ts";
import { findCredential } from "../users/credentials.ts";
import { loginKey } from "../users/login-tokens.ts";
import { type ClaimLimits, checkClaims, checkWindow, type ValidityWindow } from "./claims.ts";
import { type CompactToken, type JsonObject, parseCompactToken } from "./jws.ts";
import type { VerificationKey } from "./keys.ts";
import { verifySignature } from "./signature.ts";
import { createTokenCache } from "./token-cache.ts";

/** A caller whose token was verified, and everything it may do. */
export interface VerifiedIdentity extends Identity, ValidityWindow {
  readonly type: "identity";
  /** The configured name of the key that signed. */
  readonly keyName: string;
  readonly grants: readonly KeyGrant[];
}

/** What decides; replaced as a whole when a file changes. */
export interface AuthRules {
  readonly keys: readonly VerificationKey[];
  readonly policies: PolicySet;
  /** Some clients may show a certificate instead of a token. Left out: none may. */
  readonly takesCertificates?: boolean;
  /** The peer secrets. The first one signs the tokens of users, and all verify them. */
  readonly loginSecrets?: readonly Uint8Array[];
}

export interface VerifierLimits extends ClaimLimits {
  /** Characters of a token; a longer one is not even hashed. */
  readonly tokenCharsMax: number;
  /** Maximum number of cached tokens. The least recently used one is evicted. */
  readonly cachedTokensMax: number;
}

export interface VerifierCounters {
  readonly cacheHits: number;
  readonly cacheMisses: number;
  readonly cachedTokens: number;
}

export interface Verifier {
  verify(authorization: string | undefined, nowMs: number): VerifiedIdentity | AuthFailure;
  identify(certificate: ClientCertificate, nowMs: number): VerifiedIdentity | AuthFailure;
  /** Returns a user's identity under the current rules, even if its token has expired. */
  resume(identity: VerifiedIdentity): VerifiedIdentity | AuthFailure;
  /** Takes other rules and forgets every token that was verified under the old ones. */
  setRules(rules: AuthRules): void;
  readonly rules: AuthRules;
  /** To be called every `recentHeadersMs`, also while no request comes. */
  forgetHeaders(): void;
  counters(): VerifierCounters;
}

/** `iss` of clients that prove themselves with a certificate: policies match it and their name. */
export const CERTIFICATE_ISSUER = "client-certificate";

const kvClaimChecker = createChecker(kvClaimSchema);

/** `Bearer`, in any case (RFC 9110 §11.1), one space or more, then the token. */
const BEARER_FORM = /^bearer +([^\s]+)$/i;

function readBearer(authorization: string | undefined): string | AuthFailure {
  if (authorization === undefined || authorization === "") {
    return reject("tokenMissing", "no Authorization header");
  }
  // What nearly every client sends, without a match of the whole header.
  if (authorization.startsWith("Bearer ") && authorization.charCodeAt(7) !== 0x20) {
    return authorization.slice(7);
  }
  return (
    BEARER_FORM.exec(authorization)?.[1] ?? reject("schemeUnsupported", "not a Bearer token alone")
  );
}

/** What the token grants itself, when its key is trusted to grant; else nothing. */
function grantsOfClaim(
  claims: JsonObject,
  key: VerificationKey,
): readonly KeyGrant[] | AuthFailure {
  const claim = claims["kv"];
  if (key.grants !== "trusted" || claim === undefined) return [];
  if (!kvClaimChecker.isValid(claim)) {
    return reject("claimsInvalid", `kv: ${kvClaimChecker.describeError(claim)}`);
  }
  const grants = compileClaimGrants(claim);
  return typeof grants === "string" ? reject("claimsInvalid", `kv: ${grants}`) : grants;
}

/** The grants and limits of an identity that has no claims but these two. */
function accessOf({ policies }: AuthRules, iss: string, sub: string) {
  const claims = { iss, sub };
  return { grants: grantsOfPolicies(policies, claims), limits: limitsOfPolicies(policies, claims) };
}

/** No configured key can sign for a user. */
function keysFor(
  { claims, keyId }: CompactToken,
  { keys, policies, loginSecrets = [] }: AuthRules,
): readonly VerificationKey[] | AuthFailure {
  if (claims["iss"] !== USER_ISSUER) return keys;
  const credential = findCredential(policies.users, claims["sub"], keyId);
  if (credential === undefined) return reject("passwordRemoved", "no password has the token's kid");
  return loginSecrets.map((secret) => loginKey(credential, secret));
}

function resumeUser(identity: VerifiedIdentity, rules: AuthRules): VerifiedIdentity | AuthFailure {
  const { subject, credentialId } = identity;
  return findCredential(rules.policies.users, subject, credentialId) === undefined
    ? reject("passwordRemoved", "the user or its password was removed", subject)
    : { ...identity, ...accessOf(rules, USER_ISSUER, subject) };
}

function verifyToken(
  token: string,
  context: { readonly rules: AuthRules; readonly limits: VerifierLimits; readonly nowMs: number },
): VerifiedIdentity | AuthFailure {
  const { rules, limits, nowMs } = context;
  const parsed = parseCompactToken(token, limits.tokenCharsMax);
  if (parsed.type === "rejected") return parsed;
  const keys = keysFor(parsed, rules);
  if ("type" in keys) return keys;
  const signed = verifySignature(parsed, keys);
  if (signed.type === "rejected") return signed;
  const { key } = signed;
  const checked = checkClaims(parsed.claims, { key, limits, nowMs });
  if (checked.type === "rejected") return checked;
  const { subject, notBeforeMs, notAfterMs } = checked;
  const about = { subject, issuer: key.issuer, keyName: key.name, notBeforeMs, notAfterMs };
  if (key.issuer === USER_ISSUER && key.keyId !== null) {
    const access = accessOf(rules, USER_ISSUER, subject);
    const expiresAtMs = notAfterMs - limits.clockSkewSeconds * 1000;
    return { type: "identity", ...about, ...access, credentialId: key.keyId, expiresAtMs };
  }
  const ownGrants = grantsOfClaim(parsed.claims, key);
  if ("type" in ownGrants) return ownGrants;
  const grants = [...ownGrants, ...grantsOfPolicies(rules.policies, parsed.claims)];
  const own = { grants, limits: limitsOfPolicies(rules.policies, parsed.claims) };
  return { type: "identity", ...about, ...own };
}

/** Verifies under `initial` until `setRules`. Synchronous: it is asked once for each request. */
export function createVerifier(initial: AuthRules, limits: VerifierLimits): Verifier {
  const memory = createTokenCache<VerifiedIdentity>(limits.cachedTokensMax);
  let rules = initial;
  let resumed = new WeakMap<VerifiedIdentity, VerifiedIdentity | AuthFailure>();
  let cacheHits = 0;
  let cacheMisses = 0;

  function recall(header: string, token: string, nowMs: number): VerifiedIdentity | undefined {
    const known = memory.recall(header, token, nowMs);
    if (known === undefined) cacheMisses += 1;
    else cacheHits += 1;
    return known;
  }

  function verify(
    authorization: string | undefined,
    nowMs: number,
  ): VerifiedIdentity | AuthFailure {
    const token = readBearer(authorization);
    if (typeof token !== "string") return token;
    if (token.length > limits.tokenCharsMax) {
      return reject("tokenTooLarge", `${token.length} characters`);
    }
    const known = recall(authorization ?? token, token, nowMs);
    if (known !== undefined) return checkWindow(known, nowMs) ?? known;
    const verified = verifyToken(token, { rules, limits, nowMs });
    if (verified.type === "identity") memory.remember(token, verified);
    return verified;
  }

  return {
    verify,
    identify: ({ commonName, ...window }, nowMs) => {
      const identity: VerifiedIdentity = {
        type: "identity",
        subject: commonName,
        issuer: CERTIFICATE_ISSUER,
        keyName: CERTIFICATE_ISSUER,
        ...window,
        ...accessOf(rules, CERTIFICATE_ISSUER, commonName),
      };
      return checkWindow(identity, nowMs) ?? identity;
    },
    resume: (identity) => {
      const current = resumed.get(identity) ?? resumeUser(identity, rules);
      resumed.set(identity, current);
      if (current.type === "identity") resumed.set(current, current);
      return current;
    },
    get rules() {
      return rules;
    },
    setRules: (next) => {
      rules = next;
      memory.forgetAll();
      resumed = new WeakMap();
    },
    forgetHeaders: () => memory.forgetHeaders(),
    counters: () => ({ cacheHits, cacheMisses, cachedTokens: memory.size() }),
  };
}
