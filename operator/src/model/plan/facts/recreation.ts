/**
 * State that survives when the KVCluster or its StatefulSet is deleted and created again.
 * docs/operations/recreate.md lists every object.
 */
import type { SavedStatus } from "../../api/saved-status.ts";
import type { KVClusterStatus } from "../../api/types.ts";
import type { Observed } from "../../observed.ts";
import { isBeingDeleted, resumesRestore, storeViewsOf } from "./store-views.ts";

/**
 * The status that an earlier KVCluster of this name saved on its retained claims. Null if there is
 * none, and once this KVCluster has recorded a cluster ID of its own.
 */
export function inheritedStatus({ cluster, claims }: Observed): SavedStatus | null {
  if (cluster.status?.clusterId !== undefined) return null;
  // Use the first volume claim with a saved status. It's updated first, so it's the newest.
  const claim = claims.find((one) => !isBeingDeleted(one) && one.savedStatus !== undefined);
  return claim?.savedStatus ?? null;
}

/**
 * Fills a recreated KVCluster's status from the copy saved on its volume claims. The cluster ID
 * must come from the nodes, as the user may have replaced the data. If the data was replaced, only
 * the image and the last restart time are copied.
 */
export function withInheritedStatus(observed: Observed): Observed {
  const { cluster } = observed;
  if (cluster.status?.clusterId !== undefined) return observed;
  const {
    clusterId: savedId,
    restore,
    joined: _j,
    namespace: _n,
    ...saved
  } = inheritedStatus(observed) ?? {};
  const plan = restore !== undefined && resumesRestore(observed) ? { restore } : {};
  const status = { ...saved, ...plan, ...cluster.status };
  const withStatus = (one: KVClusterStatus): Observed => ({
    ...observed,
    cluster: { ...cluster, status: one },
  });
  // Drop the status fields saved from a deleted KVCluster, unless the nodes hold the same store.
  const { recoveredFrom: _f, replacements: _s, replacing: _r, storageMove: _m, ...rest } = status;
  if (savedId === undefined) return cluster.status === undefined ? observed : withStatus(rest);
  if ((storeViewsOf(observed).clusterId ?? savedId) === savedId) return withStatus(status);
  // The data is a different store's, so drop the saved status of the old store's encryption keys.
  const { encryption: _e, ...ofPods } = rest;
  return withStatus(ofPods);
}

/** The last `kubectl rollout restart`. The status remembers it while there is no StatefulSet. */
export function restartedAtOf({
  cluster,
  statefulSet,
}: Pick<Observed, "cluster" | "statefulSet">): string | undefined {
  return statefulSet?.restartedAt ?? cluster.status?.restartedAt;
}
