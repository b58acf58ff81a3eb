/**
 * Runs one seed in which a store's history branches: disks are rolled back and cloned, quorums and
 * whole sites are lost, and standbys take over. All stores share one archive.
 */
import { LATE_US_MAX } from "../archiver/bucket.test-kit.ts";
import type { Outcome } from "../simulator/simulation.test-kit.ts";
import type { System } from "../system.test-kit.ts";
import { PREFIXES } from "./client-record.test-kit.ts";
import { Events } from "./events.test-kit.ts";
import type { Site } from "./site.test-kit.ts";
import { Sites } from "./sites.test-kit.ts";
import { type BranchingScenario, World } from "./world.test-kit.ts";

const STOPPED = ["TIMELINE_REPLACED", "TIMELINE_DEMOTED"];
/** The time within which a leader usually reports what it has uploaded. */
const RESPONSE_US = 50_000;
const RESTORE_EVERY_US = 1_500_000;

export class BranchingSimulation {
  readonly #world: World;
  readonly #sites: Sites;

  constructor(system: System, seed: number, change: Partial<BranchingScenario> = {}) {
    this.#world = new World(system, seed, change);
    this.#sites = new Sites(this.#world);
  }

  /** Runs the simulation to its end, or to the first violation. */
  run(): Promise<Outcome> {
    return this.#world.run(() => this.#play());
  }

  async #play(): Promise<void> {
    const world = this.#world;
    const { points, takeovers } = this.#sites;
    const first = await this.#sites.found();
    first.bucket.isFaulty = true;
    first.startClients();
    this.#restoreNowAndThen().catch(world.failed);
    world.contents.onPut = (path) => this.#checkRivals(path);
    await new Events(world, this.#sites).play();
    for (const site of this.#sites.running) site.bucket.isFaulty = false;
    await world.sleep(LATE_US_MAX);
    await Promise.all(this.#sites.running.map((site) => this.#requireArchived(site)));
    await world.pause(() => points.checkAll());
    takeovers.checkClaims();
    world.coverage.count(`runs with ${world.scenario.shards} shards`);
  }

  /** Checks the archive after each upload while two clones write to the same backup history. */
  #checkRivals(path: string): void {
    const timelines = this.#sites.running.map(({ lineage }) => lineage.at(-1));
    const contested = timelines.find((id, at) => timelines.indexOf(id) < at);
    if (contested === undefined || !/\/(log|full|markers)\//.test(path)) return;
    const world = this.#world;
    const check = (): void =>
      void world.pause(() => this.#sites.points.checkListing(contested)).catch(world.failed);
    check();
    world.queue.schedule(RESPONSE_US, check);
  }

  async #restoreNowAndThen(): Promise<void> {
    const world = this.#world;
    for (;;) {
      await world.sleep(world.random.exponential(RESTORE_EVERY_US));
      await world.pause(() => this.#sites.points.checkSome());
    }
  }

  /** Asserts that in the end, a store accepts and archives writes, or is read-only or stopped. */
  async #requireArchived(site: Site): Promise<void> {
    const world = this.#world;
    site.isWriting = false;
    for (const prefix of PREFIXES)
      await this.#sites.require(
        site,
        "a write",
        async () => site.isDemoted || site.hasStopped || site.write(prefix),
      );
    if (!site.origin.isArchived) return;
    await this.#sites.require(site, "the archive", async () => {
      if (site.hasStopped) return true;
      const status = site.status();
      // Accept missing backups if the store is read-only and reports why its uploads stopped.
      const problems = status?.shards.flatMap((shard) => shard.problems) ?? [];
      if (site.isDemoted && problems.some(({ code }) => STOPPED.includes(code))) return true;
      const written = Math.max(0, ...[...site.record.writes.values()].map((one) => one.revision));
      if (status === null || (status.periods.at(-1)?.to.revision ?? -1) < written) return false;
      const latest = await world.pause(() => this.#sites.points.latestOf(status.timeline));
      return site.record.missingFrom(latest).length === 0;
    });
  }
}
