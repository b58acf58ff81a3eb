/** Decides when a KVCluster is paused, so that the operator only reports its status. */
import { isEdited } from "../../desired/shard.ts";
import { veleroLabels } from "../../names.ts";
import type { Observed } from "../../observed.ts";

/** Returns why the operator must not change a cluster, or null if it may. */
export function whyPaused(observed: Observed): string | null {
  const { cluster, parent } = observed;
  const { shardOf, paused } = cluster.spec;
  if (shardOf === undefined) return paused ? "spec.paused is true" : whyClaimsAreAwaited(observed);
  // Pause a shard whose parent KVCluster is gone, as new objects would be garbage-collected.
  if (parent?.metadata.uid !== shardOf.uid || parent.metadata.deletionTimestamp !== undefined) {
    return `its parent ${shardOf.name} is gone`;
  }
  if (parent.spec.paused) return `spec.paused of ${shardOf.name} is true`;
  return isEdited(cluster) ? `it was edited instead of its parent ${shardOf.name}` : null;
}

/** Velero skips objects that exist, so the operator must not create empty ones ahead of it. */
function whyClaimsAreAwaited({ cluster, claims }: Observed): string | null {
  const { metadata, spec, status } = cluster;
  if (metadata.labels?.[veleroLabels.restored] === undefined) return null;
  if (status?.clusterId !== undefined || claims.length >= spec.replicas) return null;
  const { name, namespace } = metadata;
  const command = `kubectl -n ${namespace} label kvc ${name} ${veleroLabels.restored}-`;
  const count = `${claims.length} of ${spec.replicas}`;
  return `Velero has restored ${count} volume claims (to go on without the others: ${command})`;
}
