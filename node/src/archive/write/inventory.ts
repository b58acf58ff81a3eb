/** The leader's picture of its shard's archive: the last listing, and its own uploads since. */
import type { RestorablePeriod, RestoreTestSummary } from "@kvcluster/protocol";
import { type Catalog, CatalogReader, listNames } from "../catalog.ts";
import { type FullBackup, type Marker, TIMELINES, timelineName } from "../names.ts";
import {
  type Coverage,
  membershipsOf,
  mergeRanges,
  periodsOf,
  rangeAt,
  restrict,
} from "../periods.ts";
import type { ObjectStore } from "../ports.ts";

const NOTHING: Coverage = { ranges: [], fulls: [] };

function union(one: Coverage, other: Coverage): Coverage {
  const added = other.fulls.filter(({ id }) => !one.fulls.some((known) => known.id === id));
  const fulls =
    added.length === 0 ? one.fulls : [...one.fulls, ...added].sort((a, b) => a.index - b.index);
  return { ranges: mergeRanges([...one.ranges, ...other.ranges]), fulls };
}

export function lastTestOf(markers: readonly Marker[]): RestoreTestSummary | null {
  const test = markers.findLast((one) => one.type === "tested");
  return test ? { timeMs: test.timeMs, durationMs: test.durationMs, error: test.error } : null;
}

export class Inventory {
  /** null before the first listing. */
  catalog: Catalog | null = null;
  coverage: Coverage = NOTHING;
  hasOtherTimelines = true;
  readonly #store: ObjectStore;
  readonly #reader: CatalogReader;
  readonly #isHome: boolean;
  /** A listing that is running may miss these. */
  #recent = NOTHING;
  /** The periods of shards that have left the store, by directory. */
  #formerShards = new Map<string, readonly RestorablePeriod[]>();

  /** @param isHome whether this is shard 0 */
  constructor(store: ObjectStore, directory: string, isHome: boolean) {
    this.#store = store;
    this.#isHome = isHome;
    this.#reader = new CatalogReader(store, directory);
  }

  add(uploaded: Partial<Coverage>): void {
    this.coverage = union(this.coverage, { ...NOTHING, ...uploaded });
    this.#recent = union(this.#recent, { ...NOTHING, ...uploaded });
  }

  remove(expiring: readonly FullBackup[]): void {
    const ids = new Set(expiring.map(({ id }) => id));
    this.coverage = {
      ...this.coverage,
      fulls: this.coverage.fulls.filter(({ id }) => !ids.has(id)),
    };
  }

  /** Costs one request. */
  async haveMarkersChanged(): Promise<boolean> {
    return JSON.stringify(await this.#reader.markers()) !== JSON.stringify(this.catalog?.markers);
  }

  async scan(): Promise<Catalog> {
    this.#recent = NOTHING;
    this.#reader.forget();
    const catalog = await this.#reader.read();
    const timelines = await listNames(this.#store, TIMELINES, timelineName);
    const former = new Map<string, readonly RestorablePeriod[]>();
    for (const shard of membershipsOf(this.#isHome ? catalog.samples : []).keys()) {
      if (!catalog.samples.at(-1)?.shards.includes(shard))
        former.set(shard, periodsOf(await new CatalogReader(this.#store, shard).read()));
    }
    // Its own may not be listed yet, but it is before any full backup.
    this.hasOtherTimelines = timelines.length > 1 || catalog.fulls.length === 0;
    this.#formerShards = former;
    this.catalog = catalog;
    this.coverage = union(catalog, this.#recent);
    return catalog;
  }

  /** Whether a full backup and the entries after it reach `index`. */
  reaches(index: number): boolean {
    const { ranges, fulls } = this.coverage;
    const base = (rangeAt(ranges, index)?.first ?? index + 1) - 1;
    return (fulls.at(-1)?.index ?? -1) >= base;
  }

  memberships(): Map<string, RestorablePeriod> {
    return membershipsOf(this.catalog?.samples ?? []);
  }

  /** On shard 0, without the times that need a former shard's missing objects. */
  periods(): readonly RestorablePeriod[] {
    const memberships = this.memberships();
    return [...this.#formerShards].reduce(
      (periods, [shard, own]) => restrict(periods, own, memberships.get(shard)),
      periodsOf(this.coverage),
    );
  }
}
