/**
 * A partition is a set of keys that the balancer keeps on one shard if it can, so that their
 * transactions take one log entry. Each directory directly below a hinted prefix is one. Any other
 * key is a partition of its own.
 */
import { keyInterval, prefixInterval } from "./intervals.ts";
import type { Interval } from "./types.ts";

/**
 * Returns the partition that contains a key.
 * @param prefixes the hinted prefixes, sorted
 */
export function partitionOf(prefixes: readonly string[], key: string): Interval {
  const prefix = prefixes.findLast((one) => key.startsWith(one));
  const slash = prefix === undefined ? -1 : key.indexOf("/", prefix.length);
  return slash < 0 ? keyInterval(key) : prefixInterval(key.slice(0, slash + 1));
}
