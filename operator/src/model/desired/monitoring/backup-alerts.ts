/** The alerts of a KVCluster with `spec.backup`. */

import type { KVCluster } from "../../api/types.ts";
import { testAgeDaysMax } from "../archive/test-schedule.ts";
import type { Alert } from "./alert.ts";
import { SHARD } from "./cluster-alerts.ts";
import { joinedSeriesOf, type Series, titleOf } from "./series.ts";

export function backupAlerts(cluster: KVCluster): readonly Alert[] {
  const { backup } = cluster.spec;
  if (backup === undefined) return [];
  // Use the last value within 2 minutes, so that a leader change doesn't reset an alert.
  const of: Series = (...args) =>
    `max by (shard) (last_over_time(${joinedSeriesOf(cluster)(...args)}[2m]))`;
  const title = titleOf(cluster) + SHARD;
  return [
    ...uploadAlerts(of, title),
    gapAlert(cluster, of),
    ...archiveAlerts(of, title),
    ...(backup.test.enabled ? [overdueTestAlert(cluster, of, backup.test.schedule)] : []),
  ];
}

function uploadAlerts(of: Series, title: string): Alert[] {
  const lag = of("kvcluster_backup_lag_seconds");
  return [
    {
      name: "KVClusterBackupLagging",
      severity: "warning",
      expression: `${of("kvcluster_backup_store_lag_seconds")} > 300 or ${lag} > 300`,
      after: "3m",
      summary: `The latest writes to ${title} aren't backed up.`,
      description: "A restore may lose the last {{ $value | humanizeDuration }}.",
    },
    {
      name: "KVClusterBackupLogFilling",
      severity: "critical",
      expression: `${of("kvcluster_backup_log_usage_ratio")} > 0.5`,
      after: "0s",
      summary: `The archive of ${title} is about to get a gap.`,
      description: "Unarchived entries use {{ $value | humanizePercentage }} of the log's limit.",
    },
    {
      name: "KVClusterBackupAbsent",
      severity: "warning",
      // Alert only if there is a leader. Standbys have none, and a lost leader has its own alert.
      expression: `${of("kvcluster_is_leader")} == 1 unless ${lag}`,
      after: "30m",
      summary: `The leader of ${title} reports no backup metrics.`,
      description: "It probably archives nothing, and no other backup alert can fire.",
    },
  ];
}

function gapAlert(cluster: KVCluster, of: Series): Alert {
  const gaps = joinedSeriesOf(cluster)("kvcluster_backup_gaps_total");
  // Also alert if the backups newly split into several periods, as the gap counter misses some.
  const isNew = `time() - ${of("kvcluster_backup_restorable_since_timestamp_seconds")} < 3600`;
  const listed = `${of("kvcluster_backup_periods")} > 1 and ${isNew}`;
  return {
    name: "KVClusterBackupGap",
    severity: "warning",
    expression: `max by (shard) (increase(${gaps}[1h])) > 0 or (${listed})`,
    after: "0s",
    summary: `The archive of ${titleOf(cluster)}${SHARD} has a new gap.`,
    description: "No moment between the gap's start and the next full backup can be restored.",
  };
}

function archiveAlerts(of: Series, title: string): Alert[] {
  return [
    {
      name: "KVClusterBackupNotRestorable",
      severity: "critical",
      expression: `${of("kvcluster_backup_restorable")} == 0`,
      after: "30m",
      summary: `The current state of ${title} can't be restored.`,
      description: "No full backup has completed since archiving began, or since the last gap.",
    },
    {
      name: "KVClusterFullBackupOverdue",
      severity: "warning",
      expression: `time() - ${of("kvcluster_backup_next_full_timestamp_seconds")} > 2 * 3600`,
      after: "30m",
      summary: `A full backup of ${title} is overdue.`,
      description: "It was due {{ $value | humanizeDuration }} ago. Restores take longer.",
    },
    {
      name: "KVClusterBackupRetentionFailing",
      severity: "warning",
      expression: `${of("kvcluster_backup_failing", 'task=~"list|delete"')} == 1`,
      after: "30m",
      summary: `${title} can't list or delete its backups.`,
      description: "Expired data is kept. If listings fail, the archive may also be incomplete.",
    },
    {
      name: "KVClusterRestoreTestFailed",
      severity: "critical",
      expression: `${of("kvcluster_backup_last_test_failed")} == 1`,
      after: "0s",
      summary: `The last restore test of ${title} failed.`,
      description: "A real restore would probably fail, too.",
    },
  ];
}

function overdueTestAlert(cluster: KVCluster, of: Series, schedule: string): Alert {
  const days = testAgeDaysMax(schedule);
  const olderThanLimit = (time: string): string => `time() - ${time} > ${days} * 86400`;
  const tested = of("kvcluster_backup_last_test_timestamp_seconds");
  // If no restore was ever tested, alert only once the backups exceed the allowed test age.
  const isDue = [
    `${tested} > 0`,
    olderThanLimit(of("kvcluster_backup_restorable_since_timestamp_seconds")),
    `max by (shard) (${joinedSeriesOf(cluster)("kvcluster_backup_gaps_total")} offset ${days}d)`,
  ];
  return {
    name: "KVClusterRestoreTestOverdue",
    severity: "warning",
    expression: `${olderThanLimit(tested)} and (${isDue.join(" or ")})`,
    after: "30m",
    summary: `A restore test of ${titleOf(cluster)}${SHARD} is overdue.`,
    description: `No test has recorded an outcome in the last ${days} days.`,
  };
}
