/** Evaluates the state of backups for the backups page. Pure. */
import { type Finding, findStoreBackupProblems } from "@kvcluster/client/health";
import {
  type BackupProblem,
  type BackupStatus,
  describeTimeline,
  type ShardBackupStatus,
} from "@kvcluster/protocol";
import { formatDateTime } from "../../components/formats.ts";

/** Archive lag above which a shard counts as lagging. The alerts use the same threshold. */
const LAG_MS_MAX = 300_000;
/** If backups lag more than this, the page's headline shows the last restorable time. */
const RECENT_MS = 60_000;
/** Age at which a restore test is outdated. By default, tests run weekly. */
const TEST_AGE_MS_MAX = 8 * 86_400_000;
const BRANCH_AGE_MS_MAX = 7 * 86_400_000;
const FULL_DELAY_MS_MAX = 7_200_000;

interface Rule extends Finding {
  readonly applies: (shard: ShardBackupStatus, nowMs: number) => boolean;
}

const RULES: readonly Rule[] = [
  {
    applies: ({ isEnabled }) => !isEnabled,
    severity: "critical",
    message: "Backups are off",
    impact: "A restore needs the archives of all shards.",
    remedy: "Give all nodes the same backup.url, or wait for the rolling update.",
  },
  {
    applies: ({ isListed, isRestorable }) => isListed && !isRestorable,
    severity: "critical",
    message: "The latest writes can’t be restored",
    impact: "No full backup has completed since archiving began, or since the last gap.",
    remedy: "The leader takes one as soon as it can reach the archive.",
  },
  {
    applies: ({ logShare }) => logShare > 0.5,
    severity: "critical",
    message: "The archive is about to get a gap",
    impact: "Unarchived entries use more than half of the log’s limit.",
    remedy: "Restore access to the archive, and pause bulk writes.",
  },
  {
    applies: ({ lastTest }) => lastTest !== null && lastTest.error !== "",
    severity: "critical",
    message: "The last restore test failed",
    impact: "A real restore would probably fail, too.",
    remedy: "Read the test’s log. If an object is damaged, back up now, and test again.",
  },
  {
    applies: ({ lagMs }) => lagMs > LAG_MS_MAX,
    severity: "warning",
    message: "The archive is more than five minutes behind",
    impact: "A restore would lose the writes since then.",
    remedy: "Check the connection from the leader to the archive.",
  },
  {
    applies: ({ nextFullMs }, nowMs) => nowMs - (nextFullMs ?? nowMs) > FULL_DELAY_MS_MAX,
    severity: "warning",
    message: "A full backup is overdue",
    impact: "A restore must replay more entries, so it takes longer.",
    remedy: "Check for failing uploads and frequent leader changes.",
  },
  {
    applies: ({ demotion }) => demotion === "replaced",
    severity: "warning",
    message: "A standby has taken over",
    impact: "This store stays read-only, and lacks the new primary’s writes.",
    remedy: "Send clients to the new primary, and stop this store.",
  },
  {
    applies: ({ demotedAt, demotion }) => demotedAt !== null && demotion !== "replaced",
    severity: "warning",
    message: "The store is demoted",
    impact: "It rejects writes with DEMOTED, so that a standby can take over.",
    remedy: "Send clients to the standby. Only if none was promoted, undo this with kv promote.",
  },
  {
    applies: ({ isEnabled, hasKeyRecovery }) => isEnabled && !hasKeyRecovery,
    severity: "warning",
    message: "There is no recovery key",
    impact: "If the key ring is lost, nobody can read the archive.",
    remedy: "Create a key, keep it elsewhere, and add its public key to backup.recoveryKeys.",
    command: "kv backup keygen recovery.key",
  },
];

const TASKS: Readonly<Record<BackupProblem["task"], string>> = {
  log: "Uploads",
  full: "Full backups",
  list: "Listings",
  delete: "Deletes",
};

function findingOf({ task, code, message }: BackupProblem): Finding {
  return {
    severity: "warning",
    message: `${TASKS[task]} fail with ${code}`,
    impact: message,
    remedy: "Check the archive and the credentials. The leader retries by itself.",
  };
}

function findingsOfHistory({ parent, otherTimelines }: BackupStatus, nowMs: number): Finding[] {
  const shared = otherTimelines.map(
    (other): Finding => ({
      severity: "warning",
      message: `Another cluster writes ${describeTimeline({ ...other, id: other.timeline })}`,
      impact: "It uses the same archive, so a restore has to name its timeline.",
      remedy: "Give each store its own prefix.",
    }),
  );
  if (parent?.origin !== "branch" || nowMs - parent.timeMs > BRANCH_AGE_MS_MAX) return shared;
  const branch: Finding = {
    severity: "warning",
    message: "The store has started from a rolled-back or cloned disk",
    impact: `It lacks the writes of timeline ${parent.timeline} after revision ${parent.revision}.`,
    remedy: "They can still be restored. Check whether you need them.",
    command: `kv backup changes --timeline ${parent.timeline} --from ${parent.revision}`,
  };
  return [branch, ...shared];
}

/** Returns the backup problems, most severe first. Shards with the same problem share an entry. */
export function findBackupProblems(status: BackupStatus, nowMs: number): readonly Finding[] {
  const { shards } = status;
  const isOff = shards.every(({ isEnabled }) => !isEnabled);
  const found = new Map<string, { finding: Finding; numbers: number[] }>();
  for (const shard of shards.filter(({ isUnreachable }) => !isUnreachable)) {
    const broken = RULES.slice(isOff ? 1 : 0).filter(({ applies }) => applies(shard, nowMs));
    for (const finding of [...shard.problems.map(findingOf), ...broken]) {
      const numbers = [...(found.get(finding.message)?.numbers ?? []), shard.shard];
      found.set(finding.message, { finding, numbers });
    }
  }
  return Array.from(found.values(), ({ finding, numbers }) => {
    if (numbers.length === shards.length) return finding;
    const where = `${numbers.length === 1 ? "shard" : "shards"} ${numbers.join(", ")}`;
    return { ...finding, message: `${finding.message} (${where})` };
  })
    .concat(shards.length > 1 ? findStoreBackupProblems(status, nowMs) : [])
    .concat(findingsOfHistory(status, nowMs))
    .sort((a, b) => Number(b.severity === "critical") - Number(a.severity === "critical"));
}

export function summarize(
  { shards, periods }: BackupStatus,
  [worst]: readonly Finding[],
): { readonly tone: "ok" | "warn" | "bad"; readonly sentence: string } {
  if (shards.every(({ isEnabled }) => !isEnabled))
    return { tone: "warn", sentence: "Continuous backups are off" };
  if (worst?.severity === "critical") return { tone: "bad", sentence: "Backups need attention" };
  if (shards.some((one) => !one.isListed && !one.isUnreachable))
    return { tone: "warn", sentence: "The leader hasn’t listed the archive yet" };
  if (shards.some(({ problems }) => problems.some(({ task }) => task === "list")))
    return { tone: "warn", sentence: "The leader can’t check the archive" };
  const last = periods.at(-1);
  if (last === undefined) return { tone: "warn", sentence: "Nothing can be restored yet" };
  const isBehind = shards.some(
    ({ lagMs, problems }) => lagMs > RECENT_MS || problems.some(({ task }) => task === "log"),
  );
  const sentence = isBehind
    ? `Restorable only until ${formatDateTime(last.to.timeMs)}`
    : `Restorable to any moment since ${formatDateTime(last.from.timeMs)}`;
  return { tone: worst === undefined ? "ok" : "warn", sentence };
}

/** Reports whether the last restore test is outdated: it's old, or from before an archive gap. */
export function isTestOutdated({ lastTest, periods }: ShardBackupStatus, nowMs: number): boolean {
  const sinceMs = Math.max(nowMs - TEST_AGE_MS_MAX, periods.at(-1)?.from.timeMs ?? nowMs);
  return lastTest !== null && lastTest.timeMs < sinceMs;
}
