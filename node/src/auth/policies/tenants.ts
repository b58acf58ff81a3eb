/**
 * Derives the tenants from the access rules. A tenant is a namespace, or the only prefix on which
 * a user or a policy has permissions, if it may write there. Tenants grant nothing. Pure.
 */
import { isUtf8 } from "node:buffer";
import { prefixEnd, type Tenant } from "@kvcluster/protocol";
import type { Confinement } from "./namespaces.ts";
import type { CompiledPolicy } from "./policies.ts";

/** A user or a policy, with its grants. */
export interface Principal extends Pick<Confinement, "grants"> {
  readonly kind: "users" | "policies";
  readonly name: string;
  readonly namespace?: string | undefined;
}

/** Returns the prefix to which a client is confined, or null if there is none. */
export function tenantPrefixOf({
  namespace,
  grants,
}: Pick<Principal, "namespace" | "grants">): string | null {
  if (namespace !== undefined) return namespace;
  const start = grants[0]?.start;
  if (start === undefined || start.length === 0 || !isUtf8(start)) return null;
  const end = prefixEnd(start);
  const isOnePrefix = grants.every(
    (grant) => Buffer.compare(grant.start, start) === 0 && Buffer.compare(grant.end, end) === 0,
  );
  return isOnePrefix ? Buffer.from(start).toString() : null;
}

/** Returns a function that finds the policies that may match a subject, without trying all. */
export function indexBySubject(
  policies: readonly CompiledPolicy[],
  issuers: readonly string[],
): (subject: string) => readonly CompiledPolicy[] {
  const entries = policies
    .filter(({ match }) => [match["iss"] ?? []].flat().some((one) => issuers.includes(one)))
    .flatMap((policy) => {
      const subjects = [policy.match["sub"] ?? "*"].flat();
      const keys = subjects.some((one) => one.endsWith("*")) ? [null] : subjects;
      return keys.map((subject) => ({ subject, policy }));
    });
  const index = Map.groupBy(entries, ({ subject }) => subject);
  return (subject) =>
    [...(index.get(null) ?? []), ...(index.get(subject) ?? [])].map(({ policy }) => policy);
}

function isOwner({ namespace, grants }: Principal): boolean {
  return namespace !== undefined || grants.some(({ verbs }) => verbs.has("write"));
}

function shortName(prefix: string): string {
  let [start, end] = [0, prefix.length];
  while (prefix[start] === "/") start += 1;
  while (prefix[end - 1] === "/") end -= 1;
  return prefix.slice(start, end) || prefix;
}

/** Lists the tenants, sorted by prefix. */
export function findTenants(principals: readonly Principal[]): readonly Tenant[] {
  const byPrefix = Map.groupBy(principals, tenantPrefixOf);
  const prefixes = [...byPrefix].flatMap(([prefix, own]) =>
    prefix !== null && own.some(isOwner) ? [prefix] : [],
  );
  const byName = Map.groupBy(prefixes, shortName);
  return prefixes.sort().map((prefix) => {
    const namesOf = (kind: Principal["kind"]): readonly string[] =>
      (byPrefix.get(prefix) ?? []).filter((one) => one.kind === kind).map(({ name }) => name);
    const name = byName.get(shortName(prefix))?.length === 1 ? shortName(prefix) : prefix;
    return { name, prefix, users: namesOf("users"), policies: namesOf("policies") };
  });
}
