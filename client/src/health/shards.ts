/** Health rules for a sharded store, and descriptions of its ranges and moves. */
import type {
  JsonKey,
  KeyBounds,
  MoveStatus,
  RangeLoss,
  ShardsResponse,
} from "@kvcluster/protocol";
import { formatBytes } from "./bytes.ts";
import type { Finding } from "./finding.ts";

/** Quotes and escapes a key, so that a writer can't control an administrator's terminal. */
function quote({ key, keyBase64 }: JsonKey): string {
  if (key === undefined) return `base64:${keyBase64}`;
  const escaped = (one: string): string => `\\u{${one.codePointAt(0)?.toString(16)}}`;
  return JSON.stringify(key).replace(/[\p{Cc}\p{Cf}]/gu, escaped);
}

/** Describes a range as `"a" to "m"`. The end is exclusive. */
export function describeRange({ start, end }: KeyBounds): string {
  return `${start.key === "" ? "start" : quote(start)} to ${end === null ? "end" : quote(end)}`;
}

/** Describes a move's phase, with its progress or the reason for its cancellation. */
export function describePhase(move: MoveStatus): string {
  const { phase, cancelReason, copiedBytes, totalBytes } = move;
  if (cancelReason !== "") return `${phase}, because ${cancelReason}`;
  return `${phase}, ${formatBytes(copiedBytes)} of ${formatBytes(totalBytes)}`;
}

export function describeMove(move: MoveStatus): string {
  const { from, to, reason } = move;
  return `${describeRange(move)}, from shard ${from} to ${to} (${reason}): ${describePhase(move)}`;
}

/** Returns the fraction of a move's data that has been copied, from 0 to 1. */
export function copiedShare({ phase, copiedBytes, totalBytes }: MoveStatus): number {
  return totalBytes === 0 ? Number(phase === "purging") : copiedBytes / totalBytes;
}

export function describeHotspot({ key, shard }: ShardsResponse["hotspots"][number]): string {
  return `The key ${quote(key)} overloads shard ${shard}`;
}

const LOSSES = {
  recentWrites: "may have lost its latest writes",
  someKeys: "has only a partial copy of its keys",
  allKeys: "has lost all its keys",
} as const;

export function describeLoss(loss: RangeLoss): string {
  return `${describeRange(loss)} ${LOSSES[loss.lost]}`;
}

function findLosses(losses: readonly RangeLoss[]): readonly Finding[] {
  if (losses.length === 0) return [];
  return [
    {
      severity: "warning",
      message: "A recovery may have lost writes, and kept only a part of some transactions",
      impact: `${losses.map(describeLoss).join("; ")}.`,
      remedy: "Check these keys against those that are written with them. Then clear this list.",
      command: "kv shards clear-losses",
    },
  ];
}

/** Checks that each key has one owner. Ranges can be compared only while all are known and at rest. */
function findOwnerProblems({ shards, ranges, move }: ShardsResponse): readonly Finding[] {
  if (move !== null || shards.some(({ available }) => !available)) return [];
  const ends = [{ key: "" }, ...ranges.map(({ end }) => end)];
  return ends.flatMap((end, at): readonly Finding[] => {
    const start = ranges[at]?.start ?? null;
    const [before, after] = [end, start].map((one) => (one === null ? "the end" : quote(one)));
    if (before === after) return [];
    const message = `The keys between ${before} and ${after} don't have exactly one shard`;
    const impact =
      "The shards' data is from different moments. Those keys are missing or outdated.";
    const remedy = "Put back the latest disks of all shards, or restore a backup.";
    return [{ severity: "critical", message, impact, remedy }];
  });
}

export function findShardProblems(status: ShardsResponse): readonly Finding[] {
  const { shards, move, hotspots } = status;
  const down = shards.filter(({ available }) => !available);
  const outages = down.map(({ number, members, rolledBack = false }): Finding => {
    const impacts = [
      number === 0
        ? "Writes and linearizable reads fail on all shards, and no lease expires."
        : "Requests for its keys fail, and watches of them stall.",
    ];
    if (move?.from === number || move?.to === number) impacts.push("The running move waits.");
    const names = members.map(({ name }) => name).join(", ");
    return {
      severity: "critical",
      message: `Shard ${number} ${rolledBack ? "has lost committed writes" : "is unavailable"}`,
      impact: impacts.join(" "),
      remedy: rolledBack
        ? `Put back the latest disks of its nodes (${names}), or recover the shard.`
        : `Start a majority of its nodes (${names}), or check the network to their peer ports.`,
      runbook: "KVClusterShardUnavailable",
    };
  });
  // Report a hot key only as advice, since the one sample may show a short burst.
  const imbalances = hotspots.map(
    (hotspot): Finding => ({
      severity: "advice",
      message: describeHotspot(hotspot),
      impact: "Its shard reaches its limits before the others.",
      remedy: "Let clients cache the key with a watch, or spread its writes over several keys.",
      runbook: "KVClusterHotKey",
    }),
  );
  return [...outages, ...findOwnerProblems(status), ...findLosses(status.losses), ...imbalances];
}
