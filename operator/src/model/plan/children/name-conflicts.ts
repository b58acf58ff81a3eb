/**
 * Unrelated Secrets and volume claims that have one of our names. They're left alone, and no pod
 * may start, because the StatefulSet would mount them by name.
 */

import { CLUSTER_LABEL, childLabels } from "../../names.ts";
import type { Observed } from "../../observed.ts";
import { storeOf } from "../../store.ts";

/** Returns advice on objects that block a needed name. It never suggests deleting them. */
export function nameConflicts({ cluster, unmanaged }: Observed): readonly string[] {
  const { name } = cluster.metadata;
  return [...unmanaged].sort().map((key) => {
    const [kind = "", object = ""] = key.split("/");
    const labels = Object.entries(
      kind === "Secret" ? { [CLUSTER_LABEL]: storeOf(cluster).name } : childLabels(name),
    );
    const command = labels.map(([label, value]) => `${label}=${value}`).join(" ");
    return (
      `${kind} ${object} lacks the label of this KVCluster, so no pod starts with it: if it is ` +
      `meant for ${name}, kubectl label ${kind} ${object} ${command}; if not, delete or rename it`
    );
  });
}
