/** Functions that decide from a backup status whether the archive is healthy and current. */
import type { BackupProblem, BackupStatus, ShardBackupStatus } from "@kvcluster/protocol";

/** Returns the first problem that hinders archiving, ignoring failures to delete old backups. */
export function archivingProblemOf({ shards }: Pick<BackupStatus, "shards">): BackupProblem | null {
  return shards.flatMap(({ problems }) => problems).find(({ task }) => task !== "delete") ?? null;
}

/** Whether a shard's backups are restorable, and neither log uploads nor listings fail. */
export function isArchiving({ isListed, isRestorable, problems }: ShardBackupStatus): boolean {
  return (
    isListed && isRestorable && !problems.some(({ task }) => task === "log" || task === "list")
  );
}

/** Whether the archive is fully caught up: its newest restorable revision is the current one. */
export function isUnchanged({
  periods,
  shards,
}: Pick<BackupStatus, "periods" | "shards">): boolean {
  const end = periods.at(-1)?.to.revision ?? -1;
  return shards.every((shard) => isArchiving(shard) && shard.lagMs === 0 && shard.revision <= end);
}

/** Whether every shard has finished a requested flush, and has archived up to this revision. */
export function isFlushed({ shards }: BackupStatus, revision: number): boolean {
  return shards.every(
    (shard) => isArchiving(shard) && !shard.isFlushing && shard.archivedRevision >= revision,
  );
}

/** The store's revision, which is the highest of any shard. */
export function revisionOf({ shards }: BackupStatus): number {
  return Math.max(...shards.map(({ revision }) => revision));
}
