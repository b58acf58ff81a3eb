/**
 * State that survives when the KVCluster or its StatefulSet is deleted and created again.
 * docs/operations/recreate.md lists every object.
 */
import type { SavedStatus } from "../../api/saved-status.ts";
import type { KVClusterStatus } from "../../api/types.ts";
import type { Observed } from "../../observed.ts";
import { isBeingDeleted, storeViewsOf } from "./store-views.ts";

/**
 * The status that an earlier KVCluster of this name saved on its retained claims. Null if there is
 * none, and once this KVCluster has recorded a cluster ID of its own.
 */
export function inheritedStatus({ cluster, claims }: Observed): SavedStatus | null {
  if (cluster.status?.clusterId !== undefined) return null;
  // The operator updates claims in this order, so the first copy is the newest.
  const claim = claims.find((one) => !isBeingDeleted(one) && one.savedStatus !== undefined);
  return claim?.savedStatus ?? null;
}

/**
 * Fills the gaps in a recreated KVCluster's status. The cluster ID still has to come from the
 * nodes: the user may have replaced the data on purpose. If so, only the image and the last
 * restart are inherited.
 */
export function withInheritedStatus(observed: Observed): Observed {
  const { cluster } = observed;
  if (cluster.status?.clusterId !== undefined) return observed;
  const { clusterId: savedId, ...saved } = inheritedStatus(observed) ?? {};
  const status = { ...saved, ...cluster.status };
  const withStatus = (one: KVClusterStatus): Observed => ({
    ...observed,
    cluster: { ...cluster, status: one },
  });
  // Drop the inherited fields that are valid only if the nodes still hold the same store.
  const { recoveredFrom: _f, replacements: _s, replacing: _r, storageMove: _m, ...rest } = status;
  if (savedId === undefined) return cluster.status === undefined ? observed : withStatus(rest);
  if ((storeViewsOf(observed).clusterId ?? savedId) === savedId) return withStatus(status);
  // Drop the inherited encryption status too, because it describes the earlier store's keys.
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
