/** The other KVClusters of a sharded store: a parent's shards, or a shard's parent. */
import {
  decodeKVCluster,
  hasSharding,
  type KVCluster,
  type Observed,
  type ObservedShard,
  SHARDS_MAX,
  shardName,
} from "../../model/index.ts";
import type { ReadMode } from "../../reconcile/index.ts";
import type { Caches } from "../cache/caches.ts";
import type { KubeConnection } from "../client/connection.ts";
import type { LiveObject } from "../client/decode-json.ts";
import { KubeError } from "../client/kube-error.ts";
import { readObject } from "../client/objects.ts";
import { listObjects } from "../client/page-list.ts";
import { resources } from "../client/resources.ts";
import { observeClaim } from "./claim.ts";
import { observePod } from "./pod.ts";

/** Decodes a live KVCluster. @throws KubeError malformed if it violates the checked CRD schema */
export function decodeCluster(live: LiveObject | null): KVCluster | null {
  if (live === null) return null;
  const decoded = decodeKVCluster(live);
  if (decoded.type === "cluster") return decoded.cluster;
  const { namespace, name } = live.metadata;
  throw new KubeError("malformed", `KVCluster ${namespace}/${name}: ${decoded.why}`);
}

/** Reads a KVCluster's shards, or a shard's parent. Objects that they own come from the cache. */
export async function observeRelatives(
  { connection, caches }: { readonly connection: KubeConnection; readonly caches: Caches },
  cluster: KVCluster,
  mode: ReadMode,
): Promise<Pick<Observed, "shards" | "parent">> {
  const { metadata, spec } = cluster;
  const { namespace } = metadata;
  const resource = resources.kvCluster;
  if (spec.shardOf !== undefined) {
    const key = { namespace, name: spec.shardOf.name };
    const parent = decodeCluster(
      mode === "cached" ? caches.cluster(key) : await readObject(connection, { resource, key }),
    );
    return parent === null ? {} : { parent };
  }
  if (!hasSharding(cluster)) return {};
  const fresh = mode === "cached" ? null : await listObjects(connection, { resource, namespace });
  const shards = Array.from({ length: SHARDS_MAX - 1 }, (_, at): ObservedShard => {
    const name = shardName(metadata.name, at + 1);
    const key = { namespace, name };
    const live = fresh
      ? fresh.objects.find((one) => one.metadata.name === name)
      : caches.cluster(key);
    const owner = { metadata: { ...metadata, name }, spec };
    return {
      number: at + 1,
      cluster: decodeCluster(live ?? null),
      children: caches.childrenOf(key),
      pods: caches.podsOf(key).flatMap((pod) => observePod(name, pod) ?? []),
      claims: caches.claimsOf(key).flatMap((claim) => observeClaim(owner, claim) ?? []),
    };
  });
  return { shards };
}
