/** The next steps for a person whose store has lost its data, or whose restore lacks a key. */
import type { KVCluster } from "../../api/types.ts";
import type { ArchiveRestore } from "../../desired/archive/location.ts";
import { hasSharding, isShard, namesOf, storeOf } from "../../store.ts";

/**
 * Returns advice for the user on restoring from the `spec.backup` archive, or null without one. It
 * starts with saving the encryption keys, because deleting a KVCluster may delete them.
 */
export function archiveAdvice(cluster: KVCluster): string | null {
  const { spec, status, metadata } = cluster;
  if (spec.backup === undefined) return null;
  const { s3, persistentVolumeClaim: claim } = spec.backup;
  const archive = s3?.url ?? `${claim?.path} on claim ${claim?.claimName}`;
  const end = status?.backup?.periods.at(-1)?.to;
  const reach = end === undefined ? "" : `, which was last seen to reach ${end}`;
  const { keyRingSecret } = namesOf(cluster);
  const save = `kubectl -n ${metadata.namespace} get secret ${keyRingSecret} -o yaml`;
  const steps =
    isShard(cluster) || hasSharding(cluster)
      ? `keep ${storeOf(cluster).name}, and create a KVCluster of another name with the ` +
        "same spec.backup and spec.sharding"
      : `delete KVCluster ${metadata.name} and its data volume claims, and apply its ` +
        "manifest again, without spec.bootstrap";
  return (
    `restore the archive ${archive}${reach}. That needs a recovery key or the key ring, so first ` +
    `save the output of \`${save}\`. Then ${steps} (docs/operations/archive-kubernetes.md#restore)`
  );
}

/** Returns advice on restoring lost data: from the archive, or else from backup files. */
export function restoreAdvice(cluster: KVCluster): string {
  return archiveAdvice(cluster) ?? "restore a backup (docs/operations/backup.md)";
}

/** Returns advice on replacing only a shard without data. Empty if that isn't possible. */
export function lostShardAdvice(cluster: KVCluster): readonly string[] {
  const command = `kubectl kv recover ${cluster.metadata.name}`;
  if (cluster.spec.backup !== undefined && (isShard(cluster) || hasSharding(cluster)))
    return [`To rebuild only this shard from the archive, run \`${command}\``];
  const abandon = `To give up this shard's keys and keep the others, run \`${command} --abandon\``;
  return isShard(cluster) ? [abandon] : [];
}

const KEY_ERROR = /ARCHIVE_KEY_MISSING|RECOVERY_KEY_INVALID|--recovery-key must name/;

/** The command that gives a restore its recovery key. Returns null for any other error. */
export function keyAdvice(
  cluster: KVCluster,
  restore: ArchiveRestore,
  error: string,
): string | null {
  if (!KEY_ERROR.test(error)) return null;
  const name = restore.recoveryKeySecret ?? namesOf(cluster).recoveryKeySecret;
  return (
    `create or replace the Secret ${name} with the private recovery key: kubectl -n ` +
    `${cluster.metadata.namespace} create secret generic ${name} --from-file=recovery-key=FILE`
  );
}
