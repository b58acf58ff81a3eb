/**
 * Turns an Authorization header into an identity with its grants. A verified token is cached until
 * it expires (token-cache.ts), but its validity period is checked at every use.
 */
import {
  findNamespaceProblem,
  kvClaimSchema,
  NAMESPACE_CLAIM,
  USER_ISSUER,
} from "@kvcluster/protocol";
import type { ClientCertificate, Identity } from "../../service/index.ts";
import { type AuthFailure, reject } from "../failures.ts";
import {
  type Bindings,
  followBindings,
  type KnownBindings,
  LOGIN_ISSUERS,
  noBindings,
} from "../policies/bindings.ts";
import type { KeyGrant } from "../policies/grants.ts";
import { type Confinement, confine } from "../policies/namespaces.ts";
import {
  CERTIFICATE_ISSUER,
  compileClaimGrants,
  grantsOfPolicies,
  limitsOfPolicies,
  namespacesOfPolicies,
  type PolicySet,
} from "../policies/policies.ts";
import { createChecker } from "../policies/schema-check.ts";
import { indexBySubject, type Principal } from "../policies/tenants.ts";
import { findCredential, type Users } from "../users/credentials.ts";
import { loginKey, readLogin } from "../users/login-tokens.ts";
import { type Login, Renewals } from "../users/renewals.ts";
import { type ClaimLimits, checkClaims, checkWindow, type ValidityWindow } from "./claims.ts";
import { type CompactToken, isCostlyToken, type JsonObject, parseCompactToken } from "./jws.ts";
import type { VerificationKey } from "./keys.ts";
import { verifySignature } from "./signature.ts";
import { createTokenCache } from "./token-cache.ts";

/** A caller whose token was verified, and everything it may do. */
export interface VerifiedIdentity extends Identity, Confinement, ValidityWindow {
  readonly type: "identity";
  /** The configured name of the key that signed the token. */
  readonly keyName: string;
  /** Set if the token came from a password login. Such a token expires when it goes unused. */
  readonly login?: Login;
}

/** The keys and policies that tokens are checked against. Replaced when a file changes. */
export interface AuthRules {
  readonly keys: readonly VerificationKey[];
  readonly policies: PolicySet;
  /** Undefined while this node doesn't know the users. */
  readonly users?: Users | undefined;
  /** The verifier derives these from each change of the policies and the users. */
  readonly bindings?: Bindings;
  /** Whether some clients may present a certificate instead of a token. Default: false. */
  readonly takesCertificates?: boolean;
  /** The peer secrets. The first one signs the tokens of users, and all verify them. */
  readonly loginSecrets?: readonly Uint8Array[];
}

export interface VerifierLimits extends ClaimLimits {
  /** How long a login token stays valid after a use. */
  readonly loginLifetimeMs: number;
  /** Maximum length of a token in characters. A longer one is rejected before hashing. */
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
  /** Whether verifying is expensive: the token is uncached, and long or public-key signed. */
  isCostly(authorization: string | undefined, nowMs: number): boolean;
  /** Returns the same object for a certificate until the rules change, as `verify` does. */
  identify(certificate: ClientCertificate, nowMs: number): VerifiedIdentity | AuthFailure;
  /** Rechecks a logged-in user against the current policies, and renews even an expired token. */
  resume(identity: VerifiedIdentity, nowMs: number): VerifiedIdentity | AuthFailure;
  /**
   * Replaces the rules, and drops all cached tokens that were verified under the old ones.
   * @param known the bindings from before a restart. Default: those of the old rules.
   */
  setRules(rules: AuthRules, known?: KnownBindings): void;
  readonly rules: AuthRules;
  readonly renewals: Renewals;
  /** Drops old cache entries. Call it every `RECENT_HEADERS_MS`, even while the node is idle. */
  forgetOld(nowMs: number): void;
  counters(): VerifierCounters;
}

const kvClaimChecker = createChecker(kvClaimSchema);

/** `Bearer`, in any case (RFC 9110 §11.1), one space or more, then the token. */
const BEARER_FORM = /^bearer +([^\s]+)$/i;

function readBearer(authorization: string | undefined): string | AuthFailure {
  if (authorization === undefined || authorization === "") {
    return reject("tokenMissing", "no Authorization header");
  }
  // Parse the usual form, "Bearer TOKEN" with one space, without a slower regular expression.
  if (authorization.startsWith("Bearer ") && authorization.charCodeAt(7) !== 0x20) {
    return authorization.slice(7);
  }
  return (
    BEARER_FORM.exec(authorization)?.[1] ?? reject("schemeUnsupported", "not a Bearer token alone")
  );
}

/** Returns the grants in the token's `kv` claim, or none if its key isn't trusted to grant. */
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

/** Returns the namespace in a token's claims, or undefined if it has none. */
function namespaceOfClaim(claims: JsonObject): string | undefined | AuthFailure {
  const claim = claims[NAMESPACE_CLAIM];
  if (claim === undefined) return undefined;
  if (typeof claim !== "string") return reject("claimsInvalid", `${NAMESPACE_CLAIM}: not a string`);
  const problem = findNamespaceProblem(claim);
  return problem === null ? claim : reject("claimsInvalid", `${NAMESPACE_CLAIM}: ${problem}`);
}

/** Returns the namespaces that removed rules gave to a client with these claims. */
export function lostNamespaces({ bindings }: AuthRules, claims: JsonObject): readonly string[] {
  return namespacesOfPolicies({ policies: bindings?.lost ?? [] }, claims);
}

/**
 * Returns the grants and limits of an identity whose only claims are `iss` and `sub`. A certificate
 * with a user's name also gets all that the user has, as in etcd.
 */
function compileAccess(rules: AuthRules, iss: string, sub: string) {
  const { policies, users } = rules;
  const user = users?.get(sub);
  const claims = { iss: user === undefined ? iss : [iss, USER_ISSUER], sub };
  const grants = [...(user?.grants ?? []), ...grantsOfPolicies(policies, claims)];
  const anyLogin = user === undefined ? claims : { iss: LOGIN_ISSUERS, sub };
  const namespaces = [user?.namespace, ...namespacesOfPolicies(policies, anyLogin)];
  return {
    ...confine(grants, namespaces, lostNamespaces(rules, anyLogin)),
    limits: limitsOfPolicies(policies, claims),
    ...(user && { user: sub }),
  };
}

const accessByUser = new WeakMap<AuthRules, Map<string, ReturnType<typeof compileAccess>>>();

/** As `compileAccess`, but a user's tokens and connections share one copy of its grants. */
function accessOf(rules: AuthRules, iss: string, sub: string): ReturnType<typeof compileAccess> {
  if (rules.users?.get(sub) === undefined) return compileAccess(rules, iss, sub);
  const known = accessByUser.get(rules) ?? new Map<string, ReturnType<typeof compileAccess>>();
  const name = `${iss} ${sub}`;
  const access = known.get(name) ?? compileAccess(rules, iss, sub);
  accessByUser.set(rules, known.set(name, access));
  return access;
}

function identityOfCertificate(certificate: ClientCertificate, rules: AuthRules): VerifiedIdentity {
  const { commonName, ...window } = certificate;
  return {
    type: "identity",
    subject: commonName,
    issuer: CERTIFICATE_ISSUER,
    keyName: CERTIFICATE_ISSUER,
    ...window,
    ...accessOf(rules, CERTIFICATE_ISSUER, commonName),
  };
}

/** Lists all policies and users with their grants, from which the tenants follow. */
export function principalsOf(rules: AuthRules): readonly Principal[] {
  const { policies } = rules.policies;
  const candidatesFor = indexBySubject(policies, LOGIN_ISSUERS);
  const lostFor = indexBySubject(rules.bindings?.lost ?? [], LOGIN_ISSUERS);
  const users = (rules.users?.names ?? []).map((name): Principal => {
    const own = {
      ...rules,
      policies: { ...rules.policies, policies: candidatesFor(name) },
      bindings: { ...noBindings, lost: lostFor(name) },
    };
    return { ...compileAccess(own, CERTIFICATE_ISSUER, name), kind: "users", name };
  });
  return [...users, ...policies.map((one): Principal => ({ ...one, kind: "policies" }))];
}

/** Returns the keys that may verify a token. Configured keys never verify a login token. */
function keysFor(
  { claims, keyId }: CompactToken,
  { keys, users, loginSecrets = [] }: AuthRules,
): readonly VerificationKey[] | AuthFailure {
  if (claims["iss"] !== USER_ISSUER) return keys;
  const credential = findCredential(users, claims["sub"], keyId);
  if (credential === undefined) return reject("passwordRemoved", "no password has the token's kid");
  return loginSecrets.map((secret) => loginKey(credential, secret));
}

function resumeUser(identity: VerifiedIdentity, rules: AuthRules): VerifiedIdentity | AuthFailure {
  const { subject, credentialId } = identity;
  const { namespace: _namespace, conflict: _conflict, ...unconfined } = identity;
  return findCredential(rules.users, subject, credentialId) === undefined
    ? reject("passwordRemoved", "the user or its password was removed", subject)
    : { ...unconfined, ...accessOf(rules, USER_ISSUER, subject) };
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
    const login = readLogin(parsed.claims, key.keyId);
    if (login === null) return reject("claimsInvalid", "jti or exp_ms is missing");
    const user = { credentialId: key.keyId, login, notAfterMs: Number.POSITIVE_INFINITY };
    return { type: "identity", ...about, ...accessOf(rules, USER_ISSUER, subject), ...user };
  }
  const ownGrants = grantsOfClaim(parsed.claims, key);
  if ("type" in ownGrants) return ownGrants;
  const grants = [...ownGrants, ...grantsOfPolicies(rules.policies, parsed.claims)];
  const namespace = namespaceOfClaim(parsed.claims);
  if (typeof namespace === "object") return namespace;
  const namespaces = namespacesOfPolicies(rules.policies, parsed.claims);
  // An untrusted key can't choose a namespace, but its token wasn't meant for the whole store.
  if (namespace !== undefined && key.grants !== "trusted" && !namespaces.includes(namespace)) {
    return reject("claimsInvalid", `${NAMESPACE_CLAIM}: the key isn't trusted to set it`);
  }
  const own = confine(grants, [namespace, ...namespaces], lostNamespaces(rules, parsed.claims));
  const clientLimits = limitsOfPolicies(rules.policies, parsed.claims);
  return { type: "identity", ...about, ...own, limits: clientLimits };
}

/** Checks the times of a verified token, and renews it if it's from a login. */
function use(
  identity: VerifiedIdentity,
  renewals: Renewals,
  nowMs: number,
): VerifiedIdentity | AuthFailure {
  const { login, subject } = identity;
  if (login === undefined) return checkWindow(identity, nowMs) ?? identity;
  if (nowMs >= renewals.notAfterMs(login)) {
    return reject("tokenExpired", "it wasn't used for auth.loginLifetimeMs", subject);
  }
  renewals.renew(login, nowMs);
  return identity;
}

function withBindings(rules: AuthRules, before: KnownBindings = noBindings): AuthRules {
  const stored = rules.users && (rules.users.records?.bindings ?? []);
  return { ...rules, bindings: followBindings(before, rules.policies, stored) };
}

/** Creates a verifier with the `initial` rules. It's synchronous, since each request calls it. */
export function createVerifier(initial: AuthRules, limits: VerifierLimits): Verifier {
  const memory = createTokenCache<VerifiedIdentity>(limits.cachedTokensMax);
  const clockSkewMs = limits.clockSkewSeconds * 1000;
  const renewals = new Renewals({ lifetimeMs: limits.loginLifetimeMs, clockSkewMs });
  let rules = withBindings(initial);
  let resumed = new WeakMap<VerifiedIdentity, VerifiedIdentity | AuthFailure>();
  let certified = new WeakMap<ClientCertificate, VerifiedIdentity>();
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
    if (known !== undefined) return use(known, renewals, nowMs);
    const verified = verifyToken(token, { rules, limits, nowMs });
    const outcome = verified.type === "identity" ? use(verified, renewals, nowMs) : verified;
    if (outcome.type === "identity") memory.remember(token, outcome, outcome.grants.length === 0);
    return outcome;
  }

  return {
    verify,
    isCostly: (authorization = "", nowMs) => {
      const token = readBearer(authorization);
      if (typeof token !== "string" || token.length > limits.tokenCharsMax) return false;
      // Compare the cached token's expiry with the time, since the cache can return an expired one.
      const known = memory.recall(authorization, token, nowMs);
      return nowMs >= (known?.notAfterMs ?? nowMs) && isCostlyToken(token);
    },
    identify: (certificate, nowMs) => {
      const identity = certified.get(certificate) ?? identityOfCertificate(certificate, rules);
      certified.set(certificate, identity);
      return checkWindow(identity, nowMs) ?? identity;
    },
    resume: (identity, nowMs) => {
      const current = resumed.get(identity) ?? resumeUser(identity, rules);
      resumed.set(identity, current);
      if (current.type === "rejected") return current;
      resumed.set(current, current);
      if (current.login !== undefined) renewals.renew(current.login, nowMs);
      return current;
    },
    get rules() {
      return rules;
    },
    setRules: (next, known) => {
      rules = withBindings(next, known ?? rules.bindings);
      memory.forgetAll();
      resumed = new WeakMap();
      certified = new WeakMap();
    },
    renewals,
    forgetOld: (nowMs) => {
      memory.forgetHeaders();
      renewals.forgetExpired(nowMs);
    },
    counters: () => ({ cacheHits, cacheMisses, cachedTokens: memory.size() }),
  };
}
