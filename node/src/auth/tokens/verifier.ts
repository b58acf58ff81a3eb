/**
 * From an Authorization header to an identity with its grants. A verified token is remembered until
 * it expires (token-cache.ts), but its validity period is checked at every use.
 */
import { kvClaimSchema } from "@kvcluster/protocol";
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
import { type ClaimLimits, checkClaims, checkWindow, type ValidityWindow } from "./claims.ts";
import { type JsonObject, parseCompactToken } from "./jws.ts";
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

function verifyToken(
  token: string,
  context: { readonly rules: AuthRules; readonly limits: VerifierLimits; readonly nowMs: number },
): VerifiedIdentity | AuthFailure {
  const { rules, limits, nowMs } = context;
  const parsed = parseCompactToken(token, limits.tokenCharsMax);
  if (parsed.type === "rejected") return parsed;
  const signed = verifySignature(parsed, rules.keys);
  if (signed.type === "rejected") return signed;
  const { key } = signed;
  const checked = checkClaims(parsed.claims, { key, limits, nowMs });
  if (checked.type === "rejected") return checked;
  const { subject, notBeforeMs, notAfterMs } = checked;
  const about = { subject, issuer: key.issuer, keyName: key.name, notBeforeMs, notAfterMs };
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
      const claims = { iss: CERTIFICATE_ISSUER, sub: commonName };
      const identity: VerifiedIdentity = {
        type: "identity",
        subject: commonName,
        issuer: CERTIFICATE_ISSUER,
        keyName: CERTIFICATE_ISSUER,
        ...window,
        grants: grantsOfPolicies(rules.policies, claims),
        limits: limitsOfPolicies(rules.policies, claims),
      };
      return checkWindow(identity, nowMs) ?? identity;
    },
    get rules() {
      return rules;
    },
    setRules: (next) => {
      rules = next;
      memory.forgetAll();
    },
    forgetHeaders: () => memory.forgetHeaders(),
    counters: () => ({ cacheHits, cacheMisses, cachedTokens: memory.size() }),
  };
}
