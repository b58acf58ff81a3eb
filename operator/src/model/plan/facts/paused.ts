/** Decides when a KVCluster is paused, so that the operator only reports its status. */
import { isEdited } from "../../desired/shard.ts";
import type { Observed } from "../../observed.ts";

/** Returns why the operator must not change a cluster, or null if it may. */
export function whyPaused({ cluster, parent }: Observed): string | null {
  const { shardOf, paused } = cluster.spec;
  if (shardOf === undefined) return paused ? "spec.paused is true" : null;
  // Pause a shard whose parent KVCluster is gone, as new objects would be garbage-collected.
  if (parent?.metadata.uid !== shardOf.uid || parent.metadata.deletionTimestamp !== undefined) {
    return `its parent ${shardOf.name} is gone`;
  }
  if (parent.spec.paused) return `spec.paused of ${shardOf.name} is true`;
  return isEdited(cluster) ? `it was edited instead of its parent ${shardOf.name}` : null;
}
