/**
 * Computes `status.backup`, the conditions Archiving and Restorable, and their Events. None of them
 * affects another condition, or changes with each backup upload.
 */

import {
  type BackupProblem,
  type BackupStatus,
  describePoint,
  type RestorablePeriod,
} from "@kvcluster/protocol";
import { backupLimits } from "../../api/backup-schema.ts";
import type { ArchiveStatus, Condition, KVClusterStatus } from "../../api/types.ts";
import { testAgeDaysMax } from "../../desired/archive/test-schedule.ts";
import { isShard, namesOf } from "../../store.ts";
import { durationMs, formatTime, parseTime } from "../../time.ts";
import type { EventIntent } from "../action.ts";
import type { Facts } from "../facts/facts.ts";
import { conditionOf, type Finding, type Problem, toCondition } from "../status/condition.ts";
import type { ArchivingReason, RestorableReason } from "../status/reasons.ts";
import { event } from "../steps/step.ts";
import {
  describeBranch,
  describeReadOnly,
  describeRecentBranch,
  describeSharing,
  parentStatusOf,
} from "./timeline.ts";

const PERIOD_STEP_MS = 300_000;
/** How long a log entry may wait for its upload, beyond twice `spec.backup.interval`. */
const UPLOAD_MS_MAX = 60_000;
const DAY_MS = 86_400_000;
/** How long a standby may lag before it's reported. A restart has to import a full backup. */
const STANDBY_BEHIND_AFTER_MS = 900_000;
const MESSAGE_CHARACTERS_MAX = 1_000;

const TASKS: Readonly<Record<BackupProblem["task"], string>> = {
  log: "uploading the log",
  full: "uploading a full backup",
  list: "listing the archive",
  delete: "deleting expired objects",
};

function isReported({ cluster }: Facts): boolean {
  return cluster.spec.backup !== undefined && !isShard(cluster);
}

export function backupStatusOf(facts: Facts): ArchiveStatus | undefined {
  if (!isReported(facts)) return undefined;
  const { backup: report } = facts;
  const live = facts.cluster.status?.backup;
  if (report === null) return live;
  const { timeline, shards } = report;
  const before = live?.timeline === timeline ? live : undefined;
  const keys = new Set(shards.flatMap((shard) => shard.keysNeeded));
  const keysNeeded = [...keys].sort().slice(0, backupLimits.keys);
  if (!shards.every(({ isListed }) => isListed)) {
    const known = shards.some((one) => one.isUnreachable) && {
      periods: periodsOf(report, undefined),
    };
    return { timeline, ...parentStatusOf(report), periods: [], ...before, ...known, keysNeeded };
  }
  const fullMs = Math.min(
    ...shards.map(({ fullBackups }) => Math.max(0, ...fullBackups.map(({ timeMs }) => timeMs))),
  );
  const lastTest = lastTestOf(report);
  return {
    timeline,
    ...parentStatusOf(report),
    periods: periodsOf(report, before?.periods.at(-1)),
    ...(fullMs > 0 ? { lastFullBackup: formatTime(fullMs) } : {}),
    ...(lastTest && { lastTest }),
    keysNeeded,
  };
}

type Period = ArchiveStatus["periods"][number];

/** Converts a restorable time range for the status, rounding inward to whole seconds. */
function toPeriod({ from, to }: RestorablePeriod): Period {
  const fromMs = Math.ceil(from.timeMs / 1000) * 1000;
  const times = { from: formatTime(fromMs), to: formatTime(Math.max(fromMs, to.timeMs)) };
  return { ...times, fromRevision: from.revision, toRevision: to.revision };
}

function periodsOf(report: BackupStatus, shown: Period | undefined): readonly Period[] {
  const periods = report.periods.slice(-backupLimits.periods).map(toPeriod);
  const last = periods.at(-1);
  if (shown === undefined || shown.from !== last?.from) return periods;
  const growthMs = (parseTime(last.to) ?? 0) - (parseTime(shown.to) ?? 0);
  const isRecent = growthMs >= 0 && growthMs < PERIOD_STEP_MS;
  return isRecent && shown.toRevision <= last.toRevision ? periods.with(-1, shown) : periods;
}

function lastTestOf({ shards }: BackupStatus): ArchiveStatus["lastTest"] {
  const tests = shards.flatMap(({ lastTest }) => lastTest ?? []);
  // A passed restore test counts only if it covered every shard.
  const oldest = tests.toSorted((one, other) => one.timeMs - other.timeMs)[0];
  const test =
    tests.find(({ error }) => error !== "") ??
    (tests.length === shards.length ? oldest : undefined);
  if (test === undefined) return undefined;
  return {
    time: formatTime(test.timeMs),
    durationSeconds: Math.ceil(test.durationMs / 1000),
    ...(test.error === "" ? {} : { error: test.error.slice(0, backupLimits.characters) }),
  };
}

const NOT_CONFIGURED: Finding<ArchivingReason> = {
  status: "False",
  reason: "NotConfigured",
  message: "the store begins with an archive, but has no backups of its own: set spec.backup",
};

/** Whether the store was restored from an archive, even if `spec.bootstrap` was removed since. */
function comesFromArchive({ cluster }: Facts): boolean {
  const isRestored = cluster.status?.restore?.mode === "Restore";
  return !isShard(cluster) && (isRestored || cluster.spec.bootstrap.restore?.archive !== undefined);
}

export function backupConditions(facts: Facts): readonly Condition[] {
  const { status: live = {}, metadata } = facts.cluster;
  const history = { live, generation: metadata.generation, now: facts.now };
  if (!isReported(facts))
    return comesFromArchive(facts) ? [toCondition("Archiving", NOT_CONFIGURED, history)] : [];
  return [
    toCondition("Archiving", findArchiving(facts), history),
    toCondition("Restorable", findRestorable(facts), history),
  ];
}

function notReported({ clusterId }: Facts): Finding<"NotReported"> {
  const message =
    clusterId === null ? "the store doesn't exist yet" : "a leader hasn't reported on the archive";
  return { status: "Unknown", reason: "NotReported", message };
}

/** Describes the first problem that one of these archive tasks has, or returns null. */
function quote(
  { backup, cluster }: Facts,
  type: Condition["type"],
  tasks: readonly BackupProblem["task"][],
): string | null {
  const shards = backup?.shards ?? [];
  const all = shards.flatMap(({ shard, problems }) => problems.map((one) => ({ ...one, shard })));
  const [problem] = tasks.flatMap((task) => all.filter((one) => one.task === task));
  if (problem === undefined) return null;
  const where = shards.length > 1 ? `shard ${problem.shard}: ` : "";
  const cause = `${where}${TASKS[problem.task]} fails with ${problem.code}: `;
  // For the same error, reuse the condition's message, as a request ID in it may keep changing.
  const shown = conditionOf(cluster.status, type);
  const isShown = shown?.observedGeneration === cluster.metadata.generation;
  if (isShown && shown.message.startsWith(cause)) return shown.message;
  return `${cause}${problem.message}`.slice(0, MESSAGE_CHARACTERS_MAX).toWellFormed();
}

function findArchiving(facts: Facts): Finding<ArchivingReason> {
  const { backup, backupError } = facts;
  if (backupError !== null)
    return { status: "False", reason: "Misconfigured", message: backupError };
  if (backup === null) return notReported(facts);
  if (backup.shards.some(({ isEnabled }) => !isEnabled)) {
    const message = "waiting for the nodes to restart with spec.backup";
    return { status: "False", reason: "Starting", message };
  }
  const failure = quote(facts, "Archiving", ["log", "full"]);
  if (failure !== null) return { status: "False", reason: "UploadsFailing", message: failure };
  const lagMsMax = 2 * durationMs(facts.cluster.spec.backup?.interval ?? "0s") + UPLOAD_MS_MAX;
  if (backup.shards.some(({ lagMs, logShare }) => lagMs > lagMsMax || logShare >= 0.5)) {
    const message = "uploads don't keep up with the writes, so the archive may get a gap";
    return { status: "False", reason: "Lagging", message };
  }
  // A failure to list the archive counts as failing uploads, as they can't be checked for gaps.
  const listing = quote(facts, "Archiving", ["list"]);
  if (listing !== null) return { status: "False", reason: "UploadsFailing", message: listing };
  if (backup.shards.some(({ isListed }) => !isListed)) return notReported(facts);
  const cleanup = quote(facts, "Archiving", ["delete"]);
  const sharing = describeSharing(backup);
  if (sharing !== null) return { status: "True", reason: "SharedArchive", message: sharing };
  if (cleanup !== null) return { status: "True", reason: "RetentionFailing", message: cleanup };
  const branch = describeRecentBranch(backup, facts.now);
  if (branch !== null) return { status: "True", reason: "Branched", message: branch };
  return { status: "True", reason: "UpToDate", message: "new writes are archived" };
}

function findRestorable(facts: Facts): Finding<RestorableReason> {
  const { backup } = facts;
  const failure = quote(facts, "Restorable", ["list", "full", "log"]);
  const [silent, end] = [backup?.shards.find((one) => one.isUnreachable), backup?.periods.at(-1)];
  if (silent !== undefined && end !== undefined) {
    const limit = `all shards are archived only up to ${describePoint(end.to)}`;
    return { ...notReported(facts), message: `shard ${silent.shard} doesn't respond: ${limit}` };
  }
  if (backup === null || backup.shards.some(({ isListed }) => !isListed)) {
    return { ...notReported(facts), ...(failure === null ? {} : { message: failure }) };
  }
  if (backup.periods.length === 0 || backup.shards.some(({ isRestorable }) => !isRestorable)) {
    const message = failure ?? "the latest writes can't be restored until a full backup completes";
    return { status: "False", reason: "FullBackupNeeded", message };
  }
  const test = lastTestOf(backup);
  if (test?.error !== undefined) {
    const message = `the restore test of ${test.time} failed with ${test.error}`;
    const ring = namesOf(facts.cluster).keyRingSecret;
    const advice =
      test.error === "ARCHIVE_KEY_MISSING"
        ? `: put the key that its log names back into the Secret ${ring}`
        : "";
    return { status: "False", reason: "TestFailed", message: `${message}${advice}` };
  }
  const listing = quote(facts, "Restorable", ["list"]);
  if (listing !== null) return { ...notReported(facts), message: listing };
  if (backup.shards.some(({ hasKeyRecovery }) => !hasKeyRecovery)) {
    const message =
      "the archive is unreadable if the key ring's Secret is lost: set spec.backup.recoveryKeys";
    return { status: "True", reason: "NoKeyRecovery", message };
  }
  const { reason, message } = judgeTest(facts, backup);
  const isBehind = findArchiving(facts).status === "False";
  const limit = isBehind ? "; the latest writes may be missing: see Archiving" : "";
  return { status: "True", reason, message: `${message}${limit}` };
}

function judgeTest(
  { cluster, now }: Facts,
  backup: BackupStatus,
): Omit<Finding<RestorableReason>, "status"> {
  const test = lastTestOf(backup);
  if (test === undefined)
    return { reason: "Untested", message: "no restore test has covered the whole store yet" };
  const passed = `the restore test of ${test.time} passed`;
  const testedMs = Math.min(...backup.shards.map(({ lastTest }) => lastTest?.timeMs ?? 0));
  const days = testAgeDaysMax(cluster.spec.backup?.test.schedule ?? "");
  if (now - testedMs > days * DAY_MS)
    return { reason: "TestOutdated", message: `${passed}, but that is more than ${days} days ago` };
  if (testedMs < (backup.periods.at(-1)?.from.timeMs ?? 0))
    return { reason: "TestOutdated", message: `${passed}, but the present backups are all newer` };
  return { reason: "Tested", message: passed };
}

/** Reports a standby that has stopped following. It has no nodes, so no metric shows that. */
export function findStandbyProblems({ restore, restoreStatus }: Facts): readonly Problem[] {
  if (restoreStatus?.mode !== "Follow" || restore?.type !== "running") return [];
  const grace = { symptom: "StandbyBehind", ms: STANDBY_BEHIND_AFTER_MS };
  return [{ reason: "StandbyBehind", message: restore.why, grace }];
}

/** Explains why a store was made read-only, unless the nodes' alarms already explain it. */
export function findDemotionProblems({
  backup,
  cluster,
  restoreStatus,
}: Facts): readonly Problem[] {
  const demotions = backup?.shards.map(({ demotion }) => demotion) ?? [];
  if (demotions.includes("replaced")) {
    const message =
      "a standby has taken over, so this store stays read-only: move the clients, and then " +
      "delete it or make it a standby (docs/operations/archive-kubernetes.md#switch-back)";
    return [{ reason: "Replaced", message }];
  }
  if (demotions.includes("canceling")) {
    const message = "the store accepts writes once the end of its demotion is archived";
    return [{ reason: "Demoted", message }];
  }
  const message = restoreStatus && describeReadOnly(cluster.metadata.name, restoreStatus);
  return message && demotions.includes("demoted") ? [{ reason: "Demoted", message }] : [];
}

const WARNINGS: ReadonlySet<string> = new Set<ArchivingReason | RestorableReason>([
  ...(["NotConfigured", "Misconfigured", "UploadsFailing", "Lagging", "RetentionFailing"] as const),
  ...(["SharedArchive", "TestFailed", "TestOutdated", "NoKeyRecovery"] as const),
]);

export function backupEvents(facts: Facts, status: KVClusterStatus): readonly EventIntent[] {
  const warnings = (["Archiving", "Restorable"] as const).flatMap((type) => {
    const { reason = "", message = "" } = conditionOf(status, type) ?? {};
    const isNew = conditionOf(facts.cluster.status, type)?.reason !== reason;
    return isNew && WARNINGS.has(reason) ? [event("BackupAtRisk", message)] : [];
  });
  const isNew = status.backup?.timeline !== facts.cluster.status?.backup?.timeline;
  const branch = isNew && facts.backup !== null ? describeBranch(facts.backup) : null;
  const branches = branch === null ? [] : [event("Branched", branch)];
  return [...warnings, ...branches, ...creationEvents(facts)];
}

/** Returns the Events that report a restore from an archive, once the new cluster has an ID. */
function creationEvents({ cluster, clusterId }: Facts): readonly EventIntent[] {
  const { spec, status } = cluster;
  if (clusterId === null || status?.clusterId !== undefined || isShard(cluster)) return [];
  if (spec.bootstrap.restore?.archive === undefined) return [];
  if (status?.restore === undefined) {
    const note = `the volumes already have cluster ${clusterId}, so the archive wasn't restored`;
    return [event("RestoreSkipped", note)];
  }
  const readOnly = describeReadOnly(cluster.metadata.name, status.restore);
  if (readOnly !== null) return [event("RestoredReadOnly", readOnly)];
  const { lostSecondsMax: lost, fenceError } = status.restore;
  if (lost === undefined) return [];
  if (lost === 0) return [event("Promoted", "the standby was promoted, and no write was lost")];
  const fence = fenceError === undefined ? "" : `; it couldn't be asked to stop: ${fenceError}`;
  const loss = `writes of at most ${lost} s before the promotion are lost`;
  return [event("PromotionForced", `${loss}. Make sure that the old primary is down${fence}`)];
}
