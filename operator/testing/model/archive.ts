/** Builds the backup status that a healthy store reports, for the operator's tests. */
import type { BackupStatus, ShardBackupStatus } from "@kvcluster/protocol";
import { CLUSTER_ID, NOW } from "./scene.ts";

/**
 * Builds a backup status.
 * @param shards how each shard differs from a healthy one
 */
export function backupReport(...shards: readonly Partial<ShardBackupStatus>[]): BackupStatus {
  const from = { revision: 1, timeMs: NOW - 59_500 };
  const periods = shards[0]?.periods ?? [{ from, to: { revision: 9, timeMs: NOW } }];
  const healthy = {
    ...{
      clusterId: CLUSTER_ID,
      isEnabled: true,
      isListed: true,
      demotedAt: null,
      demotion: "none" as const,
    },
    ...{ revision: 9, archivedRevision: 9, lagMs: 0, logShare: 0, isRestorable: true, periods },
    ...{ fullBackups: [{ ...from, bytes: 1 }], nextFullMs: null, runningFull: null },
    ...{ lastTest: null, keysNeeded: [], hasKeyRecovery: true, isFlushing: false, problems: [] },
  };
  const reports = shards.map((changes, shard) => ({ ...healthy, shard, ...changes }));
  return { parent: null, otherTimelines: [], timeline: CLUSTER_ID, periods, shards: reports };
}
