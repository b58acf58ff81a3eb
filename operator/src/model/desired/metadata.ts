/**
 * Names, labels, annotations and owner references of a KVCluster's objects. Volume claims and
 * Secrets are patched instead of applied: other controllers create them too, and their additions
 * must stay.
 */

import { isFromOtherCluster, readSavedStatus, saveStatus } from "../api/saved-status.ts";
import type { KVCluster } from "../api/types.ts";
import type { KubeObject, OwnerReference } from "../kube-object.ts";
import { API_GROUP, API_VERSION, childLabels } from "../names.ts";
import type { ObservedClaim } from "../observed.ts";
import { storeOf } from "../store.ts";
import { keepAnnotations } from "./argo-cd.ts";
import { differencesFrom } from "./difference.ts";

type Metadata = KubeObject["metadata"];

/** The owner reference that makes the KVCluster, or a shard's parent, an object's controller. */
export function controllerRef(cluster: KVCluster): OwnerReference {
  return {
    apiVersion: `${API_GROUP}/${API_VERSION}`,
    kind: "KVCluster",
    ...storeOf(cluster),
    controller: true,
    blockOwnerDeletion: true,
  };
}

/** Extra labels and annotations of one child. The operator's labels override the user's. */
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

type Texts = Readonly<Record<string, string>>;

/**
 * Returns a claim's desired metadata.
 * @param present the claim's current annotations
 */
export function claimMetadata(
  { spec }: KVCluster,
  present: Texts = {},
): { readonly labels: Texts; readonly annotations: Texts } {
  const { labels = {}, annotations = {} } = spec.storage;
  const kept = keepAnnotations({ ...present, ...annotations });
  return { labels, annotations: { ...annotations, ...kept } };
}

/** Returns only the desired metadata of a live claim or Secret, as a partial object. */
export function keptMetadata(cluster: KVCluster, live: KubeObject): KubeObject {
  const { apiVersion, kind, metadata } = live;
  const { name, namespace, annotations } = metadata;
  const wanted =
    kind === "PersistentVolumeClaim"
      ? claimMetadata(cluster, annotations)
      : { annotations: keepAnnotations(annotations) };
  return { apiVersion, kind, metadata: { name, namespace, ...wanted } };
}

/** Returns the labels and annotations to patch into a volume claim or a Secret. */
export function patchedMetadata(cluster: KVCluster, live: KubeObject): KubeObject {
  const kept = keptMetadata(cluster, live);
  if (live.kind !== "PersistentVolumeClaim") return kept;
  const annotations = { ...kept.metadata.annotations, ...statusToSave(cluster, live) };
  return { ...kept, metadata: { ...kept.metadata, annotations } };
}

/**
 * Returns the annotation that saves the status on a volume claim. If the claim has another
 * cluster's status and no member uses it, it returns none, to keep that sign of foreign data.
 */
function statusToSave(cluster: KVCluster, { metadata }: KubeObject): Texts {
  const saved = readSavedStatus(metadata.annotations);
  const isUsed = cluster.status?.members?.some(({ name }) => metadata.name.endsWith(`-${name}`));
  const isForeign = saved !== null && isFromOtherCluster(saved, cluster) && isUsed !== true;
  // A copy's claims keep naming the original's namespace.
  const isCopy =
    saved?.clusterId === cluster.status?.clusterId &&
    (saved?.namespace ?? metadata.namespace) !== metadata.namespace;
  return isForeign || isCopy ? {} : saveStatus(cluster);
}

/** Returns the status saved in a claim's annotation, and how it differs from the current one. */
export function observeSavedStatus(
  cluster: KVCluster,
  claim: KubeObject,
): Pick<ObservedClaim, "savedStatus" | "unsaved"> {
  const { apiVersion, kind, metadata } = claim;
  const { name, namespace } = metadata;
  const wanted = {
    apiVersion,
    kind,
    metadata: { name, namespace, annotations: statusToSave(cluster, claim) },
  };
  const savedStatus = readSavedStatus(metadata.annotations);
  const unsaved = differencesFrom(wanted, claim);
  return {
    ...(savedStatus === null ? {} : { savedStatus }),
    ...(unsaved.length === 0 ? {} : { unsaved }),
  };
}
