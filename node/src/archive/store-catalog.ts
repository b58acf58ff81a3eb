/** What an archive has of one timeline, over all of its shards. Pure. */
import type { RestorablePeriod, RestoreTarget } from "@kvcluster/protocol";
import { type Catalog, lastIndexOf } from "./catalog.ts";
import { directoryOf, inheritedIdOf, type NamedTimeline } from "./names.ts";
import { chainsOf, includes, notRestorable } from "./periods.ts";

export interface StoreCatalog extends NamedTimeline {
  /** The catalog of shard 0. */
  readonly home: Catalog;
  /** The catalogs of the shards at the timeline's end, by shard number. */
  readonly shards: readonly Catalog[];
  /** The catalogs of all shards that the timeline has ever had, by directory. */
  readonly catalogs: ReadonlyMap<string, Catalog>;
  readonly periods: readonly RestorablePeriod[];
}

/** Returns the archive directory of a shard other than shard 0. */
export function shardDirectoryOf({ id, catalogs }: StoreCatalog, clusterId: string): string {
  const inherited = directoryOf(inheritedIdOf(id, clusterId));
  return catalogs.has(inherited) ? inherited : directoryOf(clusterId);
}

/** Returns when a timeline's cluster was last known to be running. */
export function endMsOf({ home, beganAtMs }: StoreCatalog): number {
  return Math.max(beganAtMs, home.ranges.at(-1)?.timeMs ?? 0);
}

/** Whether the latest restorable point is followed by a gap, in one shard or across shards. */
export function endsInGap({ shards, periods }: StoreCatalog): boolean {
  const revision = periods.at(-1)?.to.revision ?? -1;
  return shards.some((one) => {
    const chain = chainsOf(one).at(-1);
    return !chain || chain.last < lastIndexOf(one) || chain.from.revision > revision;
  });
}

/**
 * Checks a restore target, and resolves "latest" to one revision for all shards of a sharded store.
 * @throws ArchiveError ARCHIVE_GAP if it isn't restorable, or if "latest" would stop at a gap
 */
export function pinTarget(store: StoreCatalog, target: RestoreTarget): RestoreTarget {
  const period = store.periods.findLast((one) => includes(one, target));
  if (period === undefined || (target.type === "latest" && endsInGap(store)))
    throw notRestorable(store.periods, target);
  if (target.type !== "latest" || store.shards.length === 1) return target;
  return { type: "revision", revision: period.to.revision };
}

/** Whether the store is read-only, and the archive has all of its writes. */
export function isDemoted(store: StoreCatalog): boolean {
  const revision = store.periods.at(-1)?.to.revision ?? 0;
  const demotions = store.shards.map(({ ranges }) => ranges.at(-1)?.demotedAt ?? 0);
  return !endsInGap(store) && demotions.every((at) => at > 0 && at <= revision);
}
