/** Lays out the bar that shows which shard owns which key ranges. Pure. */
import type { JsonKey, KeyBounds, ShardsResponse } from "@kvcluster/protocol";

export interface Segment extends KeyBounds {
  readonly shard: number;
  readonly bytes: number;
  readonly isMoving: boolean;
}

/** Returns a string that sorts like the key's bytes. A null bound sorts after all keys. */
function orderOf(bound: JsonKey | null): string {
  if (bound === null) return "\u0100";
  if (bound.key === undefined) return atob(bound.keyBase64 ?? "");
  return String.fromCharCode(...new TextEncoder().encode(bound.key));
}

/** Returns the shards' key ranges in order, with a range that is being moved as its own item. */
export function segmentsOf({ ranges, move }: Pick<ShardsResponse, "ranges" | "move">): Segment[] {
  const resting = ranges.map((range): Segment => ({ ...range, isMoving: false }));
  if (move === null) return resting;
  const [start, end] = [orderOf(move.start), orderOf(move.end)];
  const others = resting.flatMap((range) => {
    if (orderOf(range.end) <= start || end <= orderOf(range.start)) return [range];
    const parts = [
      ...(orderOf(range.start) < start ? [{ ...range, end: move.start }] : []),
      ...(move.end !== null && end < orderOf(range.end) ? [{ ...range, start: move.end }] : []),
    ];
    // Estimate the size of each part that isn't moving as an equal share of the remaining bytes.
    const bytes = Math.max(0, range.bytes - move.totalBytes) / parts.length;
    return parts.map((part) => ({ ...part, bytes }));
  });
  const moving = { ...move, shard: move.from, bytes: move.totalBytes, isMoving: true };
  return [...others, moving].sort((a, b) => (orderOf(a.start) < orderOf(b.start) ? -1 : 1));
}
