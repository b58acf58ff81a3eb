/**
 * Decides which KVUsers a store admits, and with which prefix and quota. Each Kubernetes namespace
 * has a fixed share of the users and the quotas, so its KVUsers never displace another one's.
 */
import type { Quota } from "@kvcluster/protocol";
import { QUOTAS_MAX } from "../../api/auth-schema.ts";
import type { KVCluster, KVUser } from "../../api/types.ts";
import type { Observed, ObservedKVUsers } from "../../observed.ts";

export interface Admitted {
  readonly user: KVUser;
  /** The user's key namespace. Nodes confine all of its grants to it, and give it no `admin`. */
  readonly prefix: string;
  /** Whether it asks for a quota beyond its namespace's share. */
  readonly lacksQuota: boolean;
}

export function admit({ spec }: KVCluster, kvUsers: ObservedKVUsers): readonly Admitted[] {
  const { userNamespaces = [], quotas } = spec.auth;
  const share = Math.floor((QUOTAS_MAX - quotas.length) / userNamespaces.length);
  return userNamespaces.flatMap(({ name, prefix: given, usersMax }) => {
    // An unreadable KVUser keeps its user, so it counts.
    const unreadable = kvUsers.unreadable.filter(({ namespace }) => namespace === name);
    const limited = new Set(quotas.map(({ prefix }) => prefix));
    return kvUsers.valid
      .filter(({ metadata }) => metadata.namespace === name)
      .slice(0, Math.max(0, usersMax - unreadable.length))
      .map((user) => {
        const { keyNamespace = "", quota } = user.spec;
        const prefix = `${given}${keyNamespace}`;
        if (quota !== undefined && limited.size < quotas.length + share) limited.add(prefix);
        return { user, prefix, lacksQuota: quota !== undefined && !limited.has(prefix) };
      });
  });
}

/** Returns the quotas of the spec and of the KVUsers. A prefix gets the lowest of its limits. */
export function allQuotas({ cluster, kvUsers }: Observed): readonly Quota[] {
  const quotas = new Map(cluster.spec.auth.quotas.map((one) => [one.prefix, one]));
  for (const { user, prefix, lacksQuota } of kvUsers ? admit(cluster, kvUsers) : []) {
    if (user.spec.quota === undefined || lacksQuota) continue;
    const lowest = { prefix, ...quotas.get(prefix) };
    for (const unit of ["keys", "bytes"] as const) {
      const limit = user.spec.quota[unit];
      if (limit !== undefined) lowest[unit] = Math.min(limit, lowest[unit] ?? limit);
    }
    quotas.set(prefix, lowest);
  }
  return [...quotas.values()];
}

export function isWatched({ watched }: ObservedKVUsers, namespace: string): boolean {
  return watched.length === 0 || watched.includes(namespace);
}

export function unwatchedErrors({ cluster, kvUsers }: Observed): readonly string[] {
  return (cluster.spec.auth.userNamespaces ?? [])
    .filter(({ name }) => kvUsers !== undefined && !isWatched(kvUsers, name))
    .map(({ name }) => `the operator can't see the KVUsers in ${name}: add it to watchNamespaces`);
}
