/** Formats times, periods and progress for `kv backup`. */
import { formatBytes } from "@kvcluster/client/health";
import type {
  BackupProgress,
  RestorablePeriod,
  RestoreTestSummary,
  TimelineOrigin,
} from "@kvcluster/protocol";
import { drawProgress, drawsProgress, withBar } from "../output/progress.ts";
import { cut } from "../output/table.ts";
import type { Session } from "../session.ts";
import { widthOf } from "../streams.ts";

const REDRAW_MS = 200;
/** Time between two progress lines when the output isn't a terminal. */
const LINE_MS = 5_000;

/** Formats a time with milliseconds, so that it can be passed to `--to` without rounding. */
export function formatTime(timeMs: number): string {
  return new Date(timeMs).toISOString();
}

export function formatDuration(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`;
  if (ms < 120_000) return `${(ms / 1_000).toFixed(1)} s`;
  if (ms < 7_200_000) return `${Math.round(ms / 60_000)} min`;
  return ms < 172_800_000 ? `${Math.round(ms / 3_600_000)} h` : `${Math.round(ms / 86_400_000)} d`;
}

export function formatAge(timeMs: number): string {
  return `${formatDuration(Math.max(0, Date.now() - timeMs))} ago`;
}

export function countOf(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? "" : "s"}`;
}

export function describeTest(test: RestoreTestSummary | null): string {
  if (test === null) return "never";
  const age = formatAge(test.timeMs);
  return test.error === ""
    ? `passed ${age}, in ${formatDuration(test.durationMs)}`
    : `FAILED ${age}: ${test.error}`;
}

const ORIGINS: Readonly<Record<TimelineOrigin, string>> = {
  blank: "continued from",
  restore: "restored from",
  resume: "resumed from",
  promotion: "promoted from",
  snapshot: "restored from a file of",
  recovery: "recovered from",
  branch: "branched from",
};

/** Returns a table row that says which backup history, at which revision, this one continues. */
export function originRow(parent: {
  readonly origin: TimelineOrigin;
  readonly timeline: string;
  readonly revision: number;
}): readonly string[] {
  const why = parent.origin === "branch" ? ", because a disk was rolled back or cloned" : "";
  return [ORIGINS[parent.origin], `${parent.timeline} at revision ${parent.revision}${why}`];
}

export function sharedArchiveWarning(other: string): string {
  const advice = "give each store its own prefix, or a restore has to name its timeline";
  return `another running cluster writes to this archive, as ${other}: ${advice}`;
}

export function printPeriods(
  session: Session,
  periods: readonly RestorablePeriod[],
): Promise<void> {
  if (periods.length === 0) return session.printLine("Nothing is restorable.");
  const rows = periods.map(({ from, to }) => [
    formatTime(from.timeMs),
    formatTime(to.timeMs),
    `${from.revision} to ${to.revision}`,
  ]);
  return session.printTable([["RESTORABLE FROM", "TO", "REVISIONS"], ...rows]);
}

/** Shows progress as a bar on a terminal, and otherwise as a line every few seconds. */
export class StageProgress {
  readonly #session: Session;
  #stage = "";
  #beganMs = 0;
  #shownMs = performance.now();

  constructor(session: Session) {
    this.#session = session;
  }

  async show(progress: BackupProgress): Promise<void> {
    const session = this.#session;
    const { stage, unit, done, total } = progress;
    const nowMs = performance.now();
    const isNew = stage !== this.#stage;
    if (isNew) [this.#stage, this.#beganMs] = [stage, nowMs];
    const isDrawn = drawsProgress(session);
    const isUrgent = isNew && (isDrawn || stage.startsWith("waiting"));
    if (!isUrgent && nowMs - this.#shownMs < (isDrawn ? REDRAW_MS : LINE_MS)) return;
    this.#shownMs = nowMs;
    const amount = unit === "bytes" ? formatBytes(done) : `${done} ${unit}`;
    const bar = { share: total === 0 ? null : done / total, elapsedMs: nowMs - this.#beganMs };
    const text = withBar(done === 0 ? stage : `${stage}: ${amount}`, bar);
    const width = widthOf(session.streams.stderr);
    if (isDrawn) await drawProgress(session, cut(text, width - 1));
    else await session.note(session.wantsDocuments ? JSON.stringify(progress) : text);
  }

  async clear(): Promise<void> {
    if (drawsProgress(this.#session)) await drawProgress(this.#session, "");
  }
}

export function waitingFor(what: string): BackupProgress {
  return { stage: `waiting for ${what}`, unit: "entries", done: 0, total: 0 };
}

/** Writes a warning to standard error, as JSON if the command's output is JSON. */
export function warn(session: Session, text: string): Promise<void> {
  const line = `warning: ${text}`;
  return session.note(session.wantsDocuments ? JSON.stringify({ warning: line }) : line);
}
