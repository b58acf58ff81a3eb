/** Collects the sizes and the load of a shard from its members. */
import {
  byStart,
  type Interval,
  keyInterval,
  owns,
  partitionOf,
  type Size,
  type Tenure,
} from "../../kv/index.ts";
import { type Deadline, tolerate } from "../../replica/index.ts";
import { stateOf, type Topology } from "../routing/topology.ts";
import type { Census } from "../rpc/calls.ts";
import type { ShardClient } from "../rpc/shard-client.ts";

const SURVEY_MS = 2000;

/** A partition's share of the requests, estimated from samples. */
export interface PartitionLoad extends Interval {
  readonly perSecond: number;
}

/** A shard's data size and request load, as input for the balancer. Sizes are absent if down. */
export interface Survey extends Census {
  readonly shard: number;
  readonly owned: readonly Tenure[];
  /** The request load of each partition, in key order. */
  readonly load: readonly PartitionLoad[];
  /** The lowest free disk space among the shard's members. */
  readonly freeBytes: number;
}

export async function survey(
  topology: Topology,
  shard: ShardClient,
  deadline: Deadline = topology.deadline(SURVEY_MS),
): Promise<Survey> {
  const patience = deadline.within(SURVEY_MS);
  const links = shard.isDown ? [] : shard.links.filter(({ report }) => report !== null);
  const free = links.map(({ report }) => report?.freeBytes ?? 0);
  const before = stateOf(shard);
  const [census, ...loads] = await Promise.all([
    shard.isDown ? null : shard.callLeader("census", null, patience).catch(tolerate),
    ...links.map((link) =>
      link.call("load", null, { deadline: patience, minIndex: 0 }).catch(tolerate),
    ),
  ]);
  const state = stateOf(shard);
  const samples = loads.flatMap((one) =>
    (one?.keys ?? [])
      .filter((key) => owns(state, keyInterval(key)))
      .map((key) => ({ key, perSecond: (one?.perSecond ?? 0) / (one?.keys.length ?? 1) })),
  );
  const isSettled = before.adopted === state.adopted && before.decided.move === state.decided.move;
  return {
    shard: shard.number,
    owned: state.owned,
    chunks: census?.chunks.filter((chunk) => owns(state, chunk)) ?? [],
    isCurrent: isSettled && census?.isCurrent === true,
    load: loadByPartition(samples, topology.map.prefixes),
    freeBytes: free.length === 0 ? 0 : Math.min(...free),
  };
}

interface Sample {
  readonly key: string;
  readonly perSecond: number;
}

/** Sums sampled requests by partition, or by key in one that has most of the shard's load. */
function loadByPartition(
  samples: readonly Sample[],
  prefixes: readonly string[],
): readonly PartitionLoad[] {
  const rateOf = (some: readonly Sample[]): number =>
    some.reduce((sum, { perSecond }) => sum + perSecond, 0);
  const sum = (some: readonly Sample[], hints: readonly string[]) =>
    Array.from(Map.groupBy(some, ({ key }) => partitionOf(hints, key).start).values(), (own) => ({
      ...partitionOf(hints, own[0]?.key ?? ""),
      perSecond: rateOf(own),
      own,
    }));
  const perSecondMax = rateOf(samples) / 2;
  return sum(samples, prefixes)
    .flatMap((one) => (one.perSecond > perSecondMax ? sum(one.own, []) : one))
    .map(({ start, end, perSecond }) => ({ start, end, perSecond }))
    .sort(byStart);
}

/** Caches running totals of key range sizes, since the balancer sums thousands of ranges. */
const runningTotals = new WeakMap<Survey["chunks"], readonly (Interval & Size)[]>();

/** Returns the key interval of each chunk of a shard's data, with running totals of their sizes. */
function totalsOf(chunks: Survey["chunks"]): readonly (Interval & Size)[] {
  let [keys, bytes] = [0, 0];
  const totals =
    runningTotals.get(chunks) ??
    chunks.map((chunk) => {
      const { start, end } = chunk.onlyIn === null ? chunk : keyInterval(chunk.onlyIn);
      keys += chunk.keys;
      bytes += chunk.bytes;
      return { start, end, keys, bytes };
    });
  runningTotals.set(chunks, totals);
  return totals;
}

/** Returns the number of leading items that pass a test, by binary search. */
function countLeading<T>(sorted: readonly T[], passes: (item: T) => boolean): number {
  let low = 0;
  for (let high = sorted.length; low < high; ) {
    const middle = (low + high) >>> 1;
    const item = sorted[middle];
    if (item !== undefined && passes(item)) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Returns an upper bound on the size of a shard's data in a key interval. */
export function sizeIn({ chunks }: Pick<Survey, "chunks">, interval: Interval): Size {
  const totals = totalsOf(chunks);
  const sizeOf = (count: number): Size => totals[count - 1] ?? { keys: 0, bytes: 0 };
  const before = sizeOf(countLeading(totals, ({ end }) => end <= interval.start));
  const through = sizeOf(countLeading(totals, ({ start }) => start < interval.end));
  return { keys: through.keys - before.keys, bytes: through.bytes - before.bytes };
}

/** Returns a shard's requests per second in a key interval. */
export function loadIn({ load }: Pick<Survey, "load">, interval: Interval): number {
  const from = countLeading(load, ({ start }) => start < interval.start);
  const to = countLeading(load, ({ end }) => end <= interval.end);
  return load.slice(from, to).reduce((sum, { perSecond }) => sum + perSecond, 0);
}
