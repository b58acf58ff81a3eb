/** Tracks all simulated stores ("sites") of a run, and the checks that apply to them. */
import { fromBound } from "../../../node/src/kv/index.ts";
import { isSettled } from "../../../node/src/shards/index.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import { ClientRecord, PREFIXES } from "./client-record.test-kit.ts";
import { bootstrapVolumes } from "./founding.test-kit.ts";
import { Points } from "./points.test-kit.ts";
import { DEADLINE_MS, type Origin, Site } from "./site.test-kit.ts";
import { Takeovers } from "./takeovers.test-kit.ts";
import { PROPERTIES, type World } from "./world.test-kit.ts";

/** The most simulated stores that run at once. Beyond that, a new one replaces a running one. */
const RUNNING_MAX = 3;
const PROGRESS_US = 30_000_000;

export class Sites {
  readonly all: Site[] = [];
  readonly points: Points;
  readonly takeovers: Takeovers;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
    this.points = new Points(world, this.all);
    this.takeovers = new Takeovers(world, this.all);
  }

  get running(): readonly Site[] {
    return this.all.filter(({ isDestroyed }) => !isDestroyed);
  }

  /**
   * Returns the highest revision that a client has seen. If clocks are wrong, it ignores stores
   * whose history isn't in the archive, because a restore can't know their revisions.
   */
  highestRevision(): number {
    const { scenario, contents } = this.#world;
    const listed = [...contents.objects.keys()].filter((path) => path.startsWith("timelines/"));
    const counts = (id: string): boolean =>
      scenario.clockErrorMs === 0 || listed.some((path) => path.startsWith(`timelines/${id}-`));
    const seen = this.all.flatMap(({ revisions }) => [...revisions]);
    return Math.max(0, ...seen.flatMap(([id, revision]) => (counts(id) ? revision : [])));
  }

  /** Creates a simulated store and starts its nodes. If too many run, it destroys one first. */
  add(origin: Origin): Site {
    const { running } = this;
    if (running.length >= RUNNING_MAX) this.#world.random.pick(running).destroy();
    const name = String.fromCharCode("A".charCodeAt(0) + this.all.length);
    const site = new Site(this.#world, { ...origin, name }, this.takeovers);
    this.all.push(site);
    return site;
  }

  /** Starts a simulated store and its clients, sometimes during an outage of the backup bucket. */
  launch(origin: Origin, why: string): Site {
    const { random } = this.#world;
    const site = this.add(origin);
    this.#world.record(site.name, "starts", why);
    site.bucket.isFaulty = true;
    if (random.chance(0.2)) site.bucket.beginOutage(random.exponential(1_500_000));
    site.startClients();
    return site;
  }

  /** Starts the first store, and waits for its first full backup. */
  async found(): Promise<Site> {
    const world = this.#world;
    const site = this.add({
      ...{ volumes: bootstrapVolumes(world), record: new ClientRecord(), clockErrorMs: 0 },
      ...{ store: "first", ancestors: [], demotions: [], revisionMin: 0 },
      ...{ isCopy: false, isArchived: world.scenario.isArchived ?? true },
    });
    const { shards, votersWanted } = world.scenario;
    await this.require(site, "the members", () => site.volumes.length === shards * votersWanted);
    if (shards > 1) await this.require(site, "the shards", () => this.#placeShards(site));
    if (!site.origin.isArchived) return site;
    await this.require(site, "the first backup", () => {
      const period = site.status()?.periods.at(-1);
      return period !== undefined && period.from.timeMs < period.to.timeMs;
    });
    return site;
  }

  /** Waits until a condition holds, and reports a liveness violation if it never does. */
  async require(site: Site, what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    assertProperty(await this.#world.waitUntil(holds, PROGRESS_US), PROPERTIES.catchesUp, () => {
      return `${what} of ${site.name}: ${JSON.stringify(site.status())}`;
    });
  }

  /**
   * Takes the next step in splitting a store into two shards.
   * @returns whether that is done
   */
  async #placeShards(site: Site): Promise<boolean> {
    const [home, other] = [site.leader(0), site.leader(1)];
    const admin = home?.shards?.admin;
    if (home === undefined || admin === undefined || other === undefined) return false;
    const { map, garbage } = home.replica.status().state.settings.sharding ?? {};
    if (map?.shards.length !== 2) {
      const { members } = other.replica.status().raft.configuration;
      const addresses = members.map(({ name, peerAddress }) => ({ name, peerAddress }));
      const shards = [{ clusterId: other.clusterId, members: addresses }];
      const spec = { shards, prefixes: ["p/"], balances: false, retainMs: 0 };
      await home.ask(() => admin.configure(spec, home.replica.deadline(DEADLINE_MS)));
      return false;
    }
    if (other.replica.status().state.settings.sharding?.owned.length === 1)
      return isSettled(map) && garbage?.length === 0;
    await home.ask(() => admin.move(fromBound(PREFIXES[1]), 1, home.replica.deadline(DEADLINE_MS)));
    return false;
  }
}
