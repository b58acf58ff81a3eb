/** Finds the KVUsers of a KVCluster. One that can't be read is listed, and never throws. */
import { isKVUser, type KVUser, type ObservedKVUsers } from "../../model/index.ts";
import type { ClusterKey } from "../../reconcile/index.ts";
import { at, type LiveObject, textOf } from "../client/decode-json.ts";

export function clusterOfUser(user: LiveObject): ClusterKey {
  const field = (name: string): string | null => textOf(at(user, "spec", "cluster", name));
  return { namespace: field("namespace") ?? user.metadata.namespace, name: field("name") ?? "" };
}

export function observeKVUsers(
  cluster: ClusterKey,
  all: readonly LiveObject[],
  watched: readonly string[],
): ObservedKVUsers {
  const valid: KVUser[] = [];
  const unreadable: LiveObject["metadata"][] = [];
  for (const user of all) {
    const { namespace, name } = clusterOfUser(user);
    if (namespace !== cluster.namespace || name !== cluster.name) continue;
    if (user.metadata.deletionTimestamp !== undefined) continue;
    if (isKVUser(user)) valid.push(user);
    else unreadable.push(user.metadata);
  }
  const age = ({ metadata }: KVUser): string => `${metadata.creationTimestamp} ${metadata.name}`;
  return { valid: valid.sort((a, b) => age(a).localeCompare(age(b))), unreadable, watched };
}
