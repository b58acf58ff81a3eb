/** Checks the backup archive by restoring points in time that are reported as restorable. */
import { isDeepStrictEqual } from "node:util";
import type { BackupStatus, RestorablePeriod, RestoreTarget } from "@kvcluster/protocol";
import type { ShardReport, StoreCatalog, Timelines } from "../../../node/src/archive/index.ts";
import type { ArchivedState } from "../../../node/src/backup/restore/archived-state.ts";
import { sameRecord } from "../checks/model.test-kit.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import { type Bucket, LATE_US_MAX, type Surroundings } from "./bucket.test-kit.ts";
import { PROPERTIES, Restores, type Truth } from "./restores.test-kit.ts";

const LATEST = { type: "latest" } as const;

interface AuditorOptions {
  readonly truth: Truth;
  readonly bucket: Bucket;
  readonly graceMs: number;
  /** Returns each shard's backup report, or null for a shard without a leader. */
  reports(): readonly (ShardReport | null)[];
}

/** Whether a status reports a listed period, except that its time may end earlier. */
export function isRoundedDown(reported: RestorablePeriod, listed: RestorablePeriod): boolean {
  const timeMs = Math.min(reported.to.timeMs, listed.to.timeMs);
  return isDeepStrictEqual(reported, { from: listed.from, to: { ...listed.to, timeMs } });
}

export class Auditor {
  readonly #world: Surroundings;
  readonly #options: AuditorOptions;
  readonly #restores: Restores;
  /** The time of each handover of a key range between shards, keyed by its revision. */
  readonly #releases = new Map<number, number>();
  /** A simulated standby, which keeps its listings and restored states for the whole run. */
  readonly #standby: { readonly timelines: Timelines; readonly states: Map<string, ArchivedState> };
  /** A simulated restore that has listed the archive, and downloads it at the next check. */
  #running: { readonly store: StoreCatalog; readonly endsAtUs: number } | null = null;

  constructor(world: Surroundings, options: AuditorOptions) {
    const { contents } = options.bucket;
    this.#world = world;
    this.#options = options;
    this.#restores = new Restores(world, options.truth, contents);
    this.#standby = { timelines: new world.system.archive.Timelines(contents), states: new Map() };
  }

  async checkSomePoints(): Promise<void> {
    const { random, queue, system } = this.#world;
    const running = this.#running;
    this.#running = null;
    if (running !== null && queue.nowUs < running.endsAtUs && this.#restores.areClocksRight)
      await this.#restores.check(running.store, this.#pick(random.pick(running.store.periods)));
    const store = await this.#list();
    if (store === null) return;
    for (const period of this.#status()?.periods ?? []) this.#checkReported(store, period);
    if (store.periods.length === 0) return;
    this.#restores.usedKeys.clear();
    await this.#restores.check(store, this.#pick(random.pick(store.periods)));
    this.#checkKeys(store);
    await this.#standby.timelines.read(store);
    if (random.chance(0.5) && !system.archive.endsInGap(store))
      await this.#restores.check(store, LATEST, this.#standby.states);
    const endsAtUs = queue.nowUs + this.#options.graceMs * 1000 - 2 * LATE_US_MAX;
    if (random.chance(0.3)) this.#running = { store, endsAtUs };
  }

  async checkAllPeriods(): Promise<void> {
    const store = await this.#list();
    assertProperty(store !== null, PROPERTIES.catchesUp, () => "the archive is empty");
    this.#restores.usedKeys.clear();
    for (const period of store.periods) {
      await this.#restores.check(store, { type: "revision", revision: period.from.revision });
      for (let count = 0; count < 3; count += 1)
        await this.#restores.check(store, this.#pick(period));
    }
    await this.#checkComplete(store, PROPERTIES.catchesUp);
    this.#checkKeys(store);
  }

  /** Checks that all writes were archived once the store went read-only. False if it hasn't. */
  async checkDemotion(): Promise<boolean> {
    const store = await this.#list();
    if (store === null || !this.#world.system.archive.isDemoted(store)) return false;
    await this.#checkComplete(store, PROPERTIES.demotion);
    this.#world.coverage.count("demotions archived");
    return true;
  }

  /** Marks the newest full backup as having passed a restore test, so that retention keeps it. */
  async recordTest(): Promise<void> {
    const { chainsOf, markerPath, NO_BYTES } = this.#world.system.archive;
    for (const catalog of (await this.#list())?.shards ?? []) {
      const chain = chainsOf(catalog).at(-1);
      if (chain === undefined) continue;
      const subject = { id: chain.fulls.at(-1)?.id ?? "", index: chain.last };
      const marker = {
        type: "tested",
        ...subject,
        timeMs: chain.to.timeMs,
        durationMs: 0,
        error: "",
      } as const;
      await this.#options.bucket.contents.put(markerPath(catalog.directory, marker), NO_BYTES);
    }
  }

  /** Describes what is still missing from the backup archive, or returns "" if nothing is. */
  async findLag(): Promise<string> {
    const { endsInGap, summarize } = this.#world.system.archive;
    const { truth } = this.#options;
    const [store, status] = [await this.#list(), this.#status()];
    if (store === null || endsInGap(store)) return "a full backup";
    const written = Math.max(
      ...truth.keys().map((key) => truth.versions(key).at(-1)?.revision ?? 0),
    );
    const hasAll = ({ periods }: StoreCatalog): boolean =>
      (periods.at(-1)?.to.revision ?? 0) >= written;
    if (!hasAll(store)) return `revision ${written} in ${JSON.stringify(store.periods)}`;
    if (!hasAll(await this.#standby.timelines.read(store))) return "the standby";
    if (
      !status?.shards.every(
        (one) => one.isRestorable && one.problems.length === 0 && !one.runningFull,
      )
    )
      return "the leaders";
    const { periods } = summarize(store, [store]);
    // The last period has only revisions if a gap in another shard's log has cut it short.
    const isCutShort = store.catalogs.size > 1 && periods.at(-1) !== store.periods.at(-1);
    if (isCutShort) for (const period of status.periods) this.#checkReported(store, period);
    const [listed, reported] = [periods.at(-1), status.periods.at(-1)];
    const isReported = isCutShort
      ? reported === undefined || periods.some((one) => isRoundedDown(reported, one))
      : isDeepStrictEqual(listed, reported);
    return isReported && (listed || store.catalogs.size > 1)
      ? ""
      : `a report of ${JSON.stringify(periods)} instead of ${JSON.stringify(status.periods)}`;
  }

  async #list(): Promise<StoreCatalog | null> {
    const timelines = new this.#world.system.archive.Timelines(this.#options.bucket.contents);
    const { length } = await this.#world.system.archive.listTimelines(
      this.#options.bucket.contents,
    );
    return length === 0 ? null : await timelines.select(null, LATEST);
  }

  #status(): BackupStatus | null {
    const reports = this.#options.reports();
    const [home, ...others] = reports.filter((one) => one !== null);
    return home && !reports.includes(null)
      ? this.#world.system.archive.combineReports(home, others)
      : null;
  }

  /** Picks a point to restore within a restorable period, often an end or near a range move. */
  #pick({ from, to }: RestorablePeriod): RestoreTarget {
    const { random } = this.#world;
    const { includes } = this.#world.system.archive;
    for (const { log } of this.#options.truth.shards) {
      const { until, atMs = 0 } = log.model.settings.sharding?.decided ?? {};
      if (until) this.#releases.set(until, atMs);
    }
    const near = [...this.#releases]
      .flatMap(([revision, timeMs]): RestoreTarget[] => [
        { type: "revision", revision: revision + random.pick([-1, 0, 0, 16]) },
        { type: "time", timeMs: timeMs + random.integer(-2, 3) },
      ])
      .filter((one) => includes({ from, to }, one));
    if (near.length > 0 && random.chance(0.5)) return random.pick(near);
    const within = (min: number, max: number): number =>
      random.chance(0.4) ? random.pick([min, max]) : random.integer(min, max);
    return from.timeMs <= to.timeMs && random.chance(0.5)
      ? { type: "time", timeMs: within(from.timeMs, to.timeMs) }
      : { type: "revision", revision: within(from.revision, to.revision) };
  }

  /** Restores points of a period that a leader reports as restorable, unless they've expired. */
  #checkReported(store: StoreCatalog, period: RestorablePeriod): void {
    const { includes, compareTo } = this.#world.system.archive;
    const ends = [period.from, period.to].flatMap(({ revision, timeMs }): RestoreTarget[] => [
      { type: "revision", revision },
      { type: "time", timeMs },
    ]);
    for (const target of [...ends, ...Array.from({ length: 8 }, () => this.#pick(period))]) {
      if (target.type === "time" && !this.#restores.areClocksRight) continue;
      const isExpired = [...store.catalogs.values()].some(({ markers, fulls, directory }) => {
        const isRemoved = !store.shards.some((one) => one.directory === directory);
        const next = fulls.find((one) => compareTo(one, target) > 0)?.index ?? -1;
        return (
          next >= 0 &&
          (isRemoved || markers.some((one) => one.type === "expired" && one.index <= next))
        );
      });
      assertProperty(
        isExpired || store.periods.some((one) => includes(one, target)),
        PROPERTIES.restorable,
        () => {
          return JSON.stringify({ target, reported: period, listed: store.periods });
        },
      );
      this.#world.coverage.count("reported points checked");
    }
  }

  #checkKeys({ home }: StoreCatalog): void {
    const needed = this.#options.reports()[0]?.status.keysNeeded;
    for (const id of this.#restores.usedKeys) {
      const isStored = this.#options.bucket.contents.objects.has(`${home.directory}/keys/${id}`);
      assertProperty(
        isStored && needed?.includes(id) !== false,
        PROPERTIES.keys,
        () => `${id} isn't in ${isStored ? needed : "the bucket"}`,
      );
      if (needed?.includes("k1") === false)
        this.#world.coverage.count("restores after a key's release");
    }
  }

  async #checkComplete(store: StoreCatalog, property: string): Promise<void> {
    const { truth } = this.#options;
    const records = await this.#restores.check(store, LATEST);
    for (const key of truth.keys())
      assertProperty(
        sameRecord(records.get(key), truth.versions(key).at(-1)?.record),
        property,
        () => `the last change of ${key} is missing`,
      );
  }
}
