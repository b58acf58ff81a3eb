/**
 * A store is one KVCluster, or a parent and one KVCluster for each further shard. The parent is
 * shard 0. It has everything that the shards share, and it owns their objects too, so deleting a
 * shard's KVCluster stops no pod (docs/adr/0014-shards-on-kubernetes.md).
 */
import type { KVCluster } from "./api/types.ts";
import { type ChildNames, childNames, STORE_LABEL, shardName } from "./names.ts";

/** Reports whether the operator created this KVCluster for a shard other than shard 0. */
export function isShard({ spec }: KVCluster): boolean {
  return spec.shardOf !== undefined;
}

/** Returns the KVCluster that the user created: the given one, or its parent. */
export function storeOf({ metadata, spec }: KVCluster): { name: string; uid: string } {
  const { name, uid } = spec.shardOf ?? metadata;
  return { name, uid };
}

/** Whether this KVCluster is shard 0 of a sharded store, according to its spec or status. */
export function hasSharding({ spec, status }: KVCluster): boolean {
  return spec.sharding !== undefined || status?.sharding !== undefined;
}

/** Returns the time that identifies the restore of all of a parent's shards. */
export function restoreTimeOf({ metadata, status }: KVCluster): string {
  return status?.sharding?.restoreTime ?? metadata.creationTimestamp;
}

/** Identifies the restore that a claim was created for. A shard's outlasts its parent's UID. */
export function restoreIdOf(cluster: KVCluster): string {
  return cluster.spec.shardOf?.restoreTime ?? storeOf(cluster).uid;
}

/** Returns the value of the nodes' setting `sharding.shard`, or null if it isn't set. */
export function shardNumberOf(cluster: KVCluster): number | null {
  return cluster.spec.shardOf?.number ?? (hasSharding(cluster) ? 0 : null);
}

/** Returns the KVCluster names of all current and planned shards, including this one. */
export function shardNames({ metadata, spec, status }: KVCluster): readonly string[] {
  const highest = status?.sharding?.shards.at(-1)?.number ?? 0;
  const length = Math.max(spec.sharding?.shards ?? 1, highest + 1);
  return Array.from({ length }, (_, number) => shardName(metadata.name, number));
}

/** Returns the names of a KVCluster's objects. A shard has four of its own, and shares the rest. */
export function namesOf(cluster: KVCluster): ChildNames {
  const own = childNames(cluster.metadata.name);
  if (!isShard(cluster)) return own;
  const { statefulSet, headlessService, configMap, podDisruptionBudget } = own;
  const shared = childNames(storeOf(cluster).name);
  return { ...shared, statefulSet, headlessService, configMap, podDisruptionBudget };
}

/** The parent's objects that a shard reads, as `KIND/NAME`. */
export function sharedChildren(cluster: KVCluster): readonly string[] {
  if (!isShard(cluster)) return [];
  const { clientService, accessConfigMap, caConfigMap } = namesOf(cluster);
  return [`Service/${clientService}`, `ConfigMap/${accessConfigMap}`, `ConfigMap/${caConfigMap}`];
}

/** Labels that select the nodes of all shards. */
export function storeLabels(cluster: KVCluster): Readonly<Record<string, string>> {
  return { "app.kubernetes.io/name": "kvcluster", [STORE_LABEL]: storeOf(cluster).name };
}
