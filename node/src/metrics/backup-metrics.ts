/** Metrics of continuous backups. A node without `backup.url` has none of them. */
import type { ShardBackupStatus } from "@kvcluster/protocol";
import {
  boolean,
  bytes,
  items,
  labelled,
  type PulledMetric,
  ratio,
  seconds,
  single,
} from "./definition.ts";

const REPORTER = "Only the leader reports it.";
const STORE_REPORTER = "Only the leader of shard 0 reports it.";

type Read = (status: ShardBackupStatus) => number | null | undefined;

/** Wraps a backup metric so that it's omitted until the leader has listed the archive. */
function listed(read: Read): PulledMetric["read"] {
  return ({ backup }) => single(backup?.status?.isListed ? read(backup.status) : null);
}

function listedMs(read: Read): PulledMetric["read"] {
  return listed((status) => {
    const ms = read(status);
    return ms && ms / 1000;
  });
}

/** Returns the backup lag in seconds, or null if unknown, since a 0 would silence alerts. */
function lagSecondsOf({ isListed, lagMs }: ShardBackupStatus): number | null {
  return isListed || lagMs > 0 ? lagMs / 1000 : null;
}

/** Returns 1 if the backup is restorable, 0 if not, or null if the bucket can't be listed. */
function restorableOf({ isRestorable, problems }: ShardBackupStatus): number | null {
  return isRestorable && problems.some(({ task }) => task === "list") ? null : Number(isRestorable);
}

export const backupMetrics: readonly PulledMetric[] = [
  seconds(
    "kvcluster_backup_lag_seconds",
    `Age of the oldest entry that isn't archived. ${REPORTER}`,
    ({ backup }) => single(backup?.status && lagSecondsOf(backup.status)),
  ),
  seconds(
    "kvcluster_backup_store_lag_seconds",
    `Age of the last point that all shards have archived, or 0 if it's current. ${STORE_REPORTER}`,
    ({ backup }) => single(backup?.store && backup.store.lagMs / 1000),
  ),
  seconds(
    "kvcluster_backup_store_restorable_until_timestamp_seconds",
    `Time of the last point that all shards have archived. ${STORE_REPORTER}`,
    ({ backup }) => single(backup?.store?.point && backup.store.point.timeMs / 1000),
  ),
  ratio(
    "kvcluster_backup_log_usage_ratio",
    `Share of the log's limit that unarchived entries use. At 1, there is a gap. ${REPORTER}`,
    ({ backup }) => single(backup?.status?.logShare),
  ),
  boolean(
    "kvcluster_backup_restorable",
    `1 if the archive has a full backup and all later entries, apart from the lag. ${REPORTER}`,
    listed(restorableOf),
  ),
  seconds(
    "kvcluster_backup_restorable_since_timestamp_seconds",
    `Start of the newest restorable period. ${REPORTER}`,
    listedMs(({ periods }) => periods.at(-1)?.from.timeMs),
  ),
  items(
    "kvcluster_backup_periods",
    `Restorable periods, up to ten. There is a gap between any two. ${REPORTER}`,
    listed(({ periods }) => periods.length),
  ),
  seconds(
    "kvcluster_backup_last_full_timestamp_seconds",
    `Time of the newest full backup. ${REPORTER}`,
    listedMs(({ fullBackups }) => fullBackups.at(-1)?.timeMs),
  ),
  bytes(
    "kvcluster_backup_last_full_size_bytes",
    `Size of the newest full backup. ${REPORTER}`,
    listed(({ fullBackups }) => fullBackups.at(-1)?.bytes),
  ),
  seconds(
    "kvcluster_backup_next_full_timestamp_seconds",
    `When the next full backup is due. It's in the past until that has completed. ${REPORTER}`,
    listedMs(({ nextFullMs }) => nextFullMs),
  ),
  seconds(
    "kvcluster_backup_last_test_timestamp_seconds",
    `When the last restore test ended, or 0 if there was none. ${REPORTER}`,
    listedMs(({ lastTest }) => lastTest?.timeMs ?? 0),
  ),
  seconds(
    "kvcluster_backup_last_test_duration_seconds",
    `Duration of the last restore test. ${REPORTER}`,
    listedMs(({ lastTest }) => lastTest?.durationMs),
  ),
  boolean(
    "kvcluster_backup_last_test_failed",
    `1 if the last restore test failed. ${REPORTER}`,
    listed(({ lastTest }) => lastTest && Number(lastTest.error !== "")),
  ),
  labelled(
    ["task"],
    boolean(
      "kvcluster_backup_failing",
      `1 if the task (log, full, list or delete) keeps failing. ${REPORTER}`,
      ({ backup }) =>
        (backup?.status ? ["log", "full", "list", "delete"] : []).map((task) => ({
          labels: { task },
          value: Number(backup?.status?.problems.some((problem) => problem.task === task)),
        })),
    ),
  ),
  items(
    "kvcluster_backup_gaps_total",
    "Times that this node, as the leader, lacked entries that weren't archived yet.",
    ({ backup }) => single(backup?.gaps),
  ),
  labelled(
    ["call", "outcome"],
    items(
      "kvcluster_backup_requests_total",
      "Calls to the object store (put, get, list, delete) by outcome (ok, error).",
      ({ backup }) =>
        (backup?.requests ?? []).map(({ count, ...labels }) => ({ labels, value: count })),
    ),
  ),
];
