/** The other KVClusters of a sharded store: a parent's shards, or a shard's parent. */
import {
  CLUSTER_LABEL,
  decodeKVCluster,
  hasSharding,
  INSTANCE_LABEL,
  type KVCluster,
  type Observed,
  type ObservedShard,
  POD_SELECTOR,
  restoreTimeOf,
  SHARDS_MAX,
  shardName,
} from "../../model/index.ts";
import type { ReadMode } from "../../reconcile/index.ts";
import type { Caches } from "../cache/caches.ts";
import type { KubeConnection } from "../client/connection.ts";
import { type LiveObject, labelOf } from "../client/decode-json.ts";
import { KubeError } from "../client/kube-error.ts";
import { readObject } from "../client/objects.ts";
import { requireWhole } from "../client/oversized.ts";
import { listObjects } from "../client/page-list.ts";
import { type Resource, resources } from "../client/resources.ts";
import { observeClaim } from "./claim.ts";
import { observePod } from "./pod.ts";

/**
 * Decodes a live KVCluster.
 * @throws KubeError malformed if it violates the checked CRD schema
 */
export function decodeCluster(live: LiveObject | null): KVCluster | null {
  if (live === null) return null;
  const decoded = decodeKVCluster(requireWhole(live));
  if (decoded.type === "cluster") return decoded.cluster;
  const { namespace, name } = live.metadata;
  throw new KubeError("malformed", `KVCluster ${namespace}/${name}: ${decoded.why}`);
}

interface Parts {
  readonly connection: KubeConnection;
  readonly caches: Caches;
}

/** Reads a KVCluster's shards, or a shard's parent. */
export async function observeRelatives(
  parts: Parts,
  cluster: KVCluster,
  mode: ReadMode,
): Promise<Pick<Observed, "shards" | "parent">> {
  const { connection, caches } = parts;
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
  const names = Array.from({ length: SHARDS_MAX - 1 }, (_, at) => shardName(metadata.name, at + 1));
  const source = mode === "cached" ? caches : await readShards(parts, namespace, names);
  const shards = names.map((name, at): ObservedShard => {
    const key = { namespace, name };
    const owner = { metadata: { ...metadata, name }, spec };
    const restoreId = restoreTimeOf(cluster);
    return {
      number: at + 1,
      cluster: decodeCluster(source.cluster(key)),
      children: source.childrenOf(key),
      pods: source.podsOf(key).flatMap((pod) => observePod(name, pod) ?? []),
      claims: source.claimsOf(key).flatMap((claim) => observeClaim(owner, claim, restoreId) ?? []),
    };
  });
  return { shards };
}

/** Reads the shards' KVClusters, StatefulSets, pods and claims from the API server. */
async function readShards(
  { connection, caches }: Parts,
  namespace: string,
  names: readonly string[],
): Promise<Pick<Caches, "cluster" | "childrenOf" | "podsOf" | "claimsOf">> {
  const ofPods = `${POD_SELECTOR},${INSTANCE_LABEL} in (${names.join()})`;
  const list = (resource: Resource, labelSelector: string) =>
    listObjects(connection, { resource, namespace, labelSelector });
  const [clusters, sets, pods, claims] = await Promise.all([
    listObjects(connection, { resource: resources.kvCluster, namespace, isShared: true }),
    list(resources.statefulSet, `${CLUSTER_LABEL} in (${names.join()})`),
    list(resources.pod, ofPods),
    list(resources.claim, ofPods),
  ]);
  return {
    cluster: ({ name }) => clusters.objects.find((one) => one.metadata.name === name) ?? null,
    childrenOf: (key) => [
      ...caches.childrenOf(key).filter(({ kind }) => kind !== resources.statefulSet.kind),
      ...sets.objects.filter((set) => labelOf(set, CLUSTER_LABEL) === key.name),
    ],
    podsOf: ({ name }) => pods.objects.filter((pod) => labelOf(pod, INSTANCE_LABEL) === name),
    claimsOf: ({ name }) => claims.objects.filter((one) => labelOf(one, INSTANCE_LABEL) === name),
  };
}
