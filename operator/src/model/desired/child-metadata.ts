/** Metadata that every child has: name, labels, and the KVCluster as its controller. */
import type { KVCluster } from "../api/types.ts";
import { API_GROUP, API_VERSION, childLabels } from "../names.ts";
import type { KubeObject, OwnerReference } from "../observed.ts";
import { keepAnnotations } from "../pruning.ts";

type Metadata = KubeObject["metadata"];

/** Makes an object go when the KVCluster goes, and tells who reconciles it. */
export function controllerRef({ metadata }: KVCluster): OwnerReference {
  return {
    apiVersion: `${API_GROUP}/${API_VERSION}`,
    kind: "KVCluster",
    name: metadata.name,
    uid: metadata.uid,
    controller: true,
    blockOwnerDeletion: true,
  };
}

/** What a child adds to the metadata of all. Ours win over labels that a user adds. */
export interface MetadataExtras {
  readonly labels?: Readonly<Record<string, string>>;
  readonly annotations?: Readonly<Record<string, string>>;
}

export function childMetadata(
  cluster: KVCluster,
  name: string,
  { labels = {}, annotations = {} }: MetadataExtras = {},
): Metadata {
  return {
    name,
    namespace: cluster.metadata.namespace,
    labels: { ...labels, ...childLabels(cluster.metadata.name) },
    ...(Object.keys(annotations).length === 0 ? {} : { annotations }),
    ownerReferences: [controllerRef(cluster)],
  };
}

/** Generated Secrets and the CA are deleted with the KVCluster only if its data is. */
export function isOwnedByRetention({ spec }: KVCluster): boolean {
  return spec.storage.retention.whenDeleted === "Delete";
}

/** Metadata of an object that outlives the KVCluster if `retention.whenDeleted` is `Retain`. */
export function retainedMetadata(cluster: KVCluster, name: string): Metadata {
  const owned = childMetadata(cluster, name, { annotations: keepAnnotations() });
  const { ownerReferences: _, ...unowned } = owned;
  return isOwnedByRetention(cluster) ? owned : unowned;
}
