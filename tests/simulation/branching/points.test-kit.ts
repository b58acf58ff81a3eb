/** Checks that the restore points in a listing or a site's status are and stay restorable. */
import type { RestorablePeriod, RestoreTarget } from "@kvcluster/protocol";
import type { StoreCatalog } from "../../../node/src/archive/index.ts";
import { codeOf } from "../../../node/src/replica/index.ts";
import { recordsOf } from "../archiver/restores.test-kit.ts";
import { assertProperty, Violation } from "../checks/violation.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import type { Contents } from "./client-record.test-kit.ts";
import { Replay } from "./replay.test-kit.ts";
import type { Site } from "./site.test-kit.ts";
import { PROPERTIES, type World } from "./world.test-kit.ts";

type Point = Exclude<RestoreTarget, { type: "latest" }>;

interface Restored {
  readonly timeline: string;
  readonly point: Point;
  readonly keys: string;
}

export class Points {
  readonly #world: World;
  readonly #random: Random;
  readonly #sites: readonly Site[];
  /** The listing of each archived history (timeline), as of the last check. */
  readonly #listed = new Map<string, StoreCatalog>();
  #restored: Restored[] = [];
  /** For each listing of the archive, the restorable periods that `kv backup list` would show. */
  readonly #settled = new WeakMap<StoreCatalog, readonly RestorablePeriod[]>();

  constructor(world: World, sites: readonly Site[]) {
    this.#world = world;
    this.#random = world.random.fork("points");
    this.#sites = sites;
  }

  /** Asserts that the listings and the leaders advertise no restore point that is gone. */
  async checkListings(): Promise<readonly StoreCatalog[]> {
    const { system, contents } = this.#world;
    const stores = await new system.archive.Timelines(contents).readAll();
    for (const store of stores) await this.#checkStays(store);
    for (const id of this.#listed.keys()) {
      const isListed = stores.some((one) => one.id === id) || this.#hasLostName(id);
      assertProperty(isListed, PROPERTIES.stays, () => `${id} is no longer listed`);
    }
    for (const site of this.#sites) {
      const { timeline = "", periods = [] } = site.status() ?? {};
      const store = stores.find(({ id }) => id === timeline);
      assertProperty(
        store !== undefined || periods.length === 0 || this.#hasLostName(timeline),
        PROPERTIES.restorable,
        () => {
          return `${site.name} reports periods of ${timeline}, which isn't listed`;
        },
      );
      for (const period of periods)
        if (store !== undefined) this.#requireListed(store, period, PROPERTIES.restorable);
    }
    return stores;
  }

  /** Asserts that every restore point listed for one backup history is still in the bucket. */
  async checkListing(id: string): Promise<void> {
    const { system, contents } = this.#world;
    const timeline = (await system.archive.listTimelines(contents)).find((one) => one.id === id);
    if (timeline === undefined) return;
    const store = await new system.archive.Timelines(contents).read(timeline);
    await this.#checkStays(store);
    for (const status of this.#sitesOn(id).map((site) => site.status()))
      for (const period of status?.timeline === id ? status.periods : [])
        this.#requireListed(store, period, PROPERTIES.restorable);
  }

  /** Restores three points in time: a listed one, one a leader reported, and one tried before. */
  async checkSome(): Promise<void> {
    const random = this.#random;
    const stores = (await this.checkListings()).filter((one) => this.#advertised(one).length > 0);
    if (stores.length === 0) return;
    const store = random.pick(stores);
    await this.#check(store, this.#pick(random.pick(this.#advertised(store))));
    if (store.shards.length > 1) await this.checkLatest(store);
    const running = this.#sites.filter(({ isDestroyed }) => !isDestroyed);
    if (running.length > 0) await this.#checkReported(stores, random.pick(running));
    if (this.#restored.length === 0) return;
    const { timeline, point } = random.pick(this.#restored);
    const earlier = stores.find(({ id }) => id === timeline);
    if (earlier !== undefined && this.#includes(earlier, point)) await this.#check(earlier, point);
  }

  /**
   * Asserts that a restore of the latest point is exact, and that it has every key of every shard's
   * archive or names that shard.
   * @returns the error that stops such a restore, or null
   */
  async checkLatest(listed: StoreCatalog): Promise<Error | null> {
    const world = this.#world;
    const { findLoss } = world.system.archive;
    if (world.hasLost(listed, /./)) return null;
    const replay = new Replay(world);
    const store = await replay.readEnd(listed);
    const loss = findLoss(store);
    if (loss?.code === "ARCHIVE_GAP") return loss;
    const point = { type: "revision", revision: store.periods.at(-1)?.to.revision ?? 0 } as const;
    const { contents } = await replay.build(store, point);
    this.#compare(contents, { timeline: store.id, point }, this.#sitesOn(store.id));
    for (const [shard, catalog] of store.shards.entries()) {
      const { engine } = await replay.advance(shard, catalog, { type: "latest" });
      const dropped = [...recordsOf(engine).keys()].filter((key) => !contents.has(key));
      const isNamed =
        dropped.length === 0 || loss?.message.includes(` on shard ${shard} `) === true;
      assertProperty(isNamed, PROPERTIES.complete, () => `${store.id} drops ${dropped}: ${loss}`);
    }
    if (loss !== null) world.coverage.count("restores that name a loss");
    if (Object.keys(store.end?.idleSince ?? {}).length > 0)
      world.coverage.count("restores beyond an idle shard");
    return loss;
  }

  /** Restores and checks the last revision of every period that the archive can restore. */
  async checkAll(): Promise<void> {
    for (const store of await this.checkListings())
      for (const { to } of this.#advertised(store))
        await this.#check(store, { type: "revision", revision: to.revision });
  }

  /** Returns the latest restorable contents of an archived history. Empty if there are none. */
  async latestOf(timeline: string): Promise<Contents> {
    const store = (await this.checkListings()).find(({ id }) => id === timeline);
    const revision = store && this.#advertised(store).at(-1)?.to.revision;
    if (store === undefined || revision === undefined) return new Map();
    return (await this.#check(store, { type: "revision", revision })) ?? new Map();
  }

  /** Returns the keys written to a simulated store that its backup archive can restore. */
  async archivedWritesOf({ timelines, record }: Site): Promise<readonly string[]> {
    const latest = await this.latestOf(timelines.at(-1) ?? "");
    return [...latest.keys()].filter((key) => record.writes.has(key));
  }

  /** Asserts that a restored store starts with a state that its source store once had. */
  checkRestored(timeline: string, contents: Contents): void {
    const point = { type: "revision", revision: Math.max(0, ...contents.values()) } as const;
    this.#compare(contents, { timeline, point }, this.#sitesOn(timeline));
  }

  #sitesOn(timeline: string): readonly Site[] {
    return this.#sites.filter(({ timelines }) => timelines.includes(timeline));
  }

  #compare(
    contents: Contents,
    { timeline, point }: Omit<Restored, "keys">,
    sites: readonly Site[],
  ): void {
    const differences = sites.map(({ record }) => record.compare(contents, point));
    assertProperty(differences.includes(""), PROPERTIES.exact, () => {
      const details = sites.map(({ name }, at) => `for ${name}, ${differences[at]}`);
      return `${JSON.stringify(point)} of ${timeline}: ${details.join("; ")}`;
    });
  }

  async #checkReported(stores: readonly StoreCatalog[], site: Site): Promise<void> {
    const status = site.status();
    const store = stores.find(({ id }) => id === status?.timeline);
    const period = status?.periods.at(-1);
    if (store === undefined || period === undefined) return;
    const point = this.#pick(period);
    if (!this.#includes(store, point)) return;
    await this.#check(store, point, [site]);
    this.#world.coverage.count("reported points restored");
  }

  /** Restores a point, and asserts that one of the given simulated stores once had that state. */
  async #check(
    store: StoreCatalog,
    point: Point,
    sites: readonly Site[] = this.#sitesOn(store.id),
  ): Promise<Contents | null> {
    const what = `${JSON.stringify(point)} of ${store.id}`;
    const built = await new Replay(this.#world).build(store, point).catch((error: unknown) => {
      if (codeOf(error) === "") throw error;
      // Accept a failed restore if the bucket lost a shard state object, as listings can't show it.
      if (this.#world.hasLost(store, /\/states\//)) return null;
      throw new Violation(PROPERTIES.restorable, `${what}: ${error}`);
    });
    if (built === null) return null;
    this.#compare(built.contents, { timeline: store.id, point }, sites);
    const keys = [...built.contents.keys()].sort().join();
    const before = this.#restored.find((one) => one.timeline === store.id && one.point === point);
    assertProperty((before?.keys ?? keys) === keys, PROPERTIES.stays, () => {
      return `${what} had ${before?.keys}, and now has ${keys}`;
    });
    if (before === undefined) this.#restored.push({ timeline: store.id, point, keys });
    this.#world.coverage.count(`restores to ${point.type}`);
    return built.contents;
  }

  async #checkStays(store: StoreCatalog): Promise<void> {
    const { system, contents } = this.#world;
    const periods = await new system.archive.Timelines(contents).settledPeriods(store);
    this.#settled.set(store, periods);
    if (periods.at(-1)?.to.revision !== store.periods.at(-1)?.to.revision)
      this.#world.coverage.count("segments that a clone's claim disputes");
    const before = this.#listed.get(store.id);
    for (const period of before ? this.#advertised(before) : [])
      this.#requireListed(store, period, PROPERTIES.stays);
    this.#listed.set(store.id, store);
  }

  #hasLostName(timeline: string): boolean {
    return this.#world.lost.some((path) => path.startsWith(`timelines/${timeline}-`));
  }

  #requireListed(store: StoreCatalog, { from, to }: RestorablePeriod, property: string): void {
    if (this.#world.hasLost(store, /\/(log|full|parts|states)\//)) return;
    const [owner] = this.#sitesOn(store.id);
    const retainedFromMs = (owner?.wallMs ?? 0) - this.#world.scenario.archiver.retentionMs;
    if (to.timeMs <= retainedFromMs) return;
    const oldRevisions = store.shards.flatMap(({ fulls }) =>
      fulls.flatMap(({ revision, timeMs }) => (timeMs <= retainedFromMs ? revision : [])),
    );
    const isListed = store.periods.some(
      (one) =>
        one.from.timeMs <= Math.max(from.timeMs, retainedFromMs) &&
        one.from.revision <= Math.max(from.revision, ...oldRevisions) &&
        one.to.timeMs >= to.timeMs &&
        one.to.revision >= to.revision,
    );
    assertProperty(isListed, property, () => {
      return `${store.id} lacks ${JSON.stringify({ from, to })}: ${JSON.stringify(store.periods)}`;
    });
  }

  #advertised(store: StoreCatalog): readonly RestorablePeriod[] {
    return (this.#settled.get(store) ?? []).filter(({ from, to }) => from.timeMs <= to.timeMs);
  }

  #includes(store: StoreCatalog, point: Point): boolean {
    return this.#advertised(store).some((one) => this.#world.system.archive.includes(one, point));
  }

  /** Picks a time or revision to restore, often a period's end, where store histories diverge. */
  #pick({ from, to }: RestorablePeriod): Point {
    const random = this.#random;
    const within = (min: number, max: number): number =>
      random.chance(0.6) ? random.pick([min, max, max]) : random.integer(min, max);
    return random.chance(0.4)
      ? { type: "time", timeMs: within(from.timeMs, to.timeMs) }
      : { type: "revision", revision: within(from.revision, to.revision) };
  }
}
