/**
 * State that survives when the KVCluster or its StatefulSet is deleted and created again.
 * docs/operations/recreate.md lists every object.
 */
import type { SavedStatus } from "../../api/saved-status.ts";
import type { Observed } from "../../observed.ts";
import { isGoing } from "./store-views.ts";

/**
 * The status that an earlier KVCluster of this name saved on its retained claims. Null if there is
 * none, and once this KVCluster has recorded a cluster ID of its own.
 */
export function inheritedStatus({ cluster, claims }: Observed): SavedStatus | null {
  if (cluster.status?.clusterId !== undefined) return null;
  // The operator updates claims in this order, so the first copy is the newest.
  const claim = claims.find((one) => !isGoing(one) && one.savedStatus !== undefined);
  return claim?.savedStatus ?? null;
}

/**
 * Fills the gaps in a recreated KVCluster's status. The cluster ID still has to come from the
 * nodes: the user may have replaced the data on purpose.
 */
export function withInheritedStatus(observed: Observed): Observed {
  const inherited = inheritedStatus(observed);
  if (inherited === null) return observed;
  const { clusterId: _, ...fields } = inherited;
  const { cluster } = observed;
  return { ...observed, cluster: { ...cluster, status: { ...fields, ...cluster.status } } };
}

/** The last `kubectl rollout restart`. The status remembers it while there is no StatefulSet. */
export function restartedAtOf({
  cluster,
  statefulSet,
}: Pick<Observed, "cluster" | "statefulSet">): string | undefined {
  return statefulSet?.restartedAt ?? cluster.status?.restartedAt;
}
