/** Combines the reports of the shards' leaders into the status of the whole store. Pure. */
import type { BackupStatus, RestorePoint, ShardBackupStatus } from "@kvcluster/protocol";
import type { ArchiveState } from "../../kv/index.ts";
import { advertised, endByHome, isOngoing, limited, restrict } from "../periods.ts";
import type { ShardReport } from "./setup.ts";

/** Maximum number of restorable periods, and of full backups, that a status lists. */
export const REPORTED_MAX = 10;

export const NOT_ARCHIVING = {
  isListed: false,
  isFlushing: false,
  archivedRevision: 0,
  lagMs: 0,
  logShare: 0,
  isRestorable: false,
  periods: [],
  fullBackups: [],
  nextFullMs: null,
  runningFull: null,
  lastTest: null,
  problems: [],
} as const;

/** Returns the directories whose leaders are confirmed as their only writers. */
export function confirmedIn(reports: readonly ShardReport[]): readonly string[] {
  return reports.flatMap(({ isConfirmed, directory }) => (isConfirmed ? directory : []));
}

/**
 * Combines all shards' backup reports.
 * @param others the reports of shards 1, 2 and so on
 */
export function combineReports(home: ShardReport, others: readonly ShardReport[]): BackupStatus {
  // Find shards that the backups still list as part of the store, but that sent no status report.
  const unknown = Object.entries(home.memberships).filter(
    ([shard, one]) => isOngoing(one) && !others.some(({ directory }) => directory === shard),
  );
  const periods = others.reduce(
    (common, { status, directory, limits }) =>
      restrict(
        common,
        limited(status.periods, directory, [home.limits, limits]),
        home.memberships[directory],
      ),
    unknown.reduce((left, [, one]) => restrict(left, [], one), home.status.periods),
  );
  const isSharded = Object.keys(home.memberships).length > 0;
  const dated = isSharded ? periods.map((one) => endByHome(one, home.points)) : periods;
  const { timeline } = home.home ?? {};
  const shards = [home, ...others].map(({ status }) => status);
  return {
    timeline: timeline?.id ?? home.status.clusterId,
    parent: timeline?.parent ? { timeline: timeline.parent, ...branchPointOf(timeline) } : null,
    otherTimelines: home.otherTimelines,
    periods: advertised(dated).slice(-REPORTED_MAX),
    shards,
  };
}

function branchPointOf({ origin, parentRevision, beganAtMs }: ArchiveState["timeline"]) {
  return { origin, revision: parentRevision, timeMs: beganAtMs };
}

/** A shard whose leader didn't respond, and why. */
export interface SilentShard extends Pick<ShardBackupStatus, "shard" | "clusterId" | "revision"> {
  readonly error: Error;
}

/**
 * Adds shards that didn't respond to a status. Its periods are then those that shard 0 has found.
 * @throws the first shard's error if shard 0 hasn't found any
 */
export function withSilentShards(
  status: BackupStatus,
  home: ShardReport,
  silent: readonly SilentShard[],
): BackupStatus {
  if (silent[0] === undefined) return status;
  if (home.storePeriods === undefined) throw silent[0].error;
  const unknown = silent.map(({ error: { message }, ...shard }): ShardBackupStatus => {
    const problems = [{ task: "log", code: "SHARD_UNAVAILABLE", message }] as const;
    return { ...home.status, ...NOT_ARCHIVING, ...shard, isUnreachable: true, problems };
  });
  const shards = [...status.shards, ...unknown].sort((one, other) => one.shard - other.shard);
  return { ...status, periods: home.storePeriods, shards };
}

/** The last point that all shards have archived, and how far the store is beyond it. */
export interface StorePoint {
  readonly point: RestorePoint | undefined;
  readonly lagMs: number;
}
