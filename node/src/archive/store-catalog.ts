/** What an archive has of one timeline, over all of its shards. Pure. */
import {
  describePoint,
  type RestorablePeriod,
  type RestorePoint,
  type RestoreTarget,
} from "@kvcluster/protocol";
import { type Catalog, lastIndexOf } from "./catalog.ts";
import { limitsOf } from "./markers.ts";
import { directoryOf, inheritedIdOf, type NamedTimeline } from "./names.ts";
import { chainsOf, includes, limited, notRestorable, periodsOf } from "./periods.ts";
import { ArchiveError } from "./ports.ts";

/** One shard's archived writes after the store's last restorable point. */
export interface DroppedWrites {
  readonly shard: number;
  readonly count: number;
  readonly firstRevision: number;
  readonly lastRevision: number;
}

/** What the logs show about the end of a sharded store's archive (read/store-end.ts). */
export interface StoreEnd {
  /** By directory: where a shard's archive ends, if it has missed nothing up to the last point. */
  readonly idleSince: Readonly<Record<string, number>>;
  /** The numbers of the shards whose archives lack what follows the last point. */
  readonly lacking: readonly number[];
  readonly dropped: readonly DroppedWrites[];
}

export interface StoreCatalog extends NamedTimeline {
  /** The catalog of shard 0. */
  readonly home: Catalog;
  /** The catalogs of the shards at the timeline's end, by shard number. */
  readonly shards: readonly Catalog[];
  /** The catalogs of all shards that the timeline has ever had, by directory. */
  readonly catalogs: ReadonlyMap<string, Catalog>;
  readonly periods: readonly RestorablePeriod[];
  /** Undefined unless the logs were read. `periods` then rely on the objects' names alone. */
  readonly end?: StoreEnd;
}

/** Returns the archive directory of a shard other than shard 0. */
export function shardDirectoryOf({ id, catalogs }: StoreCatalog, clusterId: string): string {
  const inherited = directoryOf(inheritedIdOf(id, clusterId));
  return catalogs.has(inherited) ? inherited : directoryOf(clusterId);
}

/** Returns the periods of a shard that are known to be from the same store as shard 0's log. */
export function verifiedPeriodsOf(shard: Catalog, home: Catalog): readonly RestorablePeriod[] {
  const limits = [shard, home].map(({ markers }) => limitsOf(markers));
  return limited(periodsOf(shard), shard.directory, limits);
}

/** Returns when a timeline's cluster was last known to be running. */
export function endMsOf({ home, beganAtMs }: StoreCatalog): number {
  return Math.max(beganAtMs, home.ranges.at(-1)?.timeMs ?? 0);
}

/** Returns the number that a shard has, or had, in its store. */
export function numberOf({ home }: StoreCatalog, { directory }: Catalog): number {
  const sample = home.samples.findLast(({ shards }) => shards.includes(directory));
  return (sample?.shards.indexOf(directory) ?? -1) + 1;
}

function shardsWithGap({ shards, periods }: StoreCatalog): readonly Catalog[] {
  const revision = periods.at(-1)?.to.revision ?? Number.POSITIVE_INFINITY;
  return shards.filter((one) => {
    const chain = chainsOf(one).at(-1);
    return !chain || chain.last < lastIndexOf(one) || chain.from.revision > revision;
  });
}

/** Whether the latest restorable point is followed by a gap, in one shard or across shards. */
export function endsInGap(store: StoreCatalog): boolean {
  return store.periods.length === 0 || shardsWithGap(store).length > 0;
}

/** Returns why the last restorable point may lack archived writes, or null if it has them all. */
export function findLoss(store: StoreCatalog): ArchiveError | null {
  const { shards, periods, end } = store;
  const point = periods.at(-1)?.to;
  if (point === undefined || endsInGap(store)) return gapAtEnd(store);
  if (shards.length === 1) return null;
  if (end === undefined) throw new Error("the end of a sharded store's archive wasn't read");
  return end.dropped.length === 0 ? null : incomplete(point, end);
}

function gapAtEnd(store: StoreCatalog): ArchiveError {
  const error = notRestorable(store.periods, { type: "latest" });
  const ends = store.shards.map((one) => {
    const revision = one.ranges.at(-1)?.revision;
    const isUsable = verifiedPeriodsOf(one, store.home).length > 0;
    const flaw = shardsWithGap(store).includes(one) ? " after a gap" : "";
    const extent = `reaches revision ${revision}${isUsable ? flaw : " without a usable full backup"}`;
    return `shard ${numberOf(store, one)} ${revision === undefined ? "is empty" : extent}`;
  });
  if (ends.length > 1) error.message += `. In the archive, ${ends.join(", ")}`;
  return error;
}

function incomplete(point: RestorePoint, { lacking, dropped }: StoreEnd): ArchiveError {
  const writes = dropped.map(
    (one) =>
      `${one.count} on shard ${one.shard} (revisions ${one.firstRevision} to ${one.lastRevision})`,
  );
  return new ArchiveError(
    "ARCHIVE_INCOMPLETE",
    `the whole store can be restored only to ${describePoint(point)}, because the archive lacks ` +
      `later changes of shard ${lacking.join(" and shard ")}. That drops archived writes: ` +
      `${writes.join(", ")}. \`kv backup changes --from ${point.revision}\` lists them`,
  );
}

/**
 * Checks a restore target, and resolves "latest" to one revision for all shards of a sharded store.
 * Every reader of an archive calls it, so none drops archived writes unless the user accepts that.
 * @throws ArchiveError ARCHIVE_GAP if it isn't restorable; for "latest", as `findLoss` returns
 */
export function pinTarget(
  store: StoreCatalog,
  target: RestoreTarget,
  acceptsLoss = false,
): RestoreTarget {
  const loss = target.type === "latest" && !acceptsLoss ? findLoss(store) : null;
  if (loss !== null) throw loss;
  const period = store.periods.findLast((one) => includes(one, target));
  if (period === undefined) throw notRestorable(store.periods, target);
  if (target.type !== "latest" || (store.shards.length === 1 && !endsInGap(store))) return target;
  return { type: "revision", revision: period.to.revision };
}

/** Whether the store is read-only, and the archive has all of its writes. */
export function isDemoted(store: StoreCatalog): boolean {
  const revision = store.periods.at(-1)?.to.revision ?? 0;
  const demotions = store.shards.map(({ ranges }) => ranges.at(-1)?.demotedAt ?? 0);
  return !endsInGap(store) && demotions.every((at) => at > 0 && at <= revision);
}
