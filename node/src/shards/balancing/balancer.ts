/**
 * Chooses the next move. Pure.
 *
 * It can't oscillate under a steady load. A balancing move transfers less than the difference
 * between its two shards, so it lowers the variance of its metric. And it must not put the target
 * above the tolerance in the other metric, so it never causes a move for that one.
 */
import {
  ALL_KEYS,
  byStart,
  clip,
  covers,
  hull,
  type Interval,
  type Move,
  prefixInterval,
  type ShardMap,
  subtract,
} from "../../kv/index.ts";
import { loadIn, type Survey, sizeIn } from "./survey.ts";

/** A shard counts as overloaded if its size or request rate exceeds this multiple of the mean. */
const TOLERANCE = 1.3;
/** The size and request rate below which a shard is never considered overloaded. */
const SIGNIFICANT = { bytes: 64 * 1024 * 1024, requests: 200 };
export const MOVE_BYTES_MAX: number = 256 * 1024 * 1024;
/** The balancer moves no more key ranges to a shard that already owns this many. */
export const RANGES_MAX = 256;
/** Keys are moved to a new shard until its size is this fraction of the mean shard size. */
const FILLED = 0.8;
/** A shard needs free disk space of this multiple of a key range's size to receive that range. */
const DISK_FACTOR = 3;

export type Proposal = Omit<Move, "id" | "startedAtMs">;
type Metric = keyof typeof SIGNIFICANT;

export interface BalanceFacts {
  readonly map: Pick<ShardMap, "shards" | "prefixes" | "goal" | "dedicated">;
  /** The size and load of each shard, indexed by shard number. */
  readonly surveys: readonly Survey[];
  readonly nowMs: number;
}

export function hasSpaceFor(target: Survey, bytes: number): boolean {
  return target.freeBytes > DISK_FACTOR * bytes;
}

function measure(metric: Metric, shard: Survey, interval: Interval = ALL_KEYS): number {
  return metric === "bytes" ? sizeIn(shard, interval).bytes : loadIn(shard, interval);
}

function isDedicated(map: BalanceFacts["map"], shard: number): boolean {
  return map.dedicated.some((one) => one.shard === shard);
}

/** Returns the shards that aren't being removed or dedicated, the least loaded first. */
function ranked({ map, surveys }: BalanceFacts, metric: Metric): readonly Survey[] {
  const staying = surveys.filter(
    ({ shard }) => map.shards[shard]?.phase !== "draining" && !isDedicated(map, shard),
  );
  return staying.sort((one, other) => measure(metric, one) - measure(metric, other));
}

function meanOf(facts: BalanceFacts, metric: Metric): number {
  const shards = ranked(facts, metric);
  return shards.reduce((sum, one) => sum + measure(metric, one), 0) / shards.length;
}

function limitOf(facts: BalanceFacts, metric: Metric): number {
  return Math.max(SIGNIFICANT[metric], TOLERANCE * meanOf(facts, metric));
}

function propose(
  source: Survey,
  { start, end }: Interval,
  rest: Pick<Move, "to" | "reason">,
): Proposal {
  return { start, end, from: source.shard, size: sizeIn(source, { start, end }), ...rest };
}

/** Returns the first contiguous key range that a shard owns within `bounds`. */
function firstRange({ owned }: Survey, bounds: Interval): Interval | null {
  const [head, ...rest] = clip(owned, bounds);
  if (head === undefined) return null;
  return {
    start: head.start,
    end: rest.reduce((end, one) => (one.start === end ? one.end : end), head.end),
  };
}

/** Returns the next move that brings a key interval to one shard, or null if it's all there. */
export function gather(
  surveys: readonly Survey[],
  interval: Interval,
  rest: Pick<Move, "to" | "reason">,
): Proposal | null {
  for (const source of surveys.filter(({ shard }) => shard !== rest.to)) {
    const range = firstRange(source, interval);
    if (range !== null) return propose(source, range, rest);
  }
  return null;
}

/** Picks the next key range to move off a shard that is being removed. Null if none can move. */
export function drain(facts: BalanceFacts): Proposal | null {
  const { map, surveys } = facts;
  const source = surveys.findLast(
    ({ shard, owned }) => map.shards[shard]?.phase === "draining" && owned.length > 0,
  );
  const whole = source && firstRange(source, ALL_KEYS);
  return whole ? moveOff(facts, source, whole) : null;
}

/** Picks the next range of other keys to move off a dedicated shard. Null if none can move. */
export function evict(facts: BalanceFacts): Proposal | null {
  for (const { shard, prefix } of facts.map.dedicated) {
    const source = facts.surveys[shard];
    if (source === undefined) continue;
    const owned = subtract(source.owned, prefixInterval(prefix)).toSorted(byStart);
    const whole = firstRange({ ...source, owned }, ALL_KEYS);
    const move = whole && moveOff(facts, source, whole);
    if (move !== null) return move;
  }
  return null;
}

/** Proposes to move the start of a range to the smallest shard that has space for it. */
function moveOff(facts: BalanceFacts, source: Survey, whole: Interval): Proposal | null {
  for (const target of ranked(facts, "bytes")) {
    const bytesMax = Math.min(MOVE_BYTES_MAX, target.freeBytes / DISK_FACTOR / 2);
    let bytes = 0;
    const beyond = clip(source.chunks, whole).find((chunk, at) => {
      bytes += chunk.bytes;
      return at > 0 && bytes > bytesMax;
    });
    const move = propose(
      source,
      { ...whole, end: beyond?.start ?? whole.end },
      { to: target.shard, reason: "drain" },
    );
    if (hasSpaceFor(target, move.size.bytes)) return move;
  }
  return null;
}

/** Returns the next move of keys into a new shard, or null if it has its share of the data. */
export function fill(facts: BalanceFacts, target: Survey): Proposal | null {
  if (isDedicated(facts.map, target.shard)) return null;
  const isShort = measure("bytes", target) < FILLED * meanOf(facts, "bytes");
  for (const source of isShort ? ranked(facts, "bytes").toReversed() : []) {
    const offer = offerOf(facts, { metric: "bytes", source, isFill: true });
    const range = chooseRange(facts, offer, target);
    if (range !== null) return propose(source, range, { to: target.shard, reason: "fill" });
  }
  // Give a key range to a shard that owns none, even if it lost its ranges to newer shards.
  const older = facts.surveys.filter(({ shard }) => facts.map.shards[shard]?.phase === "active");
  const empty = [target, ...older].find(
    ({ shard, owned }) => owned.length === 0 && !isDedicated(facts.map, shard),
  );
  return empty === undefined ? null : presplit(facts, empty);
}

/** In an empty store, gives a new shard an equal slice of the key space from "a" to "z". */
function presplit({ map, surveys }: BalanceFacts, target: Survey): Proposal | null {
  const [prefix = ""] = map.prefixes;
  const letter = (shard: number): string =>
    String.fromCharCode(97 + Math.round((26 * shard) / surveys.length));
  const share = {
    start: `${prefix}${letter(target.shard)}`,
    end: `${prefix}${letter(target.shard + 1)}`,
  };
  const shared = surveys.filter(({ shard }) => !isDedicated(map, shard));
  const move = gather(shared, share, { to: target.shard, reason: "fill" });
  const isCheap =
    move !== null && move.size.bytes < SIGNIFICANT.bytes && hasSpaceFor(target, move.size.bytes);
  return isCheap ? move : null;
}

/** Returns a move that relieves an overloaded shard, or null if none is needed or helps. */
export function rebalance(facts: BalanceFacts): Proposal | null {
  for (const metric of ["bytes", "requests"] as const) {
    const shards = ranked(facts, metric);
    const limit = limitOf(facts, metric);
    for (const source of shards.filter((one) => measure(metric, one) > limit).reverse()) {
      const offer = offerOf(facts, { metric, source, isFill: false });
      for (const target of shards) {
        const range = chooseRange(facts, offer, target);
        if (range !== null) return propose(source, range, { to: target.shard, reason: metric });
      }
    }
  }
  return null;
}

interface Run extends Interval {
  readonly weight: number;
}

/** The partitions that the balancer could move off one shard, before it picks a target. */
interface Offer {
  readonly metric: Metric;
  readonly source: Survey;
  readonly isFill: boolean;
  /** The movable partitions in groups. Adjacent partitions in one group can move together. */
  readonly groups: readonly (readonly Run[])[];
}

function offerOf({ nowMs }: BalanceFacts, terms: Omit<Offer, "groups">): Offer {
  const { metric, source, isFill } = terms;
  const free = source.owned.filter(({ restsUntilMs }) => isFill || restsUntilMs <= nowMs);
  const items =
    metric === "bytes"
      ? source.chunks.map(({ start, end, bytes }) => ({ start, end, weight: bytes }))
      : source.load.map(({ start, end, perSecond }) => ({ start, end, weight: perSecond }));
  const canMove = (run: Interval): boolean => covers(free, run);
  const groups: Run[][] = [];
  for (const [at, item] of items.entries()) {
    const last = groups.at(-1)?.at(-1);
    if (last && last === items[at - 1] && canMove(hull(last, item))) groups.at(-1)?.push(item);
    else if (canMove(item)) groups.push([item]);
  }
  return { ...terms, groups };
}

/** Chooses the adjacent partitions whose move brings both shards closest to the mean. */
function chooseRange(facts: BalanceFacts, offer: Offer, target: Survey): Interval | null {
  const { metric, source, isFill, groups } = offer;
  const [high, low, mean] = [
    measure(metric, source),
    measure(metric, target),
    meanOf(facts, metric),
  ];
  const wanted = Math.min(high - mean, mean - low, metric === "bytes" ? MOVE_BYTES_MAX : high);
  if (wanted <= 0 || target.owned.length >= RANGES_MAX) return null;
  const other = metric === "bytes" ? "requests" : "bytes";
  const headroom = Math.max(0, limitOf(facts, other) - measure(other, target));
  const isAllowed = (run: Run): boolean => {
    const bytes = measure("bytes", source, run);
    if (!hasSpaceFor(target, bytes)) return false;
    return isFill || (bytes <= MOVE_BYTES_MAX && measure(other, source, run) <= headroom);
  };
  // Among equally good key ranges, prefer the last, so the source's keys stay contiguous.
  const error = ({ weight }: Run): number => Math.round((20 * Math.abs(weight - wanted)) / wanted);
  const runs = [wanted, wanted / 4].flatMap((weight) =>
    groups.flatMap((one) => runsOf(one, weight)),
  );
  const useful = runs.filter(({ weight }) => weight > wanted / 20 && weight <= 0.75 * (high - low));
  return (
    useful
      .reverse()
      .sort((a, b) => error(a) - error(b))
      .find(isAllowed) ?? null
  );
}

/** Lists candidate ranges to move: the longest run within `weightMax` ending at each partition. */
function runsOf(items: readonly Run[], weightMax: number): readonly Run[] {
  const runs: Run[] = [];
  const window: Run[] = [];
  let weight = 0;
  for (const item of items) {
    window.push(item);
    weight += item.weight;
    for (let [head] = window; head !== undefined; [head] = window) {
      const run = { start: head.start, end: item.end, weight };
      if (weight <= weightMax || head === item) {
        runs.push(run);
        break;
      }
      weight -= window.shift()?.weight ?? 0;
    }
  }
  return runs;
}

/** A key so busy that it would overload any shard. */
export interface Hotspot {
  readonly shard: number;
  readonly key: string;
}

export function findHotspots(facts: BalanceFacts): readonly Hotspot[] {
  const requestsMax = limitOf(facts, "requests");
  return facts.surveys.flatMap(({ shard, load }) =>
    load
      .filter(({ perSecond }) => perSecond > requestsMax)
      .map(({ start }) => ({ shard, key: start })),
  );
}
