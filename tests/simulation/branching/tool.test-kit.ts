/**
 * Simulates one run of the backup tool: a restore, a recovery or a standby. It runs the real code
 * with injected bucket faults. Simulated time is paused while it replays the log.
 */
import type { RestoreTarget } from "@kvcluster/protocol";
import type { History, ObjectStore, Promotion } from "../../../node/src/archive/index.ts";
import type { MemoryEngine } from "../../../node/testing/mvcc/memory-engine.ts";
import { Bucket } from "../archiver/bucket.test-kit.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import { ClientRecord } from "./client-record.test-kit.ts";
import { type NewStore, restoreVolumes } from "./founding.test-kit.ts";
import type { Volume } from "./node.test-kit.ts";
import { type BuiltShard, type BuiltStore, Replay, toStore } from "./replay.test-kit.ts";
import type { Origin, Site } from "./site.test-kit.ts";
import type { Sites } from "./sites.test-kit.ts";
import { NO_CIPHER, PROPERTIES, type World } from "./world.test-kit.ts";

const LATEST = { type: "latest" } as const;
const FOLLOW_EVERY_US = 1_000_000;
const POLL_US = 200_000;
/** How often the simulated administrator polls a standby's promotion before giving up. */
const POLLS_MAX = 10;

export class Tool {
  readonly #world: World;
  readonly #sites: Sites;
  readonly #random: Random;
  readonly #id: string;
  readonly #store: ObjectStore;
  readonly #clockErrorMs: number;
  readonly #replay: Replay;
  /** The ID of the archived history (timeline) that a standby was told to follow. */
  #timeline: string | null = null;
  #isFollowing = false;

  constructor(world: World, sites: Sites) {
    this.#id = world.createId().slice(0, 6);
    const random = world.random.fork(this.#id);
    this.#world = world;
    this.#sites = sites;
    this.#random = random;
    this.#replay = new Replay(world);
    this.#clockErrorMs = world.scenario.clockErrorMs * random.pick([-1, 0, 1]);
    const bucket = new Bucket({ ...world, random }, world.contents);
    bucket.isFaulty = random.chance(0.3);
    this.#store = bucket.connect({
      ...{ host: `tool ${this.#id}`, isAlive: true },
      later: (delayUs, task) => world.queue.schedule(delayUs, task),
    });
  }

  /** Simulates an empty store's automatic restore from its archive. Returns null on failure. */
  restoreImplicitly({ origin }: Site): Promise<Site | null> {
    return this.#attempt("an implicit restore", () => this.#restore(null, LATEST, origin.store));
  }

  restoreSomePoint(): Promise<Site | null> {
    const random = this.#random;
    return this.#attempt("a restore", async () => {
      const stores = (await this.#list()).filter(({ periods }) => periods.length > 0);
      if (stores.length === 0) return null;
      const { id, periods } = random.pick([...stores, ...stores.slice(-1)]);
      const { from, to } = random.pick(periods);
      const revision = random.integer(from.revision, to.revision);
      return await this.#restore(id, random.pick([LATEST, { type: "revision", revision }]), null);
    });
  }

  /**
   * Recovers a site from a lost quorum.
   * @param survivors one member of each shard of `site`
   */
  recover(site: Site, survivors: Origin): Promise<Site | null> {
    const world = this.#world;
    return this.#attempt("a recovery", async () => {
      const revisionMin = this.#sites.highestRevision();
      const archived = await world.pause(() => this.#archivedWrites(site, survivors));
      const history = await this.#list();
      const parts = await world.pause(async () => {
        const salvaged = [];
        for (const volume of survivors.volumes) salvaged.push(await this.#salvage(history, volume));
        return salvaged;
      });
      const built = toStore(parts);
      const dropped = archived.map((keys) => keys.filter((key) => !built.contents.has(key)));
      const isComplete = dropped.some((keys) => keys.length === 0);
      assertProperty(isComplete, PROPERTIES.newest, () => `it lacks ${dropped.join(" or ")}`);
      const firstRevision = Math.max(...parts.map((one) => one.firstRevision));
      const ancestors = [...survivors.ancestors];
      return this.#launch(
        built,
        { firstRevision, origin: "recovery", isReadOnly: false },
        { ancestors, revisionMin, store: site.origin.store },
      );
    });
  }

  /** Follows the archive as a standby, until `end` is called or it's promoted. */
  async follow(): Promise<void> {
    const world = this.#world;
    const timelines = new world.system.archive.Timelines(this.#store);
    const known = this.#sites.running.flatMap((site) => site.timelines.slice(-1));
    if (known.length > 0 && this.#random.chance(0.6)) this.#timeline = this.#random.pick(known);
    this.#isFollowing = true;
    while (this.#isFollowing) {
      await (async () => {
        const store = await timelines.select(this.#timeline, LATEST);
        if (this.#isFollowing) await world.pause(() => this.#replay.build(store, LATEST));
      })().catch(world.system.replica.tolerate);
      await world.sleep(FOLLOW_EVERY_US);
    }
  }

  end(): void {
    this.#isFollowing = false;
  }

  promote(mode: "planned" | "forced"): Promise<Site | null> {
    const world = this.#world;
    const { takeovers } = this.#sites;
    this.end();
    return this.#attempt(`a ${mode} promotion`, async () => {
      const revisionMin = this.#sites.highestRevision();
      const { store, target, firstRevision, isLossless, fenceError } = await this.#fence(mode);
      world.record(`tool ${this.#id}`, "has promoted", store.id, target, isLossless, fenceError);
      if (fenceError === "") takeovers.addFence(store, this.#id);
      const built = await this.#build(store.id, target);
      if (isLossless) takeovers.addClaim(store, built.contents);
      if (isLossless) world.coverage.count("claims that nothing was lost");
      const isArchived = this.#random.chance(0.6);
      const founded = { firstRevision, origin: "promotion", isReadOnly: false } as const;
      return this.#launch(built, founded, { revisionMin, isArchived });
    });
  }

  #fence(mode: "planned" | "forced"): Promise<Promotion> {
    const world = this.#world;
    const { promote, ArchiveError } = world.system.archive;
    let polls = 0;
    return promote({
      archive: { store: this.#store, cipher: NO_CIPHER },
      ...{ timeline: this.#timeline, standby: this.#id, isForced: mode === "forced" },
      acceptsLoss: mode === "forced" && this.#random.chance(0.7),
      readEnd: (store) => world.pause(() => this.#replay.readEnd(store)),
      nowMs: () => this.#nowMs,
      wait: (awaited) => {
        polls += 1;
        if (polls > POLLS_MAX) throw new ArchiveError("CANCELED", awaited);
        return world.sleep(POLL_US);
      },
      check: ({ store, target }) => world.pause(() => this.#replay.build(store, target)),
    });
  }

  async #restore(timeline: string | null, target: RestoreTarget, name: string | null) {
    const { takeovers } = this.#sites;
    const revisionMin = this.#sites.highestRevision();
    const replaced = this.#sites.all
      .flatMap((one) => one.timelines)
      .filter((id) => takeovers.isReplaced(id));
    const { chooseTimeline, decide } = this.#world.system.archive;
    const history = await this.#list();
    const latest = chooseTimeline(history, timeline, LATEST);
    const ended = await this.#world.pause(() => this.#replay.readEnd(latest, target));
    const decision = decide(history.with(history.indexOf(latest), ended), {
      acceptsLoss: this.#random.chance(0.5),
      ...{ type: "restore", timeline, target, nowMs: this.#nowMs },
      resuming: name === null ? null : { name, namespace: "" },
    });
    if (decision.type === "reject") throw decision.error;
    const { store, firstRevision } = decision;
    const isReplaced = replaced.includes(store.id) && takeovers.isReplaced(store.id);
    const site = this.#launch(
      await this.#build(store.id, decision.target),
      {
        firstRevision,
        origin: name === null ? "restore" : "resume",
        isReadOnly: decision.type === "demote",
      },
      { revisionMin, ...(name !== null && { store: name }) },
    );
    if (store.origin === "restore" || store.origin === "resume")
      this.#world.coverage.count("restores of restores");
    if (isReplaced) takeovers.readOnly.add(site);
    return site;
  }

  /**
   * Returns the archived writes that a recovery may restore: the lost store's, and those of clones
   * that wrote to the same archive history, since the surviving disks can't tell them apart.
   */
  async #archivedWrites(
    site: Site,
    { ancestors }: Origin,
  ): Promise<readonly (readonly string[])[]> {
    const { all, points } = this.#sites;
    const rivals = all.filter(
      (one) =>
        one !== site &&
        one.destroyedUs > site.createdUs &&
        one.timelines.includes(ancestors.at(-1) ?? ""),
    );
    const writes = [await points.archivedWritesOf(site)];
    for (const rival of rivals) writes.push(await points.archivedWritesOf(rival));
    return writes.filter((keys, at) => at === 0 || keys.length > 0);
  }

  /** Rebuilds a shard from a surviving member's disk, or from the archive if that is newer. */
  async #salvage(
    history: History,
    { disk, shard }: Volume,
  ): Promise<BuiltShard & { readonly firstRevision: number }> {
    const { system, coverage } = this.#world;
    let engine = disk.salvage();
    const own = system.mvcc.StateMachine.open(engine).summary;
    const { type, catalog, firstRevision } = system.archive.decide(history, {
      ...{ type: "recovery", clusterId: disk.clusterId, nowMs: this.#nowMs },
      ...{ lastTerm: own.appliedTerm, lastIndex: own.appliedIndex, revision: own.revision },
      timeline: own.settings.archive?.timeline.id ?? null,
    });
    if (type === "branch" && catalog !== null)
      engine = (await this.#replay.advance(shard, catalog, LATEST)).engine as MemoryEngine;
    coverage.count(`recoveries from the ${type === "branch" ? "archive" : "survivor"}`);
    const { sharding } = system.mvcc.StateMachine.open(engine).summary.settings;
    return { engine, sharding, firstRevision };
  }

  /** Simulates a restore: lists a backup history again, and replays it up to `target`. */
  #build(timeline: string, target: RestoreTarget): Promise<BuiltStore> {
    const world = this.#world;
    return world.pause(async () => {
      const store = await new world.system.archive.Timelines(world.contents).select(
        timeline,
        target,
      );
      const built = await this.#replay.build(await this.#replay.readEnd(store, target), target);
      this.#sites.points.checkRestored(store.id, built.contents);
      return built;
    });
  }

  #launch(built: BuiltStore, founded: NewStore, origin: Partial<Origin>): Site {
    const volumes = restoreVolumes(this.#world, built, founded);
    return this.#sites.launch(
      {
        ...{ volumes, record: ClientRecord.of(built.contents), clockErrorMs: this.#clockErrorMs },
        ...{ store: this.#id, ancestors: [], demotions: [], revisionMin: 0 },
        ...{ isCopy: false, isArchived: true, ...origin },
      },
      `by ${founded.origin} at ${founded.firstRevision}`,
    );
  }

  get #nowMs(): number {
    return this.#world.wallMs + this.#clockErrorMs;
  }

  #list(): Promise<History> {
    return new this.#world.system.archive.Timelines(this.#store).readAll();
  }

  /** Runs one restore or promotion. An expected error ends it without failing the simulation. */
  async #attempt(what: string, work: () => Promise<Site | null>): Promise<Site | null> {
    const world = this.#world;
    world.record(`tool ${this.#id}`, `begins ${what}`, this.#timeline ?? "");
    try {
      const site = await work();
      if (site !== null) world.coverage.count(`${what} succeeded`);
      return site;
    } catch (error) {
      world.record(`tool ${this.#id}`, `fails in ${what}`, error);
      world.coverage.count(`${what} ended by ${world.system.replica.codeOf(error)}`);
      return world.system.replica.tolerate(error);
    }
  }
}
