/**
 * The spec that the planner acts on: the user's, combined with the annotations and with what the
 * status has recorded. A GitOps sync reverts edits of the spec, so requests from outside of Git are
 * annotations. The result is never written back (docs/operations/gitops.md).
 */
import type { KVCluster, KVClusterSpec } from "../../api/types.ts";
import { HIBERNATE_ANNOTATION, PROMOTE_ANNOTATION } from "../../names.ts";
import type { Observed, ObservedPlanPod } from "../../observed.ts";
import { isShard } from "../../store.ts";

export function withEffectiveSpec(observed: Observed): Observed {
  const { cluster } = observed;
  // A shard's spec is derived from its parent's effective spec, so it's already complete.
  if (isShard(cluster)) return observed;
  const replicas = hasHibernateAnnotation(cluster) ? 0 : cluster.spec.replicas;
  const spec = { ...cluster.spec, replicas, bootstrap: bootstrapOf(observed) };
  return { ...observed, cluster: { ...cluster, spec } };
}

export function hasHibernateAnnotation({ metadata }: KVCluster): boolean {
  return metadata.annotations?.[HIBERNATE_ANNOTATION] === "true";
}

/** Names what has stopped the nodes of a hibernated cluster. */
export function whyHibernated(cluster: KVCluster): string {
  const isAnnotated = !isShard(cluster) && hasHibernateAnnotation(cluster);
  return isAnnotated ? `the annotation ${HIBERNATE_ANNOTATION} is true` : "spec.replicas is 0";
}

/** Returns `spec.bootstrap` with the requested promotion. It's empty once all shards exist. */
function bootstrapOf({ cluster, planPod }: Observed): KVClusterSpec["bootstrap"] {
  const { metadata, spec, status } = cluster;
  if (status?.clusterId !== undefined && status.sharding?.unrestored === undefined) return {};
  const { restore } = spec.bootstrap;
  if (restore?.archive?.follow !== true) return spec.bootstrap;
  const requests = [
    restore.archive.promote,
    metadata.annotations?.[PROMOTE_ANNOTATION],
    // A promotion can't be withdrawn once it's planned, because the old primary is fenced.
    status?.restore?.lostSecondsMax === undefined ? undefined : "Planned",
    planPod == null || planPod.isLeaving ? undefined : promotionOf(planPod),
  ];
  const promote = (["Forced", "Planned"] as const).find((mode) => requests.includes(mode));
  if (promote === undefined) return spec.bootstrap;
  return { restore: { ...restore, archive: { ...restore.archive, promote } } };
}

/** Returns the promotion for which a pod may have fenced the old primary, unknown to the status. */
function promotionOf({ isForced, outcome }: ObservedPlanPod): "Forced" | "Planned" | undefined {
  if (isForced === true) return "Forced";
  const isPromoted = outcome.type === "planned" && outcome.result.lostSecondsMax !== undefined;
  return isPromoted ? "Planned" : undefined;
}
