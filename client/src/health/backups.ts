/** Rules that interpret a backup status. Messages that call the archive healthy rely on them. */
import type { BackupProblem, BackupStatus, ShardBackupStatus } from "@kvcluster/protocol";

/** Returns the first problem that endangers new writes. Failing deletes don't count. */
export function archivingProblemOf({ shards }: Pick<BackupStatus, "shards">): BackupProblem | null {
  return shards.flatMap(({ problems }) => problems).find(({ task }) => task !== "delete") ?? null;
}

/** Whether the shard is restorable up to its last upload, and no failure puts that in doubt. */
export function isArchiving({ isListed, isRestorable, problems }: ShardBackupStatus): boolean {
  return (
    isListed && isRestorable && !problems.some(({ task }) => task === "log" || task === "list")
  );
}

/** Reports whether the archive's last period ends at the current state of a store or shard. */
export function isUnchanged({
  periods,
  shards,
}: Pick<BackupStatus, "periods" | "shards">): boolean {
  const end = periods.at(-1)?.to.revision ?? -1;
  return shards.every((shard) => isArchiving(shard) && shard.lagMs === 0 && shard.revision <= end);
}

/** After `flushBackup`: whether a new listing has shown that all shards reach this revision. */
export function isFlushed({ shards }: BackupStatus, revision: number): boolean {
  return shards.every(
    (shard) => isArchiving(shard) && !shard.isFlushing && shard.archivedRevision >= revision,
  );
}

/** The store's revision, which is the highest of any shard. */
export function revisionOf({ shards }: BackupStatus): number {
  return Math.max(...shards.map(({ revision }) => revision));
}
