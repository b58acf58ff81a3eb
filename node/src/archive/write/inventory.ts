/** The leader's view of its shard's archive: the last listing, plus its own uploads since. */
import type { RestorablePeriod, RestorePoint } from "@kvcluster/protocol";
import { type Catalog, CatalogReader, listNames } from "../catalog.ts";
import { type StateSample, type Subject, TIMELINES, timelineName } from "../names.ts";
import {
  type Coverage,
  isOngoing,
  membershipsOf,
  mergeRanges,
  periodsOf,
  pointsOf,
  rangeAt,
  restrict,
  thinned,
} from "../periods.ts";
import type { ObjectStore } from "../ports.ts";
import { verifiedPeriodsOf } from "../store-catalog.ts";

const NOTHING: Coverage = { ranges: [], fulls: [] };
const UPLOADED_POINTS_MAX = 4096;

function union(one: Coverage, other: Coverage): Coverage {
  const added = other.fulls.filter(({ id }) => !one.fulls.some((known) => known.id === id));
  const fulls =
    added.length === 0 ? one.fulls : [...one.fulls, ...added].sort((a, b) => a.index - b.index);
  return { ranges: mergeRanges([...one.ranges, ...other.ranges]), fulls };
}

export class Inventory {
  /** The result of the last listing, or null before the first one. */
  catalog: Catalog | null = null;
  coverage: Coverage = NOTHING;
  hasOtherTimelines = true;
  readonly #store: ObjectStore;
  readonly #reader: CatalogReader;
  readonly #isHome: boolean;
  /** Recent uploads, which a listing in progress may miss. */
  #recent = NOTHING;
  /** The ends of the segments that were uploaded since the last successful listing began. */
  #points: readonly RestorePoint[] = [];
  /** Records of changes to the list of shards, uploaded since the archive was last listed. */
  #samples: StateSample[] = [];
  /** The restorable periods of shards that have left the store, by directory. */
  #formerShards = new Map<string, readonly RestorablePeriod[]>();

  /**
   * Creates an empty cache of what a shard's backup archive holds.
   * @param isHome if shard 0
   */
  constructor(store: ObjectStore, directory: string, isHome: boolean) {
    this.#store = store;
    this.#isHome = isHome;
    this.#reader = new CatalogReader(store, directory);
  }

  add(uploaded: Partial<Coverage>): void {
    for (const range of uploaded.ranges ?? []) this.#reader.reopen(range);
    this.#points = this.#points.concat(pointsOf(uploaded.ranges ?? [])).slice(-UPLOADED_POINTS_MAX);
    this.coverage = union(this.coverage, { ...NOTHING, ...uploaded });
    this.#recent = union(this.#recent, { ...NOTHING, ...uploaded });
  }

  /**
   * Records an uploaded sharding state.
   * @returns whether the list of shards has changed
   */
  addSample(sample: StateSample): boolean {
    const before = this.#samples.at(-1) ?? this.catalog?.samples.at(-1);
    const differs = before?.shards.join() !== sample.shards.join();
    if (differs) this.#samples.push(sample);
    return differs;
  }

  remove(expiring: readonly Subject[]): void {
    const ids = new Set(expiring.map(({ id }) => id));
    this.coverage = {
      ...this.coverage,
      fulls: this.coverage.fulls.filter(({ id }) => !ids.has(id)),
    };
  }

  async scan(): Promise<Catalog> {
    this.#recent = NOTHING;
    const listed = new Set(this.#points);
    this.#reader.forget();
    const catalog = await this.#reader.read();
    const timelines = await listNames(this.#store, TIMELINES, timelineName);
    const former = new Map<string, readonly RestorablePeriod[]>();
    for (const shard of membershipsOf(this.#isHome ? catalog.samples : []).keys()) {
      if (!catalog.samples.at(-1)?.shards.includes(shard))
        former.set(
          shard,
          verifiedPeriodsOf(await new CatalogReader(this.#store, shard).read(), catalog),
        );
    }
    // Assume that other clusters share the bucket until a full backup of this one is listed.
    this.hasOtherTimelines = timelines.length > 1 || catalog.fulls.length === 0;
    this.#formerShards = former;
    this.catalog = catalog;
    this.#points = this.#points.filter((one) => !listed.has(one));
    this.#samples = this.#samples.filter(
      ({ index }) => index > (catalog.samples.at(-1)?.index ?? 0),
    );
    this.coverage = union(catalog, this.#recent);
    return catalog;
  }

  /** Whether the archive can restore up to a log index, from a full backup plus later entries. */
  reaches(index: number): boolean {
    const { ranges, fulls } = this.coverage;
    const base = (rangeAt(ranges, index)?.first ?? index + 1) - 1;
    return (fulls.at(-1)?.index ?? -1) >= base;
  }

  /** Returns some points of the archived log, mostly from the ends of the given periods. */
  pointsIn(periods: readonly RestorablePeriod[]): readonly RestorePoint[] {
    const listed = this.catalog?.logDirectories.flatMap(({ points }) => points) ?? [];
    const all = [...listed, ...this.#points].sort(
      (one, other) => one.revision - other.revision || one.timeMs - other.timeMs,
    );
    return periods.flatMap(({ to }) => thinned(all.filter((one) => one.revision <= to.revision)));
  }

  memberships(): Map<string, RestorablePeriod> {
    return membershipsOf([...(this.catalog?.samples ?? []), ...this.#samples]);
  }

  /** Returns the restorable time periods, except those that need a removed shard's lost backups. */
  periods(): readonly RestorablePeriod[] {
    const former = [...this.memberships()].filter(([, one]) => this.#isHome && !isOngoing(one));
    return former.reduce(
      (periods, [shard, one]) => restrict(periods, this.#formerShards.get(shard) ?? [], one),
      periodsOf(this.coverage),
    );
  }
}
