/** Compares the key ranges of the shards' status. Pure. */
import type { KeyBounds, ShardsResponse } from "@kvcluster/client";
import type { JsonKey } from "@kvcluster/protocol";

/** The bounds of a key range in hexadecimal, which sorts like the bytes. */
interface Span {
  readonly start: string;
  readonly end: string;
}

const AFTER_ALL = "g";

export function spanOf({ start, end }: KeyBounds): Span {
  const hex = ({ key, keyBase64 = "" }: JsonKey): string =>
    (key === undefined ? Buffer.from(keyBase64, "base64") : Buffer.from(key)).toString("hex");
  return { start: hex(start), end: end === null ? AFTER_ALL : hex(end) };
}

/**
 * Returns the key ranges that no shard but the lost ones owns. The lost shards needn't be known.
 * @throws Error if another shard is down too, as its ranges may be unknown or outdated
 */
export function lostRanges(status: ShardsResponse, lost: readonly number[]): readonly KeyBounds[] {
  const down = status.shards.find(({ number, available }) => !available && !lost.includes(number));
  if (down !== undefined) throw new Error(`shard ${down.number} is down too: nothing was changed`);
  const gaps: KeyBounds[] = [];
  let start: JsonKey = { key: "" };
  for (const kept of status.ranges.filter(({ shard }) => !lost.includes(shard))) {
    const gap = { start, end: kept.start };
    if (spanOf(gap).start < spanOf(gap).end) gaps.push(gap);
    if (kept.end === null) return gaps;
    start = kept.end;
  }
  return [...gaps, { start, end: null }];
}
