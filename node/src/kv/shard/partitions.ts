/**
 * A partition is a set of keys that always stays on one shard. Each directory or key directly below
 * a prefix declared for sharding is one. All other keys form one partition on shard 0.
 */
import {
  ALL_KEYS,
  covers,
  encloses,
  hasKeys,
  keyInterval,
  overlaps,
  prefixInterval,
} from "./intervals.ts";
import type { Interval } from "./types.ts";

/** A key range that always stays on one shard. The default partition consists of several. */
export interface Partition extends Interval {
  readonly isDefault: boolean;
}

/** Returns the partition that contains a key. @param prefixes the declared prefixes, sorted */
export function partitionOf(prefixes: readonly string[], key: string): Partition {
  const prefix = prefixes.findLast((one) => key.startsWith(one));
  if (prefix === undefined) return gapAround(prefixes, key);
  const slash = key.indexOf("/", prefix.length);
  const { start, end } = slash < 0 ? keyInterval(key) : prefixInterval(key.slice(0, slash + 1));
  return { start, end, isDefault: false };
}

function gapAround(prefixes: readonly string[], key: string): Partition {
  let { start, end } = ALL_KEYS;
  for (const declared of prefixes.map(prefixInterval)) {
    if (declared.end <= key && declared.end > start) start = declared.end;
    if (declared.start > key && declared.start < end) end = declared.start;
  }
  return { start, end, isDefault: true };
}

/** Returns two different partitions that the intervals touch, or null if they touch only one. */
export function findCrossing(
  prefixes: readonly string[],
  intervals: readonly Interval[],
): readonly [Partition, Partition] | null {
  let first: Partition | null = null;
  for (const interval of intervals) {
    if (!hasKeys(interval) || (first !== null && encloses(first, interval))) continue;
    const own = partitionOf(prefixes, interval.start);
    if (first !== null && first.start !== own.start && !(first.isDefault && own.isDefault)) {
      return [first, own];
    }
    if (!encloses(own, interval)) return [own, partitionOf(prefixes, own.end)];
    first ??= own;
  }
  return null;
}

/** Returns a partition that moving this key interval would split or can't move, or else null. */
export function findCut(prefixes: readonly string[], interval: Interval): Partition | null {
  if (!covers(prefixes.map(prefixInterval), interval)) return { ...interval, isDefault: true };
  const edges = [interval.start, interval.end].map((bound) => partitionOf(prefixes, bound));
  return edges.find((one) => overlaps(one, interval) && !encloses(interval, one)) ?? null;
}
