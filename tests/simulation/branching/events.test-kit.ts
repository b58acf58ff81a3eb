/** The disasters and administrator actions that happen to simulated sites. They may overlap. */
import type { Random } from "../random.test-kit.ts";
import type { Volume } from "./node.test-kit.ts";
import type { Origin, Site } from "./site.test-kit.ts";
import type { Sites } from "./sites.test-kit.ts";
import { Tool } from "./tool.test-kit.ts";
import type { EventName, World } from "./world.test-kit.ts";

const STANDBYS = 2;
const ATTEMPTS_MAX = 3;
/** A copy that stops within this time is recovered. */
const STOP_US = 2_000_000;

interface Snapshot {
  readonly site: Site;
  readonly origin: Origin;
}

export class Events {
  readonly #world: World;
  readonly #sites: Sites;
  readonly #random: Random;
  readonly #snapshots: Snapshot[] = [];
  readonly #standbys: Tool[] = [];
  readonly #handlers: Readonly<Record<EventName, (site: Site) => Promise<unknown>>> = {
    "leader crash": (site) => this.#crashLeader(site),
    restart: (site) => this.#restart(site),
    partition: (site) => site.isolate(this.#leaderOf(site), this.#someTimeUs()),
    "shard outage": (site) => this.#stopShard(site),
    "bucket fault": async (site) => site.bucket.beginFault(),
    "canceled demotion": (site) => this.#cancelDemotion(site),
    rollback: (site) => this.#startCopy(site, "rollback"),
    clone: (site) => this.#startCopy(site, "clone"),
    "rival clone": (site) => this.#startRival(site),
    "lost quorum": (site) => this.#loseQuorum(site),
    "lost site": (site) => this.#loseSite(site),
    restore: () => this.#retry(() => this.#tool().restoreSomePoint()),
    switch: (site) => Promise.all([this.#demote(site), this.#promote("planned")]),
    "canceled switch": (site) => this.#cancelSwitch(site),
    "forced promotion": (site) => this.#force(site),
    "lost object": async () => this.#loseObject(),
  };

  constructor(world: World, sites: Sites) {
    this.#world = world;
    this.#sites = sites;
    this.#random = world.random.fork("events");
  }

  /** Runs the scenario's events, and returns when all of them have ended. */
  async play(): Promise<void> {
    const world = this.#world;
    const random = this.#random;
    const { events, eventCount, faultEveryUs } = world.scenario;
    const running: Promise<unknown>[] = [];
    for (let count = 0; count < eventCount; count += 1) {
      if (events.some((one) => /switch|promotion/.test(one))) this.#addStandbys();
      for (const site of this.#sites.running) if (random.chance(0.5)) this.#snapshot(site);
      await world.sleep(random.exponential(faultEveryUs));
      const candidates = this.#sites.running;
      if (candidates.length === 0) continue;
      const site = random.pick([...candidates, ...candidates.slice(-1)]);
      const name = random.pick(events);
      world.record(site.name, `EVENT ${name}`);
      world.coverage.count(`fault ${name}`);
      running.push(this.#handlers[name](site).catch(world.failed));
    }
    await Promise.all(running);
    for (const standby of this.#standbys) standby.end();
  }

  #someTimeUs(): number {
    return this.#random.exponential(this.#random.pick([20_000, 300_000, 1_200_000]));
  }

  #wait(): Promise<void> {
    return this.#world.sleep(this.#someTimeUs());
  }

  #leaderOf(site: Site): Volume {
    const volume = this.#random.pick(site.volumes);
    return site.leader(volume.shard)?.volume ?? volume;
  }

  #tool(): Tool {
    return new Tool(this.#world, this.#sites);
  }

  async #retry(attempt: () => Promise<unknown>): Promise<void> {
    for (let count = 0; count < ATTEMPTS_MAX && !(await attempt()); count += 1) await this.#wait();
  }

  #snapshot(site: Site): Origin {
    const origin = site.snapshot();
    this.#snapshots.push({ site, origin });
    return origin;
  }

  async #crashLeader(site: Site): Promise<void> {
    const volume = this.#leaderOf(site);
    site.crash(site.nodes.filter((node) => node.volume === volume));
    await this.#wait();
    site.start();
  }

  /** Restarts a store without one of its shards, which returns some seconds later. */
  async #stopShard(site: Site): Promise<void> {
    const { shard } = this.#random.pick(site.volumes);
    site.crash();
    site.start(site.volumes.filter((one) => one.shard !== shard));
    await this.#world.sleep(this.#random.between(1_000_000, 5_000_000));
    site.start();
  }

  /** Restarts a simulated store, and copies its disks meanwhile for later rollbacks and clones. */
  async #restart(site: Site): Promise<void> {
    if (this.#random.chance(0.5)) await site.stop();
    site.crash();
    this.#snapshot(site);
    await this.#wait();
    site.start();
  }

  async #startCopy(site: Site, kind: "rollback" | "clone"): Promise<void> {
    const random = this.#random;
    if (random.chance(0.3)) await this.#restart(site);
    else if (random.chance(0.5) || this.#snapshots.length === 0) this.#snapshot(site);
    if (random.chance(0.7)) await this.#wait();
    const source = random.pick(this.#snapshots.slice(-random.pick([1, 2, 100])));
    let { origin } = source;
    if (kind === "rollback" && !source.site.isDestroyed) {
      if (random.chance(0.3)) await source.site.stop();
      if (random.chance(0.5)) origin = this.#rollBackOneShard(source);
      source.site.destroy();
    }
    const copy = this.#launchCopy({ site: source.site, origin }, kind);
    const hasStopped = await this.#world.waitUntil(() => copy.hasStopped, STOP_US);
    if (hasStopped) await this.#loseQuorum(copy);
  }

  /** Starts a copy of a running store, so that both try to write to the same backup history. */
  async #startRival(site: Site): Promise<void> {
    const random = this.#random;
    if (random.chance(0.7)) site.bucket.beginOutage(random.between(100_000, 700_000));
    await this.#world.sleep(random.between(0, 100_000));
    const source = { site, origin: this.#snapshot(site) };
    if (random.chance(0.3)) site.crash();
    site.start();
    const copy = this.#launchCopy(source, "rival");
    if (random.chance(0.5)) copy.bucket.beginSlowness(1_500_000);
  }

  #launchCopy({ site, origin }: Snapshot, kind: string): Site {
    for (const one of [site, ...this.#sites.running])
      one.isCopied ||= one === site || origin.ancestors.includes(one.timelines.at(-1) ?? "");
    const volumes = origin.volumes.map((one) => ({ ...one, disk: one.disk.copy() }));
    const copy = { ...origin, volumes, record: origin.record.fork() };
    return this.#sites.launch(copy, `as a ${kind} of ${site.name}`);
  }

  /** Rolls one shard back to an earlier copy of its disks. The other shards keep theirs. */
  #rollBackOneShard({ site, origin: old }: Snapshot): Origin {
    const { shard } = this.#random.pick(old.volumes);
    if (this.#world.scenario.shards === 1) return old;
    this.#world.record(site.name, "only one shard is rolled back", shard);
    this.#world.coverage.count("rollbacks of one shard");
    const present = site.snapshot();
    return {
      ...present,
      volumes: [
        ...old.volumes.filter((one) => one.shard === shard),
        ...present.volumes.filter((one) => one.shard !== shard),
      ].sort((one, other) => one.shard - other.shard),
      demotions: present.demotions.with(shard, old.demotions[shard]),
    };
  }

  /** Simulates a lost quorum that leaves each shard only one member, with outdated data. */
  async #loseQuorum(site: Site): Promise<void> {
    const random = this.#random;
    const survivor = random.pick(site.volumes);
    const earlier = site.snapshot();
    await site.isolate(survivor, this.#someTimeUs());
    if (site.isDestroyed) return;
    const origin =
      this.#world.scenario.votersWanted === 1 && random.chance(0.7) ? earlier : site.snapshot();
    site.destroy();
    // Restore each shard from the surviving host's disk, or from its first disk if that is empty.
    const volumes = [...Map.groupBy(origin.volumes, ({ shard }) => shard).values()].flatMap(
      (all) => {
        const own = all.find(({ host }) => host === survivor.host);
        return own !== undefined && own.disk.salvage().approximateBytes() > 0
          ? own
          : all.slice(0, 1);
      },
    );
    await this.#retry(() => this.#tool().recover(site, { ...origin, volumes }));
  }

  async #loseSite(site: Site): Promise<void> {
    site.destroy();
    await this.#wait();
    await this.#retry(() => this.#tool().restoreImplicitly(site));
  }

  #demote(site: Site): Promise<void> {
    return this.#retry(() => site.execute("demote"));
  }

  #cancel(site: Site): Promise<void> {
    this.#sites.takeovers.readOnly.delete(site);
    if (this.#random.chance(0.4)) site.bucket.beginOutage(this.#random.exponential(2_000_000));
    return this.#retry(() => site.execute("promote"));
  }

  async #cancelDemotion(site: Site): Promise<void> {
    if (!site.isDemoted) await this.#demote(site);
    await this.#wait();
    await this.#cancel(site);
  }

  /** One administrator cancels a switchover to a standby, while another one continues it. */
  async #cancelSwitch(site: Site): Promise<void> {
    await this.#demote(site);
    await this.#world.sleep(this.#world.scenario.archiver.intervalMs * 1000);
    const later = (action: () => Promise<unknown>) => this.#wait().then(action);
    await Promise.all([later(() => this.#cancel(site)), later(() => this.#promote("planned"))]);
  }

  /** Forces a standby's promotion. The old primary may crash first, and may lose its disks. */
  async #force(site: Site): Promise<void> {
    const isDown = this.#random.chance(0.5);
    if (isDown) site.crash();
    await this.#promote("forced");
    await this.#wait();
    if (isDown && this.#random.chance(0.5)) await this.#loseSite(site);
    else if (isDown) site.start();
  }

  #addStandbys(): void {
    while (this.#standbys.length < STANDBYS) {
      const standby = this.#tool();
      this.#standbys.push(standby);
      standby.follow().catch(this.#world.failed);
    }
  }

  /** Promotes a standby, or sometimes two standbys at almost the same moment. */
  async #promote(mode: "planned" | "forced"): Promise<void> {
    const chosen = this.#standbys.splice(0, this.#random.pick([1, 1, 2]));
    const promotions = chosen.map(async (standby, at) => {
      if (at > 0) await this.#world.sleep(this.#random.exponential(10_000));
      await this.#retry(() => standby.promote(mode));
      standby.end();
    });
    await Promise.all(promotions);
  }

  /** Deletes a random archive object: first picks its kind, then prefers recent objects. */
  #loseObject(): void {
    const { contents, lost } = this.#world;
    const kinds = Map.groupBy(contents.objects.keys(), (path) => /\/(\w+)\//.exec(path)?.[1]);
    const paths = this.#random.pick([...kinds.values()]);
    const path = this.#random.pick(paths.slice(-this.#random.pick([1, 3, paths.length])));
    this.#world.record("bucket", "loses", path);
    contents.objects.delete(path);
    lost.push(path);
  }
}
