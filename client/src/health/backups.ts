/** Functions that decide from a backup status whether the archive is healthy and current. */
import {
  type BackupProblem,
  type BackupStatus,
  describePoint,
  type ShardBackupStatus,
} from "@kvcluster/protocol";
import type { Finding } from "./finding.ts";

/** How old the last restorable point of a changed store may be. The alert has the same limit. */
const STORE_LAG_MS_MAX = 300_000;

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

/** Reports a store whose restorable point has stopped, or is far behind its writes. */
export function findStoreBackupProblems(status: BackupStatus, nowMs: number): readonly Finding[] {
  const { shards, periods } = status;
  if (!shards.some(({ isEnabled }) => isEnabled)) return [];
  const end = periods.at(-1)?.to;
  const stopped = shards.filter((one) => one.isUnreachable || !one.isEnabled);
  const isBehind = end
    ? end.revision < revisionOf(status) && nowMs - end.timeMs > STORE_LAG_MS_MAX
    : archivingProblemOf(status) !== null;
  if (stopped.length === 0 && !isBehind) return [];
  const causes = stopped.map(({ shard }) => `Shard ${shard} reports no backups. `).join("");
  return [
    {
      severity: "warning",
      message: end
        ? `The whole store is archived only up to ${describePoint(end)}`
        : "No restorable point of the whole store is known",
      impact: `${causes}A restore may lose the later writes of all shards.`,
      remedy: "Make sure that every shard has a leader that reaches the archive.",
      command: "kv backup status",
      runbook: "KVClusterBackupLagging",
    },
  ];
}
