/** Finds the timeline and the point to restore. It reads only names. */

import type { RestorablePeriod, RestoreTarget, TimelineSummary } from "@kvcluster/protocol";
import { describePoint } from "@kvcluster/protocol";
import { type Catalog, CatalogReader, lastIndexOf, listNames } from "../catalog.ts";
import { directoryOf, TIMELINES, type Timeline, timelineName } from "../names.ts";
import {
  advertised,
  chainsOf,
  includes,
  membershipsOf,
  notRestorable,
  periodsOf,
  restrict,
} from "../periods.ts";
import { ArchiveError, type ObjectStore } from "../ports.ts";
import { lastTestOf } from "../write/inventory.ts";

const NAMED_MAX = 10;

/** Everything that an archive has of one timeline. */
export interface StoreCatalog extends Timeline {
  /** Of shard 0. */
  readonly home: Catalog;
  /** Of the shards at its end, by number. */
  readonly shards: readonly Catalog[];
  /** Of all shards that it has had, by directory. */
  readonly catalogs: ReadonlyMap<string, Catalog>;
  readonly periods: readonly RestorablePeriod[];
}

export class Timelines {
  readonly #store: ObjectStore;
  readonly #readers = new Map<string, CatalogReader>();

  constructor(store: ObjectStore) {
    this.#store = store;
  }

  /** Oldest first. */
  async list(): Promise<readonly Timeline[]> {
    const all = await listNames(this.#store, TIMELINES, timelineName);
    // A proposal that was repeated can give one timeline two names.
    return all
      .filter(({ clusterId }, at) => clusterId !== all[at - 1]?.clusterId)
      .sort((one, other) => one.beganAtMs - other.beganAtMs);
  }

  async read({ clusterId, beganAtMs, parent }: Timeline): Promise<StoreCatalog> {
    const home = await this.#catalog(directoryOf(clusterId));
    const catalogs = new Map([[home.directory, home]]);
    let periods = periodsOf(home);
    for (const [directory, membership] of membershipsOf(home.samples)) {
      const catalog = await this.#catalog(directory);
      catalogs.set(directory, catalog);
      periods = restrict(periods, periodsOf(catalog), membership);
    }
    // A sample precedes its segments, so the log may not have reached a shard's removal yet.
    const lastIndex = lastIndexOf(home);
    const reached = Math.max(
      0,
      home.samples.findLastIndex(({ index }) => index <= lastIndex),
    );
    const names = new Set(home.samples.slice(reached).flatMap(({ shards }) => shards));
    const others = [...names].flatMap((one) => catalogs.get(one) ?? []);
    return { clusterId, beganAtMs, parent, home, shards: [home, ...others], catalogs, periods };
  }

  async readAll(): Promise<readonly StoreCatalog[]> {
    const all: StoreCatalog[] = [];
    for (const timeline of await this.list()) all.push(await this.read(timeline));
    return all;
  }

  /**
   * @param id null: the timeline that has the target, if there is no doubt about it
   * @throws ArchiveError ARCHIVE_EMPTY, TIMELINE_NOT_FOUND, TIMELINE_AMBIGUOUS, ARCHIVE_GAP
   */
  async select(id: string | null, target: RestoreTarget): Promise<StoreCatalog> {
    if (id === null) return chooseTimeline(await this.readAll(), target);
    const timeline = (await this.list()).find(({ clusterId }) => clusterId === id);
    if (timeline !== undefined) return await this.read(timeline);
    throw new ArchiveError(
      "TIMELINE_NOT_FOUND",
      `the archive has no timeline ${id}: \`kv backup list\` shows all`,
    );
  }

  #catalog(directory: string): Promise<Catalog> {
    const reader = this.#readers.get(directory) ?? new CatalogReader(this.#store, directory);
    this.#readers.set(directory, reader);
    return reader.read();
  }
}

/** When its cluster was last known to be running. */
export function endMsOf({ home, beganAtMs }: StoreCatalog): number {
  return Math.max(beganAtMs, home.ranges.at(-1)?.timeMs ?? 0);
}

/**
 * Chooses only if each timeline has replaced the one before it. So neither a staging copy nor a
 * cluster that began blank by accident can hide the real data. Pure.
 */
export function chooseTimeline(all: readonly StoreCatalog[], target: RestoreTarget): StoreCatalog {
  const newest = all.at(-1);
  if (newest === undefined)
    throw new ArchiveError("ARCHIVE_EMPTY", "the archive is empty: check its URL");
  // A cluster that ended before its first full backup has nothing to offer.
  const abandoned = all.filter(
    (one) => one.periods.length === 0 && endMsOf(one) < newest.beganAtMs,
  );
  const chain = all.filter((one) => !abandoned.includes(one));
  const isChain = chain.slice(1).every((child, at) => {
    const parent = chain[at] ?? child;
    const origin = abandoned.reduceRight(
      (id, one) => (one.clusterId === id ? one.parent : id),
      child.parent,
    );
    const isReplaced =
      endMsOf(parent) <= child.beganAtMs ||
      parent.home.markers.some(({ type }) => type === "promoted");
    return origin === parent.clusterId && isReplaced;
  });
  if (!isChain || (chain.length > 1 && newest.periods.length === 0)) throw ambiguous(chain);
  const found = chain.findLast(({ periods }) => periods.some((one) => includes(one, target)));
  if (found !== undefined || target.type === "latest") return found ?? newest;
  throw notRestorable(
    chain.flatMap(({ periods }) => periods),
    target,
  );
}

function ambiguous(timelines: readonly StoreCatalog[]): ArchiveError {
  const choices = timelines.slice(-NAMED_MAX).map(({ clusterId, periods }) => {
    const end = periods.at(-1)?.to;
    return `${clusterId} ${end ? `up to ${describePoint(end)}` : "without a full backup"}`;
  });
  return new ArchiveError(
    "TIMELINE_AMBIGUOUS",
    `name the timeline to restore: ${choices.join("; ")}`,
  );
}

/** Whether the latest point is before a gap: of one shard, or of the shards taken together. */
export function endsInGap({ shards, periods }: StoreCatalog): boolean {
  const revision = periods.at(-1)?.to.revision ?? -1;
  return shards.some((one) => {
    const chain = chainsOf(one).at(-1);
    return !chain || chain.last < lastIndexOf(one) || chain.from.revision > revision;
  });
}

/**
 * Checks a target, and gives all shards the same one. `latest` never silently stops at a gap.
 * @throws ArchiveError ARCHIVE_GAP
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

export function summarize({
  clusterId,
  parent,
  beganAtMs,
  periods,
  shards,
  home,
}: StoreCatalog): TimelineSummary {
  const fullBackups = shards.flatMap(({ fulls }, shard) =>
    fulls.map(({ revision, timeMs, bytes }) => ({ shard, revision, timeMs, bytes })),
  );
  return {
    timeline: clusterId,
    parent: parent || null,
    beganAtMs,
    periods: advertised(periods),
    fullBackups,
    lastTest: lastTestOf(home.markers),
  };
}
