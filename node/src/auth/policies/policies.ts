/**
 * The policies file: which verified claims get which grants. It adds rights and never takes any
 * away; claims that no policy matches get nothing.
 */
import {
  type ClientLimits,
  clientLimitNames,
  findNamespaceProblem,
  type Grant,
  type Policy,
  policyFileSchema,
  type Quota,
} from "@kvcluster/protocol";
import { type Document, isMap, isScalar, parseDocument as parseYaml, visit } from "yaml";
import { AuthConfigurationError } from "../failures.ts";
import { isJsonObject, type JsonObject } from "../tokens/jws.ts";
import { compileGrant, findPrefixProblem, type KeyGrant } from "./grants.ts";
import { createChecker } from "./schema-check.ts";

/** The `iss` that policies match for clients that authenticate with a certificate. */
export const CERTIFICATE_ISSUER = "client-certificate";

interface ClaimMatcher {
  readonly path: readonly string[];
  readonly exact: ReadonlySet<string>;
  /** The prefixes to match, taken from the policy's values that end in `*`. */
  readonly prefixes: readonly string[];
}

export interface CompiledPolicy {
  readonly name: string;
  /** The policy's `match` section, as written in the file. */
  readonly match: Policy["match"];
  readonly matchers: readonly ClaimMatcher[];
  readonly namespace: string | undefined;
  /** The grants as written, relative to the client's namespace if it has one. */
  readonly grants: readonly KeyGrant[];
  readonly limits: ClientLimits;
}

/** All policies of one file, compiled for matching. */
export interface PolicySet {
  readonly policies: readonly CompiledPolicy[];
  readonly quotas: readonly Quota[];
  /** The namespaces that no longer confine their former clients. See bindings.ts. */
  readonly releasedNamespaces?: readonly string[];
}

export const noPolicies: PolicySet = { policies: [], quotas: [] };

/** Maximum segments of a dotted claim name. It exceeds real claims, and bounds the lookups. */
const PATH_SEGMENTS_MAX = 8;

const fileChecker = createChecker(policyFileSchema);

function compileMatcher(claim: string, accepted: string | readonly string[]): ClaimMatcher {
  const values = typeof accepted === "string" ? [accepted] : accepted;
  const exact = new Set<string>();
  const prefixes: string[] = [];
  for (const value of values) {
    if (value.endsWith("\\*")) exact.add(`${value.slice(0, -2)}*`);
    else if (value.endsWith("*")) prefixes.push(value.slice(0, -1));
    else exact.add(value);
  }
  return { path: claim.split("."), exact, prefixes };
}

function findPolicyProblem(policy: Policy): string | null {
  for (const grant of policy.grants) {
    const problem = findPrefixProblem(grant.prefix);
    if (problem !== null) return problem;
  }
  const problem = policy.namespace === undefined ? null : findNamespaceProblem(policy.namespace);
  if (problem !== null) return problem;
  // Several issuers may be trusted at once: without `iss`, `sub: alice` of any of them would match.
  const issuers = [policy.match["iss"] ?? []].flat();
  if (issuers.length === 0)
    return 'must match on "iss": a subject means nothing without its issuer';
  if (issuers.some((issuer) => issuer.endsWith("*"))) return '"iss" must be exact, without *';
  const deep = Object.keys(policy.match).find((name) => name.split(".").length > PATH_SEGMENTS_MAX);
  return deep === undefined ? null : `claim "${deep}" has more than ${PATH_SEGMENTS_MAX} parts`;
}

function findQuotaProblem({ prefix, keys, bytes }: Quota, before: readonly Quota[]): string | null {
  if (keys === undefined && bytes === undefined) return "set keys, bytes or both";
  if (before.some((one) => one.prefix === prefix)) return "the prefix has more than one quota";
  return findPrefixProblem(prefix);
}

export function compilePolicy(policy: Policy): CompiledPolicy {
  const matchers = Object.entries(policy.match).map(([claim, accepted]) =>
    compileMatcher(claim, accepted),
  );
  const { name, match, namespace, limits = {} } = policy;
  return { name, match, matchers, namespace, grants: policy.grants.map(compileGrant), limits };
}

/**
 * Returns why the text could be a truncated copy of a stricter file, or null. A file may be read
 * while it's written, and YAML has no end marker: `prefix: app/team` begins with `prefix: app`, and
 * a policy without its last claims matches more tokens. JSON and `{…}` end with their bracket.
 */
function findOpenEnd(text: string, document: Document): string | null {
  let problem: string | null = null;
  const report = (why: string): symbol => {
    problem = why;
    return visit.BREAK;
  };
  visit(document, {
    Scalar: (_key, { range }) => {
      const [start, end] = range ?? [0, 0];
      if (end === text.length) return report("the last line must end with a line break");
      const isOneLine = !text.slice(start, end).includes("\n");
      return isOneLine ? undefined : report("a value must be on one line");
    },
    Map: (_key, map) => {
      const last = map.items.at(-1);
      const isOpen = map.flow !== true && isMap(last?.value) && last.value.flow !== true;
      return isOpen && isScalar(last.key) && last.key.value === "match"
        ? report('"match" must not be the last field of a policy: write "grants" after it')
        : undefined;
    },
  });
  return problem;
}

function parseDocument(text: string, source: string): unknown {
  try {
    // This parses JSON too. Duplicate keys are an error, and alias limits prevent YAML bombs.
    const document = parseYaml(text, { uniqueKeys: true, schema: "core" });
    // Treat YAML warnings as errors, or an unknown tag would be silently ignored.
    const [problem] = [...document.errors, ...document.warnings];
    if (problem !== undefined) throw problem;
    const openEnd = findOpenEnd(text, document);
    if (openEnd !== null) throw new Error(openEnd);
    return document.toJS({ maxAliasCount: 32 });
  } catch (cause) {
    // Keep the message's first line, with the error and its location. The rest is an excerpt.
    const [why = ""] = (cause instanceof Error ? cause.message : String(cause)).split("\n", 1);
    throw new AuthConfigurationError(`${source}: ${why}`, { cause });
  }
}

/**
 * Parses a policies file. `source` names it in messages.
 * @throws AuthConfigurationError saying where and what is wrong; nothing of a bad file is used
 */
export function parsePolicies(text: string, source: string): PolicySet {
  const document = parseDocument(text, source);
  if (!fileChecker.isValid(document)) {
    throw new AuthConfigurationError(`${source}: ${fileChecker.describeError(document)}`);
  }
  const names = new Set<string>();
  for (const policy of document.policies) {
    if (names.has(policy.name)) {
      throw new AuthConfigurationError(`${source}: two policies are named "${policy.name}"`);
    }
    names.add(policy.name);
    const problem = findPolicyProblem(policy);
    if (problem !== null) {
      throw new AuthConfigurationError(`${source}: policy "${policy.name}": ${problem}`);
    }
  }
  const { quotas = [], releasedNamespaces = [] } = document;
  for (const [at, quota] of quotas.entries()) {
    const problem = findQuotaProblem(quota, quotas.slice(0, at));
    if (problem !== null) {
      throw new AuthConfigurationError(`${source}: quota "${quota.prefix}": ${problem}`);
    }
  }
  return { policies: document.policies.map(compilePolicy), quotas, releasedNamespaces };
}

/**
 * Every value that a dotted claim name can mean: `a.b.c` may be the claim `a.b.c`, `c` in `a.b`,
 * `b.c` in `a` or `c` in `b` in `a`, because names like `kubernetes.io` have dots of their own.
 */
function findClaimValues(claims: JsonObject, path: readonly string[]): readonly unknown[] {
  const found: unknown[] = [];
  for (let length = path.length; length > 0; length -= 1) {
    const name = path.slice(0, length).join(".");
    if (!Object.hasOwn(claims, name)) continue;
    const value = claims[name];
    if (length === path.length) found.push(value);
    else if (isJsonObject(value)) found.push(...findClaimValues(value, path.slice(length)));
  }
  return found;
}

function matchesScalar(matcher: ClaimMatcher, value: unknown): boolean {
  if (typeof value === "string") {
    return matcher.exact.has(value) || matcher.prefixes.some((prefix) => value.startsWith(prefix));
  }
  // `email_verified: "true"` in a file matches the boolean, and wildcards match only strings.
  // Unsafe integers never match: the parser has rounded them, so several users' IDs may be equal.
  const isExact = typeof value === "boolean" || Number.isSafeInteger(value);
  return isExact && matcher.exact.has(`${value}`);
}

function matchesClaim(matcher: ClaimMatcher, claims: JsonObject): boolean {
  const values = findClaimValues(claims, matcher.path);
  // An ambiguous claim name matches nothing, so that an added claim can't shadow another.
  if (values.length !== 1) return false;
  const [value] = values;
  return Array.isArray(value)
    ? value.some((item) => matchesScalar(matcher, item))
    : matchesScalar(matcher, value);
}

export function matchesPolicy({ matchers }: CompiledPolicy, claims: JsonObject): boolean {
  return matchers.every((matcher) => matchesClaim(matcher, claims));
}

/** Returns the grants of every policy that matches the verified `claims`. */
export function grantsOfPolicies(set: PolicySet, claims: JsonObject): readonly KeyGrant[] {
  return set.policies
    .filter((policy) => matchesPolicy(policy, claims))
    .flatMap((policy) => policy.grants);
}

/** Returns the namespace of every policy that matches the verified `claims`, for `confine`. */
export function namespacesOfPolicies(
  set: Pick<PolicySet, "policies">,
  claims: JsonObject,
): readonly string[] {
  return set.policies.flatMap((policy) =>
    policy.namespace !== undefined && matchesPolicy(policy, claims) ? [policy.namespace] : [],
  );
}

/** Returns a client's limits. If several policies match, each limit gets its highest value. */
export function limitsOfPolicies(set: PolicySet, claims: JsonObject): ClientLimits {
  const highest: { -readonly [Name in keyof ClientLimits]: ClientLimits[Name] } = {};
  for (const policy of set.policies) {
    if (!matchesPolicy(policy, claims)) continue;
    for (const name of clientLimitNames) {
      const limit = policy.limits[name];
      if (limit !== undefined) highest[name] = Math.max(highest[name] ?? 0, limit);
    }
  }
  return highest;
}

/** Compiles the grants of a `kv` claim, which must already be valid under the protocol's schema. */
export function compileClaimGrants(grants: readonly Grant[]): readonly KeyGrant[] | string {
  for (const grant of grants) {
    const problem = findPrefixProblem(grant.prefix);
    if (problem !== null) return problem;
  }
  return grants.map(compileGrant);
}
