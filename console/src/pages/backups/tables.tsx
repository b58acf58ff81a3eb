/** Tables of the backups page: the restorable time periods, and each shard's backup status. */
import { isUnchanged } from "@kvcluster/client/health";
import type { BackupStatus, ShardBackupStatus } from "@kvcluster/protocol";
import type { JSX } from "preact";
import {
  formatBytes,
  formatCount,
  formatDateTime,
  formatDuration,
} from "../../components/formats.ts";
import { StateLabel } from "../../components/state-label.tsx";
import { isTestOutdated } from "./summary.ts";

type Row = Readonly<Record<string, JSX.Element | string>>;

function Table({ label, rows }: { label: string; rows: readonly Row[] }): JSX.Element | null {
  if (rows[0] === undefined) return null;
  const titles = Object.keys(rows[0]);
  return (
    <table class="list" aria-label={label}>
      <thead>
        <tr>
          {titles.map((title) => (
            <th key={title} scope="col">
              {title}
            </th>
          ))}
        </tr>
      </thead>
      <tbody>
        {rows.map((row, at) => (
          <tr key={at}>
            {titles.map((title) => (
              <td key={title} data-l={title}>
                {row[title]}
              </td>
            ))}
          </tr>
        ))}
      </tbody>
    </table>
  );
}

export function Periods({ status: { periods, shards } }: { status: BackupStatus }): JSX.Element {
  const rows = periods.map(({ from, to }, at) => {
    const next = periods[at + 1];
    return {
      From: formatDateTime(from.timeMs),
      To: !next && isUnchanged({ periods, shards }) ? "Now" : formatDateTime(to.timeMs),
      Revisions: `${formatCount(from.revision)} to ${formatCount(to.revision)}`,
      "Gap after it": next ? formatDuration(Math.max(0, next.from.timeMs - to.timeMs)) : "–",
    };
  });
  return <Table label="Restorable periods" rows={rows.reverse()} />;
}

function nextFull({ runningFull, nextFullMs }: ShardBackupStatus): string {
  if (runningFull === null) return nextFullMs === null ? "–" : formatDateTime(nextFullMs);
  const { bytes, totalBytes } = runningFull;
  return `Running: ${formatBytes(bytes)} of about ${formatBytes(Math.max(bytes, totalBytes))}`;
}

function testOutcome(shard: ShardBackupStatus, nowMs: number): JSX.Element | string {
  const { lastTest, isListed } = shard;
  if (lastTest === null) return isListed ? "Never" : "–";
  const { timeMs, durationMs, error } = lastTest;
  const text = `${formatDateTime(timeMs)}, ${error || `passed in ${formatDuration(durationMs)}`}`;
  if (error === "" && isTestOutdated(shard, nowMs))
    return <StateLabel tone="warn" text={`${text}, outdated`} />;
  return <StateLabel tone={error === "" ? "ok" : "bad"} text={text} />;
}

export function Shards({
  shards,
  nowMs,
}: {
  shards: readonly ShardBackupStatus[];
  nowMs: number;
}): JSX.Element {
  const rows = shards.map((shard) => {
    const full = shard.fullBackups.at(-1);
    return {
      ...(shards.length > 1 && { Shard: String(shard.shard) }),
      Lag: shard.isListed || shard.lagMs > 0 ? formatDuration(shard.lagMs) : "–",
      "Log used": `${Math.round(100 * shard.logShare)} %`,
      "Last full backup": full ? `${formatDateTime(full.timeMs)}, ${formatBytes(full.bytes)}` : "–",
      "Next full backup": nextFull(shard),
      "Last restore test": testOutcome(shard, nowMs),
    };
  });
  return <Table label="Archiving" rows={rows} />;
}
