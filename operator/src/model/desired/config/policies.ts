/**
 * `spec.auth.policies` as the node's policies file has them. Every policy names its issuer exactly,
 * so that nobody is granted anything because another issuer calls somebody by the same name.
 */
import type { Policy, PolicyFile } from "@kvcluster/protocol";
import type { PolicySpec } from "../../api/types.ts";
import type { DesiredInputs } from "../inputs.ts";
import { hasUsablePrefix, policyFault } from "./policy-error.ts";

type Match = Policy["match"];
type PolicyInputs = Pick<DesiredInputs, "cluster" | "issuer">;

/** A star at the end of a value matches any rest; in a name it must be a plain star. */
function literal(name: string): string {
  return name.replace(/\*$/, "\\*");
}

/** Claims of service accounts (Kubernetes, "Bound service account tokens"). */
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

/** One policy of the spec is up to three of the file: any of its parts is enough. */
function policiesOf(spec: PolicySpec, namespace: string, issuer: Match["iss"] | null): Policy[] {
  const { claims, limits } = spec;
  const grants = spec.grants.map(({ prefix, verbs }) => ({ prefix, verbs }));
  const named = (part: string, match: Match): Policy => ({
    name: `${spec.name}/${part}`,
    match,
    grants,
    ...(limits === undefined ? {} : { limits }),
  });
  const claimsIssuer = claims?.issuer ?? issuer;
  return [
    ...(issuer === null
      ? []
      : serviceAccountMatches(spec, namespace).map(([part, match]) =>
          named(part, { ...match, iss: issuer }),
        )),
    ...(claims === undefined || claimsIssuer === null
      ? []
      : [named("claims", { ...claims.match, iss: claimsIssuer })]),
  ];
}

/** Policies for service accounts are left out while the API server's issuer is unknown. */
export function policyFile({ cluster, issuer }: PolicyInputs): PolicyFile {
  const { metadata, spec } = cluster;
  const issuers = issuer.type === "known" ? issuer.issuers : [];
  const own = issuers.length > 1 ? issuers : (issuers[0] ?? null);
  const quotas = spec.auth.quotas.filter(hasUsablePrefix);
  return {
    ...(quotas.length === 0 ? {} : { quotas }),
    policies: spec.auth.policies
      .filter((policy) => policyFault(policy) === null)
      .flatMap((policy) => policiesOf(policy, metadata.namespace, own)),
  };
}
