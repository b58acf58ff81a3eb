/** Decides which responses to trust for the cluster ID, the leader and the members. */
import type { ClusterStatus } from "@kvcluster/protocol";
import { archiveRestoreOf, needsNewVolumes } from "../../desired/archive/location.ts";
import { restoreRequestOf, restoreSourceOf } from "../../desired/archive/pods.ts";
import type { NodeView, Observed, ObservedClaim } from "../../observed.ts";
import { isShard } from "../../store.ts";
import { type Leadership, leadershipOf, responseOf } from "./leader.ts";

/** The cluster status that each participating node reported. */
function statusesOf(nodes: readonly NodeView[]): readonly ClusterStatus[] {
  return nodes.flatMap((node) => {
    if (node.type !== "responded" || node.status === null || node.phase === "removed") return [];
    return [node.status];
  });
}

export interface StoreViews extends Leadership {
  /** The cluster ID from the status, or else from the nodes. Null if there is no store yet. */
  readonly clusterId: string | null;
  /** The cluster IDs that the nodes report, if they disagree and the status records none. */
  readonly conflict: readonly string[];
  /** The responses of this cluster's nodes. */
  readonly views: readonly ClusterStatus[];

  /** The response with the highest commit index. */
  readonly newestView: ClusterStatus | null;
}

/** Whether a volume claim is being deleted, or will be garbage-collected as its owner is gone. */
export function isBeingDeleted({ isDeleting, hasDeletedOwner }: ObservedClaim): boolean {
  return isDeleting || hasDeletedOwner === true;
}

/** Whether a deleted parent restored only some shards, and this one asks for the same restore. */
export function resumesRestore({ cluster, claims }: Observed): boolean {
  const saved = claims.find((one) => !isBeingDeleted(one) && one.savedStatus)?.savedStatus;
  const request = saved?.sharding?.restoreRequest;
  return request !== undefined && request === restoreRequestOf(cluster);
}

/** Whether a deleted parent restored only some shards, and this one asks for no restore. */
export function dropsRestore(observed: Observed): boolean {
  const { cluster, claims, shards = [] } = observed;
  if (cluster.spec.bootstrap.restore !== undefined || resumesRestore(observed)) return false;
  const saved = claims.find((one) => !isBeingDeleted(one) && one.savedStatus)?.savedStatus;
  const restored = shards.filter((shard) => shard.claims.some(({ savedStatus }) => savedStatus));
  return (saved?.sharding?.unrestored ?? []).some((one) =>
    restored.every(({ number }) => number !== one),
  );
}

/** Whether a KVCluster without a cluster ID may adopt the store on its existing volumes. */
export function mayUseVolumes(observed: Observed): boolean {
  const { cluster, claims, statefulSet } = observed;
  if (!needsNewVolumes(cluster)) return !dropsRestore(observed);
  const { follow, promote } = archiveRestoreOf(cluster) ?? {};
  if (follow && promote === undefined) return false;
  if (resumesRestore(observed)) return true;
  // Use the existing volumes if this KVCluster's own restore wrote them.
  const own = claims.find((one) => one.isForRestore && !isBeingDeleted(one));
  return own !== undefined && (statefulSet !== null || own.savedStatus !== undefined);
}

/** Returns the nodes whose claims aren't being deleted. Only their cluster ID may be recorded. */
function lastingOf(observed: Observed): readonly NodeView[] {
  if (!mayUseVolumes(observed)) return [];
  const { nodes, pods, claims } = observed;
  const deleted = new Set(claims.filter(isBeingDeleted).map(({ ordinal }) => ordinal));
  const names = new Set(pods.filter(({ ordinal }) => deleted.has(ordinal)).map(({ name }) => name));
  return nodes.filter(({ pod }) => !names.has(pod));
}

/**
 * Whether the restore's volume is for a backup that the spec no longer names, and no node has used
 * it. It may hold that backup already, and the other shards would then restore a different one.
 */
export function hasOutdatedRestore({ cluster, claims, statefulSet }: Observed): boolean {
  const isUsed = cluster.status?.clusterId !== undefined || statefulSet !== null;
  if (isUsed || isShard(cluster) || claims.some((one) => one.savedStatus)) return false;
  const source = claims.find((one) => one.isForRestore && !isBeingDeleted(one))?.restoreSource;
  return source !== undefined && source !== restoreSourceOf(cluster);
}

/** Returns the cluster ID from a finished restore, which exists before any node runs. */
function restoredId(observed: Observed): string | null {
  const outcome = observed.restorePod?.outcome;
  return outcome?.type === "restored" && !hasOutdatedRestore(observed) ? outcome.clusterId : null;
}

export function storeViewsOf(observed: Observed): StoreViews {
  const { cluster, nodes } = observed;
  const recorded = cluster.status?.clusterId ?? restoredId(observed);
  const statuses = statusesOf(recorded === null ? lastingOf(observed) : nodes);
  const found = [...new Set(statuses.map(({ clusterId }) => clusterId))].sort();
  const clusterId = recorded ?? (found.length === 1 ? (found[0] ?? null) : null);
  const views = statuses.filter((status) => status.clusterId === clusterId);
  const newestView = [...views].sort(byKnowledge)[0] ?? null;
  const conflict = recorded === null && found.length > 1 ? found : [];
  return { clusterId, conflict, views, ...leadershipOf(observed, views), newestView };
}

function byKnowledge({ node: a }: ClusterStatus, { node: b }: ClusterStatus): number {
  return b.commitIndex - a.commitIndex || a.id - b.id;
}

/** Whether the leader reports its own rollback, as 0.1.0 does instead of stopping. */
export function reportsRollback(observed: Observed, { leaderView }: StoreViews): boolean {
  if (leaderView === null) return false;
  const { shards = [] } = responseOf(observed, leaderView)?.shards ?? {};
  return shards.some(
    ({ clusterId, rolledBack }) => rolledBack && clusterId === leaderView.clusterId,
  );
}

/**
 * Whether this shard was rolled back to before it joined. Its nodes then know of no store, so only
 * the parent can tell them from those of a new or a recovered shard.
 */
export function hasForgottenStore(observed: Observed, store: StoreViews): boolean {
  const { parent, nodes } = observed;
  const { shards = [] } = parent?.status?.sharding ?? {};
  return (
    shards.some(({ rolledBackId }) => rolledBackId === store.clusterId) &&
    nodes.some(
      (node) => node.type === "responded" && node.status?.node.role === "leader" && node.isDetached,
    ) &&
    !reportsRollback(observed, store)
  );
}
