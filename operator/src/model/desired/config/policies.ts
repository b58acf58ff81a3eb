/**
 * Translates `spec.auth.policies` to the node's policies file. Every policy names its issuer, so a
 * subject of the same name at another issuer gets no permissions.
 *
 * The schema allows some policies that a node rejects (node/src/auth/policies/policies.ts). A node
 * doesn't start with such a file, so these policies are omitted and reported.
 */
import {
  findNamespaceProblem,
  type Policy,
  type PolicyFile,
  USER_ISSUER,
} from "@kvcluster/protocol";
import type { KVCluster, PolicySpec, UserSpec } from "../../api/types.ts";
import type { DesiredInputs } from "../inputs.ts";

const PREFIX_BYTES_MAX = 4096;
const CLAIM_PARTS_MAX = 8;
/** Maximum length of a token claim's name in a policy, as YAML limits the length of map keys. */
const CLAIM_CHARACTERS_MAX = 1000;

/** Returns a string's length in UTF-8 bytes. This pure layer has no TextEncoder. */
function bytesOf(text: string): number {
  const sizeOf = (character: string): number => {
    const code = character.codePointAt(0) ?? 0;
    if (code < 0x80) return 1;
    if (code < 0x800) return 2;
    return code < 0x1_0000 ? 3 : 4;
  };
  return [...text].reduce((total, character) => total + sizeOf(character), 0);
}

const prefixError = `a prefix is not UTF-8 or has more than ${PREFIX_BYTES_MAX} bytes: shorten it`;

function hasUsablePrefix({ prefix }: { readonly prefix: string }): boolean {
  return prefix.isWellFormed() && bytesOf(prefix) <= PREFIX_BYTES_MAX;
}

/** Returns what is wrong with a policy and how to fix it, or null if it's valid. */
export function policyError({ grants, claims }: PolicySpec): string | null {
  if (!grants.every(hasUsablePrefix)) return prefixError;
  const names = Object.keys(claims?.match ?? {});
  if (names.some((name) => name.split(".").length > CLAIM_PARTS_MAX)) {
    return `a claim has more than ${CLAIM_PARTS_MAX} parts: use a less nested claim`;
  }
  if (names.some((name) => name.length > CLAIM_CHARACTERS_MAX)) {
    return `a claim's name has more than ${CLAIM_CHARACTERS_MAX} characters: use another claim`;
  }
  return claims?.issuer?.endsWith("*") === true ? "an issuer ends in *: name it exactly" : null;
}

/** Returns a message for each invalid access policy or quota that the operator ignores. */
export function policyErrors({ spec }: KVCluster): readonly string[] {
  return [
    ...spec.auth.policies.flatMap((policy) => {
      const error = policyError(policy);
      return error === null ? [] : [`policy ${policy.name} is ignored: ${error}`];
    }),
    ...(spec.auth.quotas.every(hasUsablePrefix) ? [] : [`a quota is ignored: ${prefixError}`]),
  ];
}

type Match = Policy["match"];
type PolicyInputs = Pick<DesiredInputs, "cluster" | "issuer" | "quotas">;

/** Escapes a name's trailing asterisk, which a policy would otherwise treat as a wildcard. */
function literal(name: string): string {
  return name.replace(/\*$/, "\\*");
}

/** Returns claim matchers for service accounts (Kubernetes, "Bound service account tokens"). */
function serviceAccountMatches(
  policy: PolicySpec,
  namespace: string,
): readonly (readonly [string, Match])[] {
  const { serviceAccounts = [], namespaces = [] } = policy;
  const subjects = serviceAccounts.map(
    (account) => `system:serviceaccount:${account.namespace ?? namespace}:${literal(account.name)}`,
  );
  const spaces = namespaces.map(literal);
  return [
    ...(subjects.length > 0 ? [["service-accounts", { sub: subjects }] as const] : []),
    ...(spaces.length > 0 ? [["namespaces", { "kubernetes.io.namespace": spaces }] as const] : []),
  ];
}

/** Expands a policy of the spec to up to four node policies, one for each kind of subject. */
function policiesOf(spec: PolicySpec, namespace: string, issuer: Match["iss"] | null): Policy[] {
  const { claims, limits, users, namespace: keyPrefix } = spec;
  const grants = spec.grants.map(({ prefix, verbs }) => ({ prefix, verbs }));
  const named = (part: string, match: Match): Policy => ({
    name: `${spec.name}/${part}`,
    match,
    grants,
    ...(keyPrefix === undefined ? {} : { namespace: keyPrefix }),
    ...(limits === undefined ? {} : { limits }),
  });
  const claimsIssuer = claims?.issuer ?? issuer;
  return [
    ...(issuer === null
      ? []
      : serviceAccountMatches(spec, namespace).map(([part, match]) =>
          named(part, { ...match, iss: issuer }),
        )),
    ...(users === undefined ? [] : [named("users", { sub: users, iss: USER_ISSUER })]),
    ...(claims === undefined || claimsIssuer === null
      ? []
      : [named("claims", { ...claims.match, iss: claimsIssuer })]),
  ];
}

/**
 * Repeats a user's namespace in the file that has its grants. The stored user changes at another
 * time, and while it had no namespace, those grants would apply to the whole store.
 */
function confinementOf({ name, namespace }: UserSpec): Policy[] {
  if (namespace === undefined) return [];
  const match = { sub: name, iss: USER_ISSUER };
  return [{ name: `user:${name}/namespace`, match, namespace, grants: [] }];
}

/** Policies for service accounts are left out while the API server's issuer is unknown. */
export function policyFile({ cluster, issuer, quotas: all }: PolicyInputs): PolicyFile {
  const { metadata, spec } = cluster;
  const issuers = issuer.type === "known" ? issuer.issuers : [];
  const own = issuers.length > 1 ? issuers : (issuers[0] ?? null);
  const quotas = (all ?? spec.auth.quotas).filter(hasUsablePrefix);
  const releasedNamespaces = spec.auth.releasedNamespaces?.filter(
    (one) => !findNamespaceProblem(one),
  );
  return {
    ...(releasedNamespaces?.length ? { releasedNamespaces } : {}),
    ...(quotas.length === 0 ? {} : { quotas }),
    policies: spec.auth.policies
      .filter((policy) => policyError(policy) === null)
      .flatMap((policy) => policiesOf(policy, metadata.namespace, own))
      .concat(spec.auth.users.flatMap(confinementOf)),
  };
}
