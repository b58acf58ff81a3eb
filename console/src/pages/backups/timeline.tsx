/** The restorable periods on a time axis. The tables below it have the same facts as text. */
import { isUnchanged } from "@kvcluster/client/health";
import type { BackupStatus, ShardBackupStatus } from "@kvcluster/protocol";
import type { JSX } from "preact";
import { formatBytes, formatDateTime } from "../../components/formats.ts";

interface Mark {
  readonly kind: "period" | "gap" | "pending" | "full" | "passed" | "failed";
  readonly fromMs: number;
  readonly toMs?: number;
  readonly detail?: string;
}

const NAMES: Readonly<Record<Mark["kind"], string>> = {
  period: "Restorable",
  gap: "Gap",
  pending: "Not archived yet",
  full: "Full backup",
  passed: "Test passed",
  failed: "Test failed",
};

function periodMarks(
  { periods, shards }: Pick<BackupStatus, "periods" | "shards">,
  nowMs: number,
): Mark[] {
  return periods.flatMap(({ from, to }, at): Mark[] => {
    const period = { kind: "period", fromMs: from.timeMs, toMs: to.timeMs } as const;
    const nextMs = periods[at + 1]?.from.timeMs;
    if (nextMs !== undefined) return [period, { kind: "gap", fromMs: to.timeMs, toMs: nextMs }];
    const toMs = Math.max(nowMs, to.timeMs);
    if (isUnchanged({ periods, shards })) return [{ ...period, toMs }];
    return [period, { kind: "pending", fromMs: to.timeMs, toMs }];
  });
}

function shardMarks(shard: ShardBackupStatus, nowMs: number): Mark[] {
  const { periods, fullBackups, lastTest } = shard;
  const marks = periodMarks({ periods, shards: [shard] }, nowMs);
  for (const { timeMs, bytes } of fullBackups)
    marks.push({ kind: "full", fromMs: timeMs, detail: `, ${formatBytes(bytes)}` });
  if (lastTest !== null)
    marks.push({ kind: lastTest.error === "" ? "passed" : "failed", fromMs: lastTest.timeMs });
  return marks;
}

function titleOf({ kind, fromMs, toMs, detail = "" }: Mark): string {
  const end = toMs === undefined ? "" : ` to ${formatDateTime(toMs)}`;
  return `${NAMES[kind]}: ${formatDateTime(fromMs)}${end}${detail}`;
}

export function Timeline({ status, nowMs }: { status: BackupStatus; nowMs: number }): JSX.Element {
  const lanes = status.shards.map((one) => ({
    name: `Shard ${one.shard}`,
    marks: shardMarks(one, nowMs),
  }));
  if (lanes.length > 1) lanes.unshift({ name: "Whole store", marks: periodMarks(status, nowMs) });
  const all = lanes.flatMap(({ marks }) => marks);
  if (all.length === 0) return <p class="note">No full backup is known yet.</p>;
  const startMs = Math.min(...all.map(({ fromMs }) => fromMs));
  // Extends the axis to the newest backup, in case the browser's clock is behind the leader's.
  const endMs = Math.max(nowMs, startMs + 1, ...all.map(({ fromMs, toMs }) => toMs ?? fromMs));
  const percent = (ms: number): string => `${(100 * Math.max(0, ms)) / (endMs - startMs)}%`;
  const place = ({ fromMs, toMs }: Mark): Record<string, string> => ({
    left: percent(fromMs - startMs),
    ...(toMs !== undefined && { width: percent(toMs - fromMs) }),
  });
  return (
    <div class="timeline" role="img" aria-label="Timeline of the restorable periods">
      {lanes.map(({ name, marks }) => (
        <div key={name}>
          {lanes.length > 1 && name}
          <div class="lane">
            {marks.map((mark, at) => (
              <i key={at} data-mark={mark.kind} title={titleOf(mark)} style={place(mark)} />
            ))}
          </div>
        </div>
      ))}
      <p class="ends">
        <span>{formatDateTime(startMs)}</span>
        <span>{formatDateTime(endMs)}</span>
      </p>
      <p class="marks">
        {[...new Set(all.map(({ kind }) => kind))].map((kind) => (
          <span key={kind}>
            <i data-mark={kind} /> {kind === "full" ? "Recent full backup" : NAMES[kind]}
          </span>
        ))}
      </p>
    </div>
  );
}
