/** Finds an earlier store's volumes, which nodes would use instead of a restore or a standby. */
import { type ArchiveRestore, needsNewVolumes } from "../../desired/archive/location.ts";
import { shardName } from "../../names.ts";
import type { Observed, ObservedClaim } from "../../observed.ts";
import { isShard } from "../../store.ts";
import { isBeingDeleted, mayUseVolumes } from "../facts/store-views.ts";

function oldClaims(claims: readonly ObservedClaim[]): readonly string[] {
  return claims
    .filter((one) => !one.isForRestore && !one.isSuperseded && !isBeingDeleted(one))
    .map(({ name }) => `pvc/${name}`);
}

function ownObjects({ cluster, statefulSet, claims }: Observed): readonly string[] {
  const sets = statefulSet === null ? [] : [`statefulset/${cluster.metadata.name}`];
  return [...sets, ...oldClaims(claims)];
}

function shardObjects({ cluster, shards = [] }: Observed): readonly string[] {
  return shards.flatMap(({ number, cluster: shard, children, claims }) => {
    const name = shardName(cluster.metadata.name, number);
    const old = oldClaims(claims);
    if (old.length === 0) return [];
    // Advise deleting a leftover KVCluster or StatefulSet, which would recreate the old claims.
    const isOrphan = shard !== null && shard.spec.shardOf?.uid !== cluster.metadata.uid;
    const hasSet = children.some(({ kind }) => kind === "StatefulSet");
    return [
      ...(isOrphan ? [`kvc/${name}`] : []),
      ...(hasSet ? [`statefulset/${name}`] : []),
      ...old,
    ];
  });
}

function deletion({ cluster }: Observed, objects: readonly string[]): string {
  return `kubectl -n ${cluster.metadata.namespace} delete ${objects.join(" ")}`;
}

/** Returns why old volumes block a standby or a point-in-time restore, or null if they don't. */
export function whyVolumesBlock(observed: Observed, restore: ArchiveRestore): string | null {
  if (!needsNewVolumes(observed.cluster) || mayUseVolumes(observed)) return null;
  const objects = [...ownObjects(observed), ...shardObjects(observed)];
  if (objects.length === 0) return null;
  const problem = restore.follow
    ? "a standby never starts on the volumes of an earlier store, which may be outdated"
    : "the volumes of an earlier store exist, so the archive can't be restored";
  const discard = `To ${restore.follow ? "follow" : "restore"} the archive, delete them`;
  // The CRD doesn't let a standby unset `follow` once it has begun to follow.
  const keep =
    restore.follow && observed.cluster.status?.restore !== undefined
      ? "delete the KVCluster with --cascade=orphan, and create it without spec.bootstrap"
      : "remove spec.bootstrap";
  const other = isShard(observed.cluster) ? "" : `. To start with their data instead, ${keep}`;
  return `${problem}. ${discard}: ${deletion(observed, objects)}${other}`;
}

/** Returns an error if shard 0 would be restored while other shards keep an old store's data. */
export function whyShardVolumesBlock(observed: Observed): string | null {
  const objects = shardObjects(observed);
  if (objects.length === 0) return null;
  return (
    "shard 0 has no volumes, but other shards of an earlier store have. Put those of shard 0 " +
    `back, or restore all shards from the archive: ${deletion(observed, objects)}`
  );
}
