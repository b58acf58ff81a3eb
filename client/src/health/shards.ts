/** Health rules for a sharded store, and descriptions of its ranges and moves. */
import type { JsonKey, KeyBounds, MoveStatus, ShardsResponse } from "@kvcluster/protocol";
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

export function describePartition(partition: JsonKey | null): string {
  return partition === null ? "default partition" : `partition ${quote(partition)}`;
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

export function describeHotspot(hotspot: ShardsResponse["hotspots"][number]): string {
  const { partition, shard, kind } = hotspot;
  return `The ${describePartition(partition)} on shard ${shard} is too ${kind} to balance`;
}

export function findShardProblems({ shards, move, hotspots }: ShardsResponse): readonly Finding[] {
  const down = shards.filter(({ available }) => !available);
  const outages = down.map(({ number, members }): Finding => {
    const impacts = ["Requests for its keys fail, and its watches stall."];
    if (number === 0) impacts.push("Leases can't be granted or renewed.");
    if (move?.from === number || move?.to === number) impacts.push("The running move waits.");
    const names = members.map(({ name }) => name).join(", ");
    return {
      severity: "critical",
      message: `Shard ${number} is unavailable`,
      impact: impacts.join(" "),
      remedy: `Start a majority of its nodes (${names}), or check the network to their peer ports.`,
      runbook: "KVClusterShardUnavailable",
    };
  });
  // Report an overloaded partition only as advice, since the one sample may show a short burst.
  const imbalances = hotspots.map(
    (hotspot): Finding => ({
      severity: "advice",
      message: describeHotspot(hotspot),
      impact: "Its shard reaches its limits before the others.",
      remedy: "If no transaction spans its directories, declare a prefix that splits it.",
      runbook: "KVClusterPartitionHotspot",
    }),
  );
  return [...outages, ...imbalances];
}
