/** What a backup status proves. Reassuring messages about the archive rest on these rules. */
import type { BackupProblem, BackupStatus, ShardBackupStatus } from "@kvcluster/protocol";

/** The first problem that endangers new writes. A failing delete only keeps old objects. */
export function archivingProblemOf({ shards }: Pick<BackupStatus, "shards">): BackupProblem | null {
  return shards.flatMap(({ problems }) => problems).find(({ task }) => task !== "delete") ?? null;
}

/** Whether the shard is restorable up to its last upload, and no failure puts that in doubt. */
export function isArchiving({ isListed, isRestorable, problems }: ShardBackupStatus): boolean {
  return (
    isListed && isRestorable && !problems.some(({ task }) => task === "log" || task === "list")
  );
}

/** Whether the end of the shard's last period is also its present state. */
export function isUnchanged(shard: ShardBackupStatus): boolean {
  return isArchiving(shard) && shard.lagMs === 0;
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
