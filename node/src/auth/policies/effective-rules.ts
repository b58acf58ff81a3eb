/**
 * Describes the effective access rules for administrators: all of them, or those that allow one
 * action. It uses the same functions as request authorization. Pure.
 */
import {
  type AccessRules,
  type Claims,
  type KeyInForce,
  type PolicyInForce,
  USER_ISSUER,
} from "@kvcluster/protocol";
import { type Action, ApiError, type RulesFilter } from "../../service/index.ts";
import type { VerificationKey } from "../tokens/keys.ts";
import { type AuthRules, lostNamespaces } from "../tokens/verifier.ts";
import { LOGIN_ISSUERS } from "./bindings.ts";
import { allowsEverything, allowsKey, isPrefixGrant, type KeyGrant, toGrant } from "./grants.ts";
import { confine } from "./namespaces.ts";
import {
  CERTIFICATE_ISSUER,
  type CompiledPolicy,
  matchesPolicy,
  namespacesOfPolicies,
} from "./policies.ts";

function describeKey({
  name,
  algorithm,
  issuer,
  audiences,
  grants,
  fingerprint,
}: VerificationKey): KeyInForce {
  return { name, algorithm, issuer, audiences, grants, fingerprint };
}

function issuersOf({ match }: CompiledPolicy): readonly string[] {
  return [match["iss"] ?? []].flat();
}

const SERVICE_ACCOUNT = "system:serviceaccount:";

/** Detects a common mistake: a service account's subject that lacks its namespace or name. */
function isIncompleteServiceAccount(subject: string): boolean {
  return (
    subject.startsWith(SERVICE_ACCOUNT) && !subject.endsWith("*") && subject.split(":").length !== 4
  );
}

/**
 * Returns why no token can match a policy, or null.
 * @param issuers the trusted issuers
 */
export function findUnmatchableReason(
  policy: CompiledPolicy,
  rules: AuthRules,
  issuers: readonly string[] = issuersOf(policy),
): string | null {
  const { iss: _, sub = [], ...others } = policy.match;
  const subjects = [sub].flat();
  if (subjects.length > 0 && subjects.every(isIncompleteServiceAccount)) {
    return `a service account is ${SERVICE_ACCOUNT}NAMESPACE:NAME, not ${subjects.join(" or ")}`;
  }
  const [claim] = Object.keys(others);
  if (claim !== undefined && issuers.every((issuer) => issuer === CERTIFICATE_ISSUER)) {
    return `a certificate has no claim ${claim}, only iss and sub`;
  }
  if (issuers.includes(USER_ISSUER)) {
    if (rules.users === undefined) return null;
    const { names } = rules.users;
    if (names.some((name) => matchesPolicy(policy, { iss: USER_ISSUER, sub: name }))) return null;
    if (issuers.length === 1) return "no user matches it; users have only the claims iss and sub";
  }
  return findMissingKey(rules, issuers);
}

function findMissingKey(
  { keys, takesCertificates = false }: AuthRules,
  issuers: readonly string[],
): string | null {
  if (takesCertificates && issuers.includes(CERTIFICATE_ISSUER)) return null;
  if (issuers.some((issuer) => keys.some((key) => key.issuer === issuer))) return null;
  if (issuers.includes(CERTIFICATE_ISSUER)) {
    return "no certificate stands for a token while tls.identityCaFile is empty";
  }
  return `no key for tokens of ${issuers.join(" or ")} is loaded`;
}

/** Reports whether a grant allows an action. `admin` isn't bound to keys. */
function allows(grant: KeyGrant, { verb, key }: Action): boolean {
  return verb === "admin" ? allowsEverything([grant], verb) : allowsKey([grant], verb, key);
}

/**
 * Adds the issuer to claims that lack one, since a subject means nothing without it.
 * @throws ApiError INVALID_PARAMETER if several issuers are possible, or no token has such claims
 */
function withIssuer(claims: Claims, rules: AuthRules): Claims {
  const list = ["iss", "sub"].find((name) => Array.isArray(claims[name]));
  if (list !== undefined) {
    throw new ApiError("INVALID_PARAMETER", `a token has one ${list}, not a list`);
  }
  if (claims["iss"] !== undefined) return claims;
  const issuers = [...new Set(rules.policies.policies.flatMap(issuersOf))];
  const [only] = issuers;
  if (only === undefined) return claims;
  if (issuers.length === 1) return { ...claims, iss: only };
  const known = issuers.join(", ");
  throw new ApiError("INVALID_PARAMETER", `the claims need iss, as policies name ${known}`);
}

/** Returns the user that a token or certificate with these claims stands for. */
function userOf({ users }: AuthRules, { iss, sub }: Claims) {
  const isUser = iss === USER_ISSUER || iss === CERTIFICATE_ISSUER;
  return isUser && typeof sub === "string" ? users?.get(sub) : undefined;
}

/** Lists the users whose roles allow an action, each like a policy with its grants on prefixes. */
function rolesAllowing(rules: AuthRules, action: Action, claims: Claims | null): PolicyInForce[] {
  return (rules.users?.names ?? []).flatMap((sub) => {
    const match = { iss: USER_ISSUER, sub };
    const user = (claims?.["sub"] ?? sub) === sub && userOf(rules, { ...match, ...claims });
    if (!user) return [];
    const { namespace } = user;
    const scope = [namespace, ...namespacesOfPolicies(rules.policies, match)];
    const lost = lostNamespaces(rules, { iss: LOGIN_ISSUERS, sub });
    const allowing = user.grants.filter((grant) =>
      confine([grant], scope, lost).grants.some((one) => allows(one, action)),
    );
    if (allowing.length === 0) return [];
    const grants = allowing.filter(isPrefixGrant).map(toGrant);
    return [{ name: `(roles of ${sub})`, match, ...(namespace && { namespace }), grants }];
  });
}

/** Lists the removed rules that still confine their clients, each like a policy without grants. */
function lostRules({ bindings }: AuthRules, claims: Claims | null): PolicyInForce[] {
  return (bindings?.lost ?? [])
    .filter((rule) => claims === null || matchesPolicy(rule, claims))
    .map(({ name, match, namespace = "" }) => ({
      name: `(removed ${name})`,
      match,
      namespace,
      grants: [],
    }));
}

/**
 * Lists the matching rules.
 * @throws ApiError INVALID_PARAMETER if the issuer is ambiguous
 */
export function effectiveRules(
  rules: AuthRules,
  { action, as }: RulesFilter,
): Omit<AccessRules, "quotas"> {
  const claims = as === null ? null : withIssuer(as, rules);
  const issuer = claims?.["iss"];
  const issuers = issuer === undefined ? undefined : [issuer].flat();
  const lost = claims === null ? [] : lostNamespaces(rules, claims);
  const policies = rules.policies.policies.flatMap((policy): PolicyInForce[] => {
    if (claims !== null && !matchesPolicy(policy, claims)) return [];
    const { name, match, namespace, limits } = policy;
    const scope =
      claims === null
        ? [namespace]
        : [userOf(rules, claims)?.namespace, ...namespacesOfPolicies(rules.policies, claims)];
    const grants = policy.grants.filter(
      (grant) =>
        action === null || confine([grant], scope, lost).grants.some((one) => allows(one, action)),
    );
    if (action !== null && grants.length === 0) return [];
    const warning = findUnmatchableReason(policy, rules, issuers);
    const shown = {
      name,
      match,
      ...(namespace && { namespace }),
      grants: grants.map(toGrant),
      limits,
    };
    return [warning === null ? shown : { ...shown, warning }];
  });
  if (action !== null) policies.push(...rolesAllowing(rules, action, claims));
  else policies.push(...lostRules(rules, claims));
  const keys = rules.keys.filter(
    (key) =>
      (action === null || key.grants === "trusted") && issuers?.includes(key.issuer) !== false,
  );
  return { policies, keys: keys.map(describeKey) };
}
