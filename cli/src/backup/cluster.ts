/** `kv backup status`, `kv backup now` and `kv demote`, which call the running cluster. */
import type { BackupStatus, ClusterAdmin, ShardBackupStatus } from "@kvcluster/client";
import {
  archivingProblemOf,
  findStoreBackupProblems,
  formatBytes,
  isFlushed,
  isUnchanged,
  revisionOf,
} from "@kvcluster/client/health";
import { KVClientError, pause } from "@kvcluster/client/internal";
import { type BackupProgress, describeTimeline } from "@kvcluster/protocol";
import { escapeControls } from "../output/yaml.ts";
import type { Session } from "../session.ts";
import {
  describeTest,
  formatAge,
  formatDuration,
  formatTime,
  originRow,
  printPeriods,
  StageProgress,
  sharedArchiveWarning,
  waitingFor,
} from "./display.ts";
import { withSignal } from "./tool.ts";

const POLL_MS = 250;
/** How long a command keeps waiting while the cluster or its archive fails. */
const OUTAGE_MS_MAX = 60_000;
/** How many times the same full backup may be requested. A new leader must be asked again. */
const FULL_REQUESTS_MAX = 4;
/** Archive lag above which a shard counts as lagging. The alerts use the same threshold. */
const LAG_MS_MAX = 300_000;
const PROMOTED = "the store was promoted again meanwhile";
const DISABLED = "continuous backups are off: see docs/operations/archive.md";

export async function status(session: Session): Promise<void> {
  const found = await session.withClient(({ admin }) => admin.backupStatus());
  if (session.wantsDocuments) return await session.printDocument(found);
  const { timeline, parent, otherTimelines, shards, periods } = found;
  const warnings = shards.flatMap((shard) =>
    warningsOf(shard).map((text) => (shards.length > 1 ? `shard ${shard.shard}: ${text}` : text)),
  );
  for (const { message } of findStoreBackupProblems(found, Date.now())) warnings.push(message);
  for (const other of otherTimelines)
    warnings.push(sharedArchiveWarning(describeTimeline({ ...other, id: other.timeline })));
  if (!shards.some(({ isEnabled }) => isEnabled))
    return await session.printLine([DISABLED, ...warnings].join("\n"));
  const head = ["SHARD", "STATE", "REVISION", "ARCHIVED", "LAG", "LOG USED", "FULL BACKUP"];
  await session.printTable([head, ...shards.map(shardRow)]);
  if (session.format === "value") return;
  await session.printLine("");
  if (shards.every((one) => one.isListed || one.isUnreachable))
    await printPeriods(session, periods);
  else await session.printLine("The restorable periods are unknown until the archive is listed.");
  if (isUnchanged(found)) await session.printLine("Nothing has changed since then.");
  const nextMs = Math.min(...shards.flatMap(({ nextFullMs }) => nextFullMs ?? []));
  await session.printLine("");
  await session.printFields([
    ["timeline", timeline],
    ...(parent === null ? [] : [originRow(parent)]),
    ["next full backup", Number.isFinite(nextMs) ? formatTime(nextMs) : "-"],
    ["restore test", shards[0]?.isListed ? describeTest(shards[0].lastTest) : "-"],
    ["keys needed", [...new Set(shards.flatMap(({ keysNeeded }) => keysNeeded))].join(", ") || "-"],
  ]);
  if (warnings.length > 0)
    await session.printLine(`\n${session.paint("yellow", warnings.join("\n"))}`);
}

function stateOf(shard: ShardBackupStatus): string {
  if (shard.isUnreachable) return "UNREACHABLE";
  if (!shard.isEnabled) return "off";
  if (shard.problems.some(({ task }) => task !== "delete")) return "FAILING";
  if (!shard.isListed) return "starting";
  if (!shard.isRestorable) return "not restorable";
  return shard.lagMs > LAG_MS_MAX ? "LAGGING" : "archiving";
}

function shardRow(shard: ShardBackupStatus): readonly string[] {
  const last = shard.fullBackups.at(-1);
  const full = last === undefined ? "-" : `${formatAge(last.timeMs)}, ${formatBytes(last.bytes)}`;
  return [
    String(shard.shard),
    stateOf(shard),
    String(shard.revision),
    shard.isUnreachable ? "-" : String(shard.archivedRevision),
    shard.isListed || shard.lagMs > 0 ? formatDuration(shard.lagMs) : "-",
    `${Math.round(shard.logShare * 100)} %`,
    shard.runningFull === null ? full : `running, ${formatBytes(shard.runningFull.bytes)}`,
  ];
}

const taskNames = {
  log: "archiving the log",
  full: "the full backup",
  list: "listing the archive",
  delete: "deleting old objects",
} as const;

function warningsOf({
  problems,
  demotedAt,
  demotion,
  isEnabled,
  hasKeyRecovery,
}: ShardBackupStatus): readonly string[] {
  return [
    ...problems.map(({ task, code, message }) =>
      escapeControls(`${taskNames[task]} fails with ${code}: ${message}`),
    ),
    demotedAt !== null && `read-only since its demotion at revision ${demotedAt}`,
    demotion === "canceling" && "it accepts writes once the end of the demotion is archived",
    demotion === "replaced" && "a standby has taken over: send clients there",
    isEnabled && !hasKeyRecovery && "no recovery key: a restore needs a copy of the key ring",
  ].filter((text) => text !== false);
}

interface Wait {
  readonly start: (admin: ClusterAdmin) => Promise<BackupStatus>;
  /** Returns the progress to display for a backup status, or null if the wait can end. */
  readonly progressOf: (status: BackupStatus) => BackupProgress | null;
  /** Tells the user what state the cluster is left in if the command stops waiting. */
  readonly otherwise: string;
}

class SilentShardError extends Error {}

/** Returns a status that every shard's leader has contributed to. */
async function statusOfAll(admin: ClusterAdmin): Promise<BackupStatus> {
  const found = await admin.backupStatus();
  const silent = found.shards.find(({ isUnreachable }) => isUnreachable);
  if (silent !== undefined) throw new SilentShardError(silent.problems[0]?.message);
  return found;
}

function startAndWait(session: Session, wait: Wait): Promise<BackupStatus> {
  const display = new StageProgress(session);
  const follow = async (admin: ClusterAdmin, signal: AbortSignal): Promise<BackupStatus> => {
    let latest = await wait.start(admin);
    let problem: string | null = null;
    let healthyAtMs = performance.now();
    for (let progress = wait.progressOf(latest); progress; progress = wait.progressOf(latest)) {
      if (problem === null) healthyAtMs = performance.now();
      if (signal.aborted || performance.now() - healthyAtMs > OUTAGE_MS_MAX) {
        throw new Error(`stopped waiting${problem ? ` (${problem})` : ""}. ${wait.otherwise}`);
      }
      await display.show(problem === null ? progress : waitingFor(`a retry after ${problem}`));
      await pause(POLL_MS, signal);
      try {
        latest = await statusOfAll(admin);
        problem = uploadProblemOf(latest);
      } catch (error) {
        const isRetried = error instanceof KVClientError && error.retryable;
        if (!(isRetried || error instanceof SilentShardError)) throw error;
        problem = error.message;
      }
    }
    return latest;
  };
  return session
    .withClient(({ admin }) => withSignal(session, (signal) => follow(admin, signal)))
    .finally(() => display.clear());
}

function uploadProblemOf(status: BackupStatus): string | null {
  const problem = archivingProblemOf(status);
  return problem && escapeControls(`${problem.code}: ${problem.message}`);
}

/** Waits until each shard's leader confirms, by listing the archive, that it has a revision. */
function confirmArchived(
  session: Session,
  revision: number,
  otherwise: string,
): Promise<BackupStatus> {
  return startAndWait(session, {
    start: (admin) => admin.flushBackup(),
    progressOf: (status) => {
      if (!status.shards.every(({ isEnabled }) => isEnabled)) throw new Error(DISABLED);
      return isFlushed(status, revision) ? null : waitingFor("a check of the archive");
    },
    otherwise,
  });
}

function sum(numbers: readonly number[]): number {
  return numbers.reduce((total, number) => total + number, 0);
}

function lastFullBytes({ fullBackups }: ShardBackupStatus): number {
  return fullBackups.at(-1)?.bytes ?? 0;
}

/** Waits until every shard's leader encrypts new backup objects with the given key. */
export async function awaitKey(session: Session, keyId: string): Promise<void> {
  await startAndWait(session, {
    start: statusOfAll,
    progressOf: ({ shards }) => {
      if (!shards.every(({ isEnabled }) => isEnabled)) throw new Error(DISABLED);
      const isUsed = shards.every(({ keysNeeded }) => keysNeeded.includes(keyId));
      return isUsed ? null : waitingFor(`all nodes to load ${keyId}`);
    },
    otherwise: "kv encryption status shows which node lacks the key",
  });
}

export async function now(session: Session): Promise<void> {
  const result = await takeFullBackup(session);
  const size = formatBytes(sum(result.shards.map(lastFullBytes)));
  await session.print(result, `the full backup is complete: ${size}`);
}

export async function takeFullBackup(session: Session): Promise<BackupStatus> {
  /** The times of each shard's full backups before the request, by cluster ID. */
  const before = new Map<string, readonly number[]>();
  const hasNew = ({ clusterId, fullBackups }: ShardBackupStatus): boolean =>
    fullBackups.slice(-1).some(({ timeMs }) => !before.get(clusterId)?.includes(timeMs));
  for (let requests = 0; requests < FULL_REQUESTS_MAX; requests += 1) {
    const uploaded = await requestFull(session, ({ clusterId, fullBackups }) => {
      if (!before.has(clusterId))
        before.set(
          clusterId,
          fullBackups.map(({ timeMs }) => timeMs),
        );
    });
    if (!uploaded.shards.every(hasNew)) continue;
    const unproved = "The full backup was uploaded, but it may not be restorable";
    const result = await confirmArchived(session, revisionOf(uploaded), unproved);
    if (result.shards.every(hasNew)) return result;
  }
  throw new Error(
    "the full backup didn't finish: the leader kept changing, or the archive lost it",
  );
}

function requestFull(
  session: Session,
  onListed: (shard: ShardBackupStatus) => void,
): Promise<BackupStatus> {
  return startAndWait(session, {
    start: (admin) => admin.startFullBackup(),
    progressOf: ({ shards }) => {
      if (!shards.every(({ isEnabled }) => isEnabled)) throw new Error(DISABLED);
      for (const shard of shards) if (shard.isListed) onListed(shard);
      if (shards.every((one) => one.isListed && one.runningFull === null)) return null;
      const done = sum(shards.map((one) => one.runningFull?.bytes ?? lastFullBytes(one)));
      const total = sum(shards.map((one) => one.runningFull?.totalBytes ?? lastFullBytes(one)));
      return { stage: "uploading", unit: "bytes", done, total };
    },
    otherwise: "The full backup is still requested: see kv backup status",
  });
}

export async function demote(
  session: Session,
  _words: readonly string[],
  flags: { readonly yes?: boolean },
): Promise<void> {
  if (flags.yes !== true) await session.confirm(`Reject all writes to ${session.clusterName}?`);
  const otherwise =
    "The store is read-only, but the archive may lack writes. kv promote undoes this";
  const demoted = await startAndWait(session, {
    start: (admin) => admin.demoteCluster(),
    progressOf: ({ shards }) => {
      if (shards.some(({ demotedAt }) => demotedAt === null)) throw new Error(PROMOTED);
      const revision = Math.max(...shards.map(({ demotedAt }) => demotedAt ?? 0));
      const isDone = shards.every((one) => !one.isEnabled || isDemotionArchived(one, revision));
      return isDone ? null : waitingFor("the demotion to be archived");
    },
    otherwise,
  });
  if (!demoted.shards.every(({ isEnabled }) => isEnabled)) {
    const text = "the store is read-only, but it has no archive for a standby to follow";
    return await session.print(demoted, text);
  }
  const result = await confirmArchived(session, revisionOf(demoted), otherwise);
  if (result.shards.some(({ demotedAt }) => demotedAt === null)) throw new Error(PROMOTED);
  await session.print(result, "the store is read-only, and all its writes are archived");
}

/** Makes a demoted store writable and waits until that's archived. Fails on archive errors. */
export function endDemotion(session: Session, force: boolean): Promise<BackupStatus> {
  const isPending = ({ demotion }: ShardBackupStatus): boolean => demotion === "canceling";
  return startAndWait(session, {
    start: (admin) =>
      admin.promoteCluster({ force }).catch(async (error: unknown) => {
        if (!(error instanceof KVClientError && error.code === "DEMOTED")) throw error;
        const found = await statusOfAll(admin);
        const isSlow = found.shards.every((one) => one.demotion === "none" || isPending(one));
        if (isSlow && uploadProblemOf(found) === null) return found;
        throw error;
      }),
    progressOf: ({ shards }) => {
      const demoted = shards.filter(({ demotion }) => demotion !== "none");
      if (!demoted.every(isPending)) throw new Error("the store was demoted again meanwhile");
      return demoted.length === 0 ? null : waitingFor("the end of the demotion to be archived");
    },
    otherwise: "The store stays read-only until the end of its demotion is archived",
  });
}

/** Whether a shard that was made read-only has archived all its revisions and log entries. */
function isDemotionArchived(shard: ShardBackupStatus, revision: number): boolean {
  return shard.isRestorable && shard.lagMs === 0 && shard.archivedRevision >= revision;
}
