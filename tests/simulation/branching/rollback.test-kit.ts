/**
 * Runs one seed in which any set of a store's volumes goes back to any earlier moments, and any link
 * fails. The moments include those at which the store grows and is sharded. The checks look only at
 * the keys that nodes have, and at whether they are ready.
 */
import { fromBound } from "../../../node/src/kv/index.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import type { Outcome } from "../simulator/simulation.test-kit.ts";
import type { System } from "../system.test-kit.ts";
import { PREFIXES } from "./client-record.test-kit.ts";
import type { Node, Volume } from "./node.test-kit.ts";
import type { Site } from "./site.test-kit.ts";
import { Sites } from "./sites.test-kit.ts";
import { type BranchingScenario, INCIDENTS, World } from "./world.test-kit.ts";

export const ROLLBACK_PROPERTIES = {
  oneHistory: "ready members that reach each other have one history",
  oneMoment: "a ready store has one moment of all its shards",
  archived: "a ready store has every archived write",
  kept: "an intact member keeps what it has applied",
  serves: "a store survives one old follower or one broken link",
} as const;
const PROPERTIES = ROLLBACK_PROPERTIES;

/** Shards tell each other how far they are once a second, and shard 0 logs that once a second. */
const UNWITNESSED_MS = 2500;
const SETTLE_US = 4_000_000;
const PROGRESS_US = 20_000_000;

export class RollbackSimulation {
  readonly #world: World;
  readonly #sites: Sites;
  readonly #random: Random;
  readonly #moments: (readonly Volume[])[] = [];
  #isTakingSnapshots = true;

  constructor(system: System, seed: number, change: Partial<BranchingScenario> = {}) {
    const { random } = new World(system, seed, {});
    const shards = random.pick([1, 2]);
    const incident = change.incident ?? random.pick(["volumes", ...INCIDENTS] as const);
    const sizes = shards === 1 ? [2, 3, 3, 5] : [1, 1, 3];
    const votersWanted = incident === "follower" || incident === "link" ? 3 : random.pick(sizes);
    const drawn = { shards, incident, votersWanted, isArchived: random.chance(0.3) };
    this.#world = new World(system, seed, {
      ...drawn,
      isRollback: true,
      thinkUs: 100_000,
      ...change,
    });
    this.#sites = new Sites(this.#world);
    this.#random = this.#world.random.fork("incident");
  }

  /** Runs the simulation to its end, or to the first violation. */
  run(): Promise<Outcome> {
    return this.#world.run(() => this.#play());
  }

  async #play(): Promise<void> {
    const world = this.#world;
    const { incident } = world.scenario;
    this.#takeSnapshots().catch(world.failed);
    const site = await this.#sites.found();
    await this.#sites.require(site, "the voters", () => site.nodes.every(isReadyVoter));
    // An earlier disk may believe that it's the only voter, and so isn't just a follower.
    if (incident === "follower") this.#moments.splice(0, Infinity, site.snapshot().volumes);
    site.startClients();
    for (let round = this.#random.integer(1, 3); round > 0; round -= 1) {
      if (this.#random.chance(0.4)) await site.isolate(this.#someLeader(site).volume, 800_000);
      await world.sleep(1_500_000);
    }
    this.#isTakingSnapshots = false;
    await this.#sites.require(site, "the leaders", () => site.nodes.every(isReadyVoter));
    world.coverage.count(`incident ${incident}`);
    if (incident === "link") await this.#surviveLink(site);
    else if (incident === "follower") await this.#surviveFollower(site);
    else await this.#rollBack(site);
    this.#checkMembers(site);
  }

  async #takeSnapshots(): Promise<void> {
    while (this.#isTakingSnapshots) {
      await this.#world.sleep(this.#random.exponential(200_000 + 50_000 * this.#moments.length));
      for (const site of this.#sites.all) this.#moments.push(site.snapshot().volumes);
    }
  }

  async #surviveLink(site: Site): Promise<void> {
    const { volume } = this.#someLeader(site);
    const home = site.volumes.filter(({ shard }) => shard === 0);
    const losesHome = volume.shard > 0 && this.#random.chance(0.7);
    for (const other of losesHome ? home : [this.#random.pick(site.volumes)])
      this.#cut(site, volume, other);
    await this.#world.sleep(SETTLE_US);
    for (const prefix of PREFIXES) await this.#require(site, () => site.write(prefix));
    site.network.heal();
    await this.#requireWhole(site);
  }

  async #surviveFollower(site: Site): Promise<void> {
    const { volume } = this.#random.pick(site.nodes.filter((node) => !node.isLeader));
    this.#revert(site, [volume], () => this.#random.pick(this.#moments));
    site.start();
    await this.#requireWhole(site);
  }

  async #rollBack(site: Site): Promise<void> {
    const [world, random] = [this.#world, this.#random];
    const { isArchived, incident } = world.scenario;
    const archived = isArchived
      ? await world.pause(() => this.#sites.points.archivedWritesOf(site))
      : [];
    const writes = [...site.record.writes];
    const applied = new Map(site.nodes.map((node) => [node, keysOn(site, node)]));
    const { shard } = random.pick(site.volumes);
    const volumes = site.volumes.filter((one) =>
      incident === "shard" ? one.shard === shard : random.chance(0.6),
    );
    const common = random.chance(0.5) ? random.pick(this.#moments) : null;
    this.#revert(site, volumes, () => common ?? random.pick(this.#moments));
    // The intact members may be cut off until the others have written as much as they had lost.
    const hidden = random.chance(0.6) ? site.nodes : [];
    const hiddenUs = random.pick([500_000, 3_000_000, 12_000_000]);
    const hiding = hidden.map(({ volume }) => site.isolate(volume, hiddenUs));
    site.start();
    await Promise.all(hiding);
    if (random.chance(0.3)) this.#cut(site, random.pick(site.volumes), random.pick(site.volumes));
    await world.sleep(SETTLE_US);
    site.isWriting = false;
    await world.sleep(SETTLE_US);
    world.coverage.count(site.hasStopped ? "stores that stopped" : "stores that went on");
    for (const node of site.nodes) {
      const lost = without(applied.get(node) ?? [], keysOn(site, node));
      assertProperty(lost.length === 0, PROPERTIES.kept, () => `${node.volume.host}: ${lost}`);
    }
    this.#checkMembers(site);
    site.network.heal();
    await world.sleep(SETTLE_US);
    const served = await this.#servedKeys(site);
    if (served === null) return;
    const missing = without(archived, served);
    assertProperty(missing.length === 0, PROPERTIES.archived, () => `it lacks ${missing}`);
    const [lost, { seenMs = Infinity } = {}] = writes.find(([key]) => !served.has(key)) ?? [];
    const later = writes.find(
      ([key, one]) => served.has(key) && one.sentMs > seenMs + UNWITNESSED_MS,
    );
    assertProperty(!later, PROPERTIES.oneMoment, () => `it has ${later?.[0]}, but not ${lost}`);
  }

  /** Returns the keys of a store all of whose shards accept writes, or else null. */
  async #servedKeys(site: Site): Promise<ReadonlySet<string> | null> {
    const ready = site.nodes.filter(isReady);
    const shards = new Set(ready.map(({ volume }) => volume.shard));
    if (shards.size < this.#world.scenario.shards) return null;
    for (const prefix of PREFIXES) if (!(await site.write(prefix))) return null;
    await this.#world.sleep(500_000);
    return new Set(ready.flatMap((node) => [...keysOn(site, node)]));
  }

  #checkMembers(site: Site): void {
    const ready = site.nodes.filter(isReady);
    for (const [one, other] of ready.flatMap((a) => ready.map((b) => [a, b] as const))) {
      const [{ host, shard }, peer] = [one.volume, other.volume];
      if (shard !== peer.shard || site.network.isBlocked(host, peer.host)) continue;
      const only = without(keysOn(site, one), keysOn(site, other));
      assertProperty(only.length === 0, PROPERTIES.oneHistory, () => {
        return `${host} has ${only}, and ${peer.host} doesn't`;
      });
    }
  }

  async #requireWhole(site: Site): Promise<void> {
    site.isWriting = false;
    await this.#world.sleep(SETTLE_US);
    await this.#require(site, () => site.nodes.every(isReadyVoter));
  }

  async #require(site: Site, holds: () => boolean | Promise<boolean>): Promise<void> {
    assertProperty(await this.#world.waitUntil(holds, PROGRESS_US), PROPERTIES.serves, () => {
      const describe = ({ volume, replica }: Node) => [
        volume.host,
        replica.status().notReadyReason,
      ];
      return JSON.stringify(site.nodes.map(describe));
    });
  }

  #someLeader(site: Site): Node {
    const node = this.#random.pick(site.nodes);
    return site.leader(node.volume.shard) ?? node;
  }

  /** Sets volumes back. One that didn't exist at its moment gets its first snapshot. */
  #revert(site: Site, volumes: readonly Volume[], moment: () => readonly Volume[]): void {
    for (const { host } of volumes) {
      const old = [moment(), ...this.#moments].flat().find((one) => one.host === host);
      if (old !== undefined) site.revert(old);
    }
  }

  #cut({ network, name }: Site, one: Volume, other: Volume): void {
    if (one === other) return;
    this.#world.record(name, "loses the link", one.host, other.host);
    network.block(one.host, other.host);
    network.block(other.host, one.host);
  }
}

function isReady({ replica, shards }: Node): boolean {
  return replica.status().ready && shards?.topology.isDetached !== true;
}

function isReadyVoter(node: Node): boolean {
  return isReady(node) && node.replica.status().raft.role !== "learner";
}

function without(keys: Iterable<string>, others: ReadonlySet<string>): readonly string[] {
  return [...keys].filter((key) => !others.has(key));
}

function keysOn({ record }: Site, { replica }: Node): Set<string> {
  const keys = [...record.writes.keys()];
  const records = keys.length === 0 ? [] : replica.reader.getMany(keys.map(fromBound));
  return new Set(keys.filter((_, at) => records[at] !== undefined));
}
