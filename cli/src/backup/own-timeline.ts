/**
 * Selects the configured cluster's timeline: its own history in an archive that may hold several. A
 * running cluster is first asked to archive everything up to the requested point.
 */
import type { BackupStatus, ClusterAdmin } from "@kvcluster/client";
import { archivingProblemOf, revisionOf } from "@kvcluster/client/health";
import { KVClientError, pause } from "@kvcluster/client/internal";
import type { RestoreTarget } from "@kvcluster/protocol";
import { LOCAL_CONTEXT } from "../contexts.ts";
import { escapeControls } from "../output/yaml.ts";
import type { Session } from "../session.ts";
import { currentContext, dataDir } from "../settings.ts";
import { warn } from "./display.ts";
import {
  archiveUrl,
  isRunning,
  type LocalRecord,
  localRecord,
  readerFlags,
  type SourceFlags,
  type ToolFlags,
  targetOf,
} from "./source.ts";
import { withSignal } from "./tool.ts";

/** Time limit for the cluster's status. The archive must be readable if the cluster is down. */
const STATUS_MS_MAX = 2_000;
const FLUSH_MS_MAX = 20_000;
const POLL_MS = 100;
/** After this many status polls, the cluster is asked again to archive its latest writes. */
const POLLS_PER_FLUSH = 20;

/**
 * Returns the backup tool's flags for reading the archive, by default this cluster's backups.
 * @param isForRestore lets a stopped cluster read the backups of a cluster that replaced it
 */
export async function ownReaderFlags(
  session: Session,
  words: readonly string[],
  { isForRestore = false, ...flags }: SourceFlags & { readonly isForRestore?: boolean },
): Promise<ToolFlags> {
  const { env } = session.streams;
  const [url, record] = [archiveUrl(session, words), localRecord(session)];
  const given = readerFlags(session, flags);
  if (record.standby?.url === url)
    return { ...given, timeline: flags.timeline ?? (record.standby.timeline || undefined) };
  // Treat an archive that the user named as the local cluster's only if KV_DATA is set.
  const isNamed = (words[0] ?? env["KV_ARCHIVE"]) !== undefined;
  const isLocal = record.archive?.url === url && (!isNamed || env["KV_DATA"] !== undefined);
  const isLocalRunning = isRunning(dataDir(env));
  const mayRun =
    isLocalRunning || (!isLocal && currentContext(session.flags, env) !== LOCAL_CONTEXT);
  const isMeant = ({ timeline, shards: [home] }: BackupStatus): boolean =>
    home?.isEnabled === true &&
    (flags.timeline ?? timeline) === timeline &&
    (!isLocal || home.clusterId === record.clusterId);
  const target = targetOf(String(given["to"] ?? "latest"), "--to");
  const running = mayRun ? await queryTimeline(session, isMeant, target) : null;
  if (!isLocal || isForRestore) return { ...given, "optional-own-timeline": running ?? undefined };
  const isStopped = !isLocalRunning && flags.timeline === undefined;
  return { ...given, "own-timeline": running ?? recordedTimeline(record), "no-wait": isStopped };
}

function recordedTimeline({ timeline, clusterId }: LocalRecord): string | undefined {
  return timeline ?? clusterId ?? undefined;
}

/** Asks a cluster for the ID of its backup history. Null if it's down or `isMeant` rejects it. */
function queryTimeline(
  session: Session,
  isMeant: (status: BackupStatus) => boolean,
  target: RestoreTarget,
): Promise<string | null> {
  return session.withClient(async ({ admin }) => {
    const status = await admin.backupStatus({ timeoutMs: STATUS_MS_MAX }).catch(nullIfRejected);
    if (status === null || !isMeant(status)) return null;
    const revision = revisionOf(status);
    const isFuture =
      (target.type === "time" && target.timeMs > Date.now()) ||
      (target.type === "revision" && target.revision > revision);
    const goal =
      isFuture || target.type === "latest" ? ({ type: "revision", revision } as const) : target;
    const latest = await withSignal(session, (signal) => flush(admin, { status, goal, signal }));
    if (!reaches(latest, goal)) {
      const problem = archivingProblemOf(latest);
      const why = problem
        ? escapeControls(`${problem.code}: ${problem.message}`)
        : "see kv backup status";
      await warn(
        session,
        `the cluster is at revision ${revision}, and its archive is behind: ${why}`,
      );
    }
    return latest.timeline;
  });
}

function nullIfRejected(error: unknown): null {
  if (error instanceof KVClientError) return null;
  throw error;
}

type Goal = Exclude<RestoreTarget, { readonly type: "latest" }>;

function reaches({ periods }: BackupStatus, goal: Goal): boolean {
  return periods.some(({ to }) =>
    goal.type === "time" ? to.timeMs >= goal.timeMs : to.revision >= goal.revision,
  );
}

/** Asks the cluster to archive up to a time or revision, waits, and returns its last status. */
async function flush(
  admin: ClusterAdmin,
  { status, goal, signal }: { status: BackupStatus; goal: Goal; signal: AbortSignal },
): Promise<BackupStatus> {
  const deadlineMs = performance.now() + FLUSH_MS_MAX;
  const options = { timeoutMs: STATUS_MS_MAX };
  let latest = status;
  for (let poll = 0; !reaches(latest, goal) && performance.now() < deadlineMs; poll += 1) {
    const call =
      poll % POLLS_PER_FLUSH === 0 ? admin.flushBackup(options) : admin.backupStatus(options);
    latest = (await call.catch(nullIfRejected)) ?? latest;
    if (archivingProblemOf(latest) !== null) break;
    await pause(POLL_MS, signal);
    signal.throwIfAborted();
  }
  return latest;
}
