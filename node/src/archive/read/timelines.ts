/** Lists an archive's timelines and their contents. It reads only object names. */

import type { RestorablePeriod, RestoreTarget, TimelineSummary } from "@kvcluster/protocol";
import {
  type Catalog,
  CatalogReader,
  lastIndexOf,
  listMarkers,
  listNames,
  listPoints,
} from "../catalog.ts";
import { chooseTimeline, isReplaced } from "../history.ts";
import { lastTestOf } from "../markers.ts";
import { directoryOf, type Marker, type NamedTimeline, TIMELINES, timelineName } from "../names.ts";
import { advertised, endByHome, membershipsOf, periodsOf, restrict } from "../periods.ts";
import type { ObjectStore } from "../ports.ts";
import { endMsOf, isDemoted, type StoreCatalog, verifiedPeriodsOf } from "../store-catalog.ts";

/** Lists an archive's timelines, oldest first. */
export async function listTimelines(store: ObjectStore): Promise<readonly NamedTimeline[]> {
  const all = await listNames(store, TIMELINES, timelineName);
  // Drop duplicates, since two copies of a cluster can each record the same timeline.
  return all
    .filter(({ id }, at) => id !== all[at - 1]?.id)
    .map(({ objectBytes: _, ...timeline }) => timeline)
    .sort((one, other) => one.beganAtMs - other.beganAtMs);
}

export class Timelines {
  readonly #store: ObjectStore;
  readonly #isCautious: boolean;
  readonly #readers = new Map<string, CatalogReader>();

  /** Reads an archive. `isCautious` omits log segments that a cloned cluster may yet overrule. */
  constructor(store: ObjectStore, isCautious = false) {
    this.#isCautious = isCautious;
    this.#store = store;
  }

  async read(timeline: NamedTimeline): Promise<StoreCatalog> {
    const home = await this.#catalog(directoryOf(timeline.id));
    const catalogs = new Map([[home.directory, home]]);
    let periods = periodsOf(home);
    for (const [directory, membership] of membershipsOf(home.samples)) {
      const catalog = await this.#catalog(directory);
      catalogs.set(directory, catalog);
      periods = restrict(periods, verifiedPeriodsOf(catalog, home), membership);
    }
    if (catalogs.size > 1) periods = await this.#endByHome(periods, home);
    // Skip shard lists that are ahead of the archived log when finding the last restorable one.
    const lastIndex = lastIndexOf(home);
    const reached = Math.max(
      0,
      home.samples.findLastIndex(({ index }) => index <= lastIndex),
    );
    const names = new Set(home.samples.slice(reached).flatMap(({ shards }) => shards));
    const others = [...names].flatMap((one) => catalogs.get(one) ?? []);
    return { ...timeline, home, shards: [home, ...others], catalogs, periods };
  }

  /** Returns the catalogs of all timelines, oldest first. */
  async readAll(): Promise<readonly StoreCatalog[]> {
    const all: StoreCatalog[] = [];
    for (const timeline of await listTimelines(this.#store)) all.push(await this.read(timeline));
    return all;
  }

  /**
   * Returns the time periods that will stay restorable. It omits the latest log uploads if a copy
   * of the cluster has begun to take over the archive, which could invalidate them. A copy that
   * starts later sees these uploads, and writes its backups to a separate history.
   */
  async settledPeriods(store: StoreCatalog): Promise<readonly RestorablePeriod[]> {
    for (const catalog of store.shards) {
      const isDisputing = ({ type, id, index }: Marker): boolean =>
        type === "claimed" &&
        index < lastIndexOf(catalog) &&
        !catalog.markers.some((one) => one.type === "confirmed" && one.id === id);
      if (!(await listMarkers(this.#store, catalog.directory)).some(isDisputing)) continue;
      const cautious = new Timelines(this.#store, true);
      return await cautious.settledPeriods(await cautious.read(store));
    }
    return store.periods;
  }

  /** Loads the backup history (timeline) with this ID, or picks one for `target` if it's null. */
  async select(id: string | null, target: RestoreTarget): Promise<StoreCatalog> {
    const named = id && (await listTimelines(this.#store)).find((one) => one.id === id);
    return named ? await this.read(named) : chooseTimeline(await this.readAll(), id, target);
  }

  async #endByHome(periods: readonly RestorablePeriod[], home: Catalog) {
    const ended: RestorablePeriod[] = [];
    for (const period of periods)
      ended.push(endByHome(period, await listPoints(this.#store, home, period.to.revision)));
    return ended;
  }

  #catalog(directory: string): Promise<Catalog> {
    const reader =
      this.#readers.get(directory) ?? new CatalogReader(this.#store, directory, this.#isCautious);
    this.#readers.set(directory, reader);
    return reader.read();
  }
}

/**
 * Summarizes one backup history (timeline).
 * @param all every history in the archive
 */
export function summarize(store: StoreCatalog, all: readonly StoreCatalog[]): TimelineSummary {
  const { id, name, namespace, origin, parent, parentRevision, beganAtMs, shards, home } = store;
  const fullBackups = shards.flatMap(({ fulls }, shard) =>
    fulls.map(({ revision, timeMs, bytes }) => ({ shard, revision, timeMs, bytes })),
  );
  return {
    ...{ timeline: id, name, namespace, origin, beganAtMs, endMs: endMsOf(store) },
    parent: parent || null,
    parentRevision: parent ? parentRevision : null,
    isDemoted: isDemoted(store),
    isReplaced: isReplaced(all, store),
    periods: advertised(store.periods),
    fullBackups,
    lastTest: lastTestOf(home.markers),
  };
}
