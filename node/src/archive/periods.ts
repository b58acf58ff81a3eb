/** Pure functions that compute the restorable points from the object names in a backup archive. */

import type { RestorablePeriod, RestorePoint, RestoreTarget } from "@kvcluster/protocol";
import { describePoint } from "@kvcluster/protocol";
import type { Limits } from "./markers.ts";
import { type FullBackup, type LogRange, type StateSample, UNKNOWN_REVISION } from "./names.ts";
import { ArchiveError } from "./ports.ts";

const BEGINNING: RestorePoint = { revision: 0, timeMs: 0 };
const END: RestorePoint = { revision: Number.MAX_SAFE_INTEGER, timeMs: Number.MAX_SAFE_INTEGER };

/** The archived log ranges and full backups, both oldest first. No two ranges touch. */
export interface Coverage {
  readonly ranges: readonly LogRange[];
  readonly fulls: readonly FullBackup[];
}

/** A restorable chain: full backups, and all log entries from the first of them up to `last`. */
export interface Chain extends RestorablePeriod {
  readonly fulls: readonly FullBackup[];
  /** The index just before this run of archived log entries, so the oldest to replay from. */
  readonly base: number;
  readonly last: number;
}

function combine(pick: typeof Math.min, one: RestorePoint, other: RestorePoint): RestorePoint {
  return { revision: pick(one.revision, other.revision), timeMs: pick(one.timeMs, other.timeMs) };
}

export function pointOf({ revision, timeMs }: RestorePoint): RestorePoint {
  return { revision, timeMs };
}

/** Joins ranges that overlap or touch. Overlaps are normal after a change of the leader. */
export function mergeRanges(ranges: readonly LogRange[]): readonly LogRange[] {
  const merged: LogRange[] = [];
  for (const range of ranges.toSorted((one, other) => one.first - other.first)) {
    const previous = range.first <= (merged.at(-1)?.last ?? -2) + 1 ? merged.pop() : undefined;
    const { first, revision } = previous ?? range;
    const { last, term, timeMs, demotedAt } =
      previous && previous.last > range.last ? previous : range;
    // If the ranges' end times differ by 1 ms, keep the later one. A leader that uploads the same
    // entries again reports 1 ms less, as it can't rule out further entries in that millisecond.
    const isClosed = previous?.timeMs === timeMs + 1 || range.timeMs === timeMs + 1;
    merged.push({
      first,
      last,
      term,
      timeMs: isClosed ? timeMs + 1 : timeMs,
      demotedAt,
      revision: Math.max(revision, range.revision),
    });
  }
  return merged;
}

/** Returns the archived log range that contains the entry at `index` or begins right after it. */
export function rangeAt(ranges: readonly LogRange[], index: number): LogRange | undefined {
  return ranges.find(({ first, last }) => first <= index + 1 && index <= last);
}

export function chainsOf({ ranges, fulls }: Coverage): readonly Chain[] {
  const chains = new Map<number, Omit<Chain, "fulls"> & { readonly fulls: FullBackup[] }>();
  for (const full of fulls) {
    const range = rangeAt(ranges, full.index) ?? {
      ...full,
      first: full.index + 1,
      last: full.index,
    };
    const { first, last } = range;
    const chain = chains.get(last);
    const own = chain?.fulls ?? [];
    own.push(full);
    // Take the earliest and latest times, as a clock jump can give a later backup an earlier time.
    const from = combine(Math.min, chain?.from ?? full, full);
    const to = combine(Math.max, full, range);
    chains.set(last, { from, to, fulls: own, base: first - 1, last });
  }
  return [...chains.values()];
}

export function periodsOf(coverage: Coverage): readonly RestorablePeriod[] {
  return chainsOf(coverage).map(({ from, to }) => ({ from, to }));
}

/** Ends a shard's periods at the lowest limit for its directory. */
export function limited(
  periods: readonly RestorablePeriod[],
  directory: string,
  limits: readonly (Limits | undefined)[],
): readonly RestorablePeriod[] {
  const max = Math.min(...limits.map((one) => one?.[directory] ?? END.revision));
  return periods
    .filter(({ from }) => from.revision <= max)
    .map(({ from, to }) => ({ from, to: { ...to, revision: Math.min(to.revision, max) } }));
}

/** Compares a point with a target: negative if it's earlier, and positive if it's later. */
export function compareTo(point: RestorePoint, target: RestoreTarget): number {
  if (target.type === "latest") return -1;
  return target.type === "time" ? point.timeMs - target.timeMs : point.revision - target.revision;
}

export function includes({ from, to }: RestorablePeriod, target: RestoreTarget): boolean {
  return target.type === "latest" || (compareTo(from, target) <= 0 && compareTo(to, target) >= 0);
}

/** Returns when each shard other than 0 may have been part of the store, by its directory. */
export function membershipsOf(samples: readonly StateSample[]): Map<string, RestorablePeriod> {
  const memberships = new Map<string, RestorablePeriod>();
  for (const [at, { shards, since }] of samples.entries()) {
    const to = pointOf(samples[at + 1] ?? END);
    for (const shard of shards)
      memberships.set(shard, { from: memberships.get(shard)?.from ?? since, to });
  }
  return memberships;
}

/** Reports whether a shard's period of membership in the store has no end yet. */
export function isOngoing({ to }: RestorablePeriod): boolean {
  return to.revision === END.revision;
}

/**
 * Narrows a store's restorable periods to those in which a given shard is restorable too, or wasn't
 * part of the store. If a period's end time precedes its start, only its revisions are restorable.
 */
export function restrict(
  periods: readonly RestorablePeriod[],
  shard: readonly RestorablePeriod[],
  { from, to }: RestorablePeriod = { from: BEGINNING, to: END },
): readonly RestorablePeriod[] {
  const before = { from: BEGINNING, to: { revision: from.revision - 1, timeMs: from.timeMs - 1 } };
  const allowed: RestorablePeriod[] = [];
  for (const next of [before, ...shard, { from: to, to: END }]) {
    const last = allowed.at(-1);
    if (last && next.from.revision <= last.to.revision + 1 && next.from.timeMs <= last.to.timeMs)
      allowed[allowed.length - 1] = {
        from: combine(Math.min, last.from, next.from),
        to: combine(Math.max, last.to, next.to),
      };
    else allowed.push(next);
  }
  return periods
    .flatMap((one) =>
      allowed.map((other) => ({
        from: combine(Math.max, one.from, other.from),
        to: combine(Math.min, one.to, other.to),
      })),
    )
    .filter((one) => one.from.revision <= one.to.revision)
    .sort((one, other) => one.to.revision - other.to.revision);
}

/** Returns the point at the end of each segment that knows its revision, oldest first. */
export function pointsOf(segments: readonly LogRange[]): readonly RestorePoint[] {
  const exact = segments.filter(({ revision }) => revision !== UNKNOWN_REVISION);
  return exact.sort((one, other) => one.last - other.last).map(pointOf);
}

/** Keeps the last points, and ever fewer of the earlier ones: about 20 of an hour's 3,600. */
export function thinned(points: readonly RestorePoint[]): readonly RestorePoint[] {
  const kept: RestorePoint[] = [];
  for (let age = 1; age <= points.length; age = Math.ceil(age * 1.5))
    kept.unshift(...points.slice(-age).slice(0, 1));
  return kept;
}

/**
 * Ends a sharded store's period at the last time at which shard 0 had no later revision. A
 * time means shard 0's revision then, and another shard may be behind that although it has
 * archived later times, for example while it can't reach shard 0.
 * @param points any points of shard 0's log. With fewer, the period ends earlier
 */
export function endByHome(
  { from, to }: RestorablePeriod,
  points: readonly RestorePoint[],
): RestorablePeriod {
  const reached = points.filter(({ revision }) => revision <= to.revision);
  const endMs = reached.reduce((most, { timeMs }) => Math.max(most, timeMs), 0);
  return { from, to: { ...to, timeMs: Math.min(to.timeMs, endMs || from.timeMs - 1) } };
}

/** The periods that can be restored both by revision and by time. */
export function advertised(periods: readonly RestorablePeriod[]): readonly RestorablePeriod[] {
  return periods.filter(({ from, to }) => from.timeMs <= to.timeMs);
}

/** The error for a target that no period includes. It names the nearest points. */
export function notRestorable(
  periods: readonly RestorablePeriod[],
  target: RestoreTarget,
): ArchiveError {
  const usable = target.type === "time" ? advertised(periods) : periods;
  const before = usable.findLast(({ to }) => compareTo(to, target) < 0)?.to;
  const after = usable.find(({ from }) => compareTo(from, target) > 0)?.from;
  const nearest = [before, after].flatMap((one) => (one ? [describePoint(one)] : []));
  if (nearest.length === 0)
    return new ArchiveError("ARCHIVE_GAP", "the archive has no complete full backup of the store");
  const side = before ? "after the end of the archive" : "before the oldest full backup";
  const where = nearest.length === 2 ? "in a gap of the archive" : side;
  const problem =
    target.type === "latest"
      ? "the latest entries can't be restored, because objects are missing or damaged"
      : `the ${target.type} is ${where}`;
  const advice = `restore to ${nearest.join(" or to ")}`;
  const isLate = before !== undefined && after === undefined && target.type !== "latest";
  const how = isLate ? `, where it ends: pass ${before.revision} or "latest" as the point` : "";
  return new ArchiveError("ARCHIVE_GAP", `${problem}; ${advice}${how}`);
}
