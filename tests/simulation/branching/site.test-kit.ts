/**
 * A site is a simulated store with its own network, clock, clients and route to the bucket. A copy
 * of its disks, a restore or a recovery becomes another site, with its own client record.
 */
import type { BackupStatus } from "@kvcluster/protocol";
import type { BackupAction, ObjectStore, ShardReport } from "../../../node/src/archive/index.ts";
import { fromBound } from "../../../node/src/kv/index.ts";
import { type Member, toClusterId, toIncarnation } from "../../../node/src/raft/index.ts";
import { Bucket, type BucketClient } from "../archiver/bucket.test-kit.ts";
import { assertProperty } from "../checks/violation.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import { Links } from "../sharding/links.test-kit.ts";
import { Disk } from "../simulator/disk.test-kit.ts";
import { Network } from "../simulator/network.test-kit.ts";
import { type ClientRecord, PREFIXES } from "./client-record.test-kit.ts";
import { Node, type NodeSite, type Volume } from "./node.test-kit.ts";
import { PROPERTIES, type World } from "./world.test-kit.ts";

export const DEADLINE_MS = 2000;
const GROW_EVERY_US = 200_000;
const WRITER = { issuer: "simulation", subject: "client" };

/** A shard's switch to read-only for a failover, and the simulated stores that inherited it. */
export interface Demotion {
  readonly shard: number;
  readonly sites: Set<Site>;
}

/** The disks and the recorded client writes that a new simulated store starts with. */
export interface Origin {
  readonly volumes: readonly Volume[];
  readonly record: ClientRecord;
  /** The store's name, as it's recorded in the archive. */
  readonly store: string;
  readonly clockErrorMs: number;
  /** The highest revision that clients had seen before this store's restore or recovery began. */
  readonly revisionMin: number;
  /** The IDs of the backup histories that this store was restored or cloned from. */
  readonly ancestors: readonly string[];
  /** For each shard, the switch to read-only mode that may be stored on its disks, if any. */
  readonly demotions: readonly (Demotion | undefined)[];
  readonly isCopy: boolean;
  readonly isArchived: boolean;
}

export interface SiteEvents {
  onUpload(site: Site, shard: number, path: string): void;
  onAcknowledged(site: Site, write: { readonly key: string; readonly sentUs: number }): void;
}

export function hostOf(shard: number, number: number): string {
  return `s${shard}n${number}`;
}

export function createDisk({ system, queue, random, scenario }: World): Disk {
  return new Disk({
    ...{ system, queue, diskUs: scenario.diskUs, segmentBytes: scenario.segmentBytes },
    ...{ random: random.fork(`disk ${random.uint32()}`), storage: {}, noticed: () => undefined },
  });
}

export function describeMember(world: World, name: string): Omit<Member, "id" | "role"> {
  const incarnation = toIncarnation(world.createId());
  return { name, incarnation, peerAddress: name, clientAddress: `http://${name}` };
}

export class Site implements NodeSite {
  readonly name: string;
  readonly origin: Origin;
  readonly record: ClientRecord;
  readonly network: Network;
  readonly links: Links;
  readonly bucket: Bucket;
  /** The IDs of the archived histories (timelines) that this store has written, oldest first. */
  readonly timelines: string[] = [];
  /** For each shard, the latest period in which it was read-only. The period may have ended. */
  readonly demotions: (Demotion | undefined)[] = [];
  /** The highest revision that this store has acknowledged, by archived history (timeline). */
  readonly revisions: Map<string, number> = new Map();
  /** Whether another site runs, or has run, on copies of this site's disks. */
  isCopied = false;
  readonly createdUs: number;
  destroyedUs: number = Number.POSITIVE_INFINITY;
  isWriting = false;
  /** When all of the site's nodes were last started. */
  startedUs = 0;
  /** The time at which the last crash or partition ended. */
  disturbedUntilUs = 0;
  readonly #world: World;
  readonly #events: SiteEvents;
  readonly #random: Random;
  readonly #volumes: Volume[];
  readonly #nodes = new Map<Volume, Node>();
  /** For each shard: the last index that a leader applied, and whether it was then read-only. */
  readonly #latest: { readonly index: number; readonly isDemoted: boolean }[] = [];
  #writes = 0;

  constructor(world: World, { name, ...origin }: Origin & { name: string }, events: SiteEvents) {
    const { system, scenario, queue, coverage } = world;
    const random = world.random.fork(name);
    this.name = name;
    this.origin = origin;
    this.createdUs = queue.nowUs;
    this.record = origin.record;
    this.#world = world;
    this.#events = events;
    this.#random = random;
    this.#volumes = [...origin.volumes];
    const parts = { queue, coverage, codec: system.codec, random: random.fork("network") };
    this.network = new Network(parts, scenario.conditions);
    this.links = new Links(this.network);
    this.bucket = new Bucket({ ...world, random: random.fork("bucket") }, world.contents);
    this.start();
    this.#grow().catch(world.failed);
  }

  get wallMs(): number {
    return this.#world.wallMs + this.origin.clockErrorMs;
  }
  get isDestroyed(): boolean {
    return Number.isFinite(this.destroyedUs);
  }
  get store(): string {
    return this.origin.store;
  }
  get volumes(): readonly Volume[] {
    return this.#volumes;
  }
  get nodes(): readonly Node[] {
    return [...this.#nodes.values()];
  }
  get lineage(): readonly string[] {
    return [...this.origin.ancestors, ...this.timelines];
  }
  get isDemoted(): boolean {
    return this.#latest.some(({ isDemoted }) => isDemoted);
  }
  /** Whether a node has stopped because it was rolled back. */
  get hasStopped(): boolean {
    return this.nodes.some(({ replica }) => replica.status().rolledBack);
  }

  leader(shard: number): Node | undefined {
    const termOf = ({ replica }: Node): number => replica.status().raft.term;
    return this.nodes
      .filter((node) => node.volume.shard === shard && node.isLeader)
      .sort((one, other) => termOf(other) - termOf(one))[0];
  }

  /** Starts the nodes that are down. */
  start(volumes: readonly Volume[] = this.#volumes): void {
    if (this.isDestroyed) return;
    const { nowUs } = this.#world.queue;
    if (this.#nodes.size === 0) this.startedUs = nowUs;
    this.disturbedUntilUs = Math.max(this.disturbedUntilUs, nowUs);
    for (const volume of volumes)
      if (!this.#nodes.has(volume)) this.#nodes.set(volume, new Node(this.#world, this, volume));
  }

  /** Crashes nodes as if they had lost power. */
  crash(nodes: readonly Node[] = this.nodes): void {
    this.disturbedUntilUs = Math.max(this.disturbedUntilUs, this.#world.queue.nowUs);
    for (const { volume, nodeProcess } of nodes) {
      nodeProcess.end();
      volume.disk.crash();
      this.#nodes.delete(volume);
    }
  }

  /** Stops a node, and sets its volume back to a snapshot. */
  revert(old: Volume): void {
    this.#world.record(this.name, "reverts", old.host);
    this.isCopied = true;
    this.crash(this.nodes.filter(({ volume }) => volume.host === old.host));
    const at = this.#volumes.findIndex(({ host }) => host === old.host);
    this.#volumes[at] = { ...old, disk: old.disk.copy() };
  }

  /** Stops the site gracefully, after it has uploaded its last log segment. */
  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.ask(() => node.archiver.flush())));
    this.crash();
  }

  destroy(): void {
    this.#world.record(this.name, "is destroyed");
    this.crash();
    this.destroyedUs = Math.min(this.destroyedUs, this.#world.queue.nowUs);
  }

  /** Cuts a node off from the store's other nodes, but not from the backup bucket. */
  async isolate({ host }: Volume, forUs: number): Promise<void> {
    this.disturbedUntilUs = Math.max(this.disturbedUntilUs, this.#world.queue.nowUs + forUs);
    for (const other of this.#volumes.filter((one) => one.host !== host)) {
      this.network.block(host, other.host);
      this.network.block(other.host, host);
    }
    await this.#world.sleep(forUs);
    this.network.heal();
  }

  /** Returns copies of all of the site's disks at this moment. */
  snapshot(): Origin {
    return {
      ...this.origin,
      volumes: this.#volumes.map((one) => ({ ...one, disk: one.disk.copy() })),
      record: this.record.fork(),
      ancestors: this.lineage,
      demotions: this.#shardNumbers.map((shard) => {
        const latest = this.#latest[shard];
        if (latest === undefined) return this.origin.demotions[shard];
        return latest.isDemoted ? this.demotions[shard] : undefined;
      }),
      isCopy: true,
    };
  }

  /**
   * Runs a backup action as the API does.
   * @returns null unless all shards' leaders respond
   */
  async execute(action: BackupAction): Promise<BackupStatus | null> {
    const asked = this.#shardNumbers.map(async (shard) => {
      const leader = this.leader(shard);
      return (
        (await leader?.ask(() =>
          leader.archiver.execute(action, leader.replica.deadline(DEADLINE_MS)),
        )) ?? null
      );
    });
    const status = this.#combine(await Promise.all(asked));
    if (action !== "status") this.#world.record(this.name, action, status ? "done" : "failed");
    return status;
  }

  /** Returns the backup status of all shards at once, without using simulated time. */
  status(): BackupStatus | null {
    return this.#combine(
      this.#shardNumbers.map((one) => this.leader(one)?.archiver.report() ?? null),
    );
  }

  startClients(): void {
    this.isWriting = true;
    const { queue, scenario, failed } = this.#world;
    const next = (meanUs: number): void =>
      void queue.schedule(this.#random.exponential(meanUs), () => {
        if (this.isDestroyed || !this.isWriting) return;
        this.write(this.#random.pick(PREFIXES)).catch(failed);
        // Write every 60 ms on average just after the store starts, when bugs are most likely.
        next(queue.nowUs < this.startedUs + 500_000 ? 60_000 : scenario.thinkUs);
      });
    next(10_000);
  }

  /**
   * Writes a new key under a prefix.
   * @returns whether the store acknowledged the write
   */
  async write(prefix: string): Promise<boolean> {
    if (this.#nodes.size === 0) return false;
    const node = this.#random.pick(this.nodes);
    this.#writes += 1;
    const key = `${prefix}${this.name}${this.#writes}`;
    const sentUs = this.#world.queue.nowUs;
    const start = fromBound(key);
    const put = { type: "put", key: start, value: start, condition: { type: "none" } } as const;
    const request = { ranges: [{ start, end: null }], access: "write", writer: WRITER } as const;
    this.record.expect(key, this.wallMs);
    const result = await node.ask(async () =>
      (node.shards?.port(request) ?? node.service).propose(put, node.replica.deadline(DEADLINE_MS)),
    );
    if (result?.type === "failed") this.record.forget(key);
    if (result?.type !== "put") return false;
    const isSeen = this.record.writes.get(key)?.revision === result.revision;
    assertProperty(isSeen, PROPERTIES.exact, () => `no replica of ${this.name} has ${key}`);
    assertProperty(result.revision > this.origin.revisionMin, PROPERTIES.forward, () => {
      return `${this.name} writes at ${result.revision}, after ${this.origin.revisionMin}`;
    });
    const timeline = this.timelines.at(-1) ?? "";
    this.revisions.set(timeline, Math.max(result.revision, this.revisions.get(timeline) ?? 0));
    this.#world.coverage.count("completed put");
    this.#world.record(this.name, "acknowledges", key, result.revision);
    this.#events.onAcknowledged(this, { key, sentUs });
    return true;
  }

  connect(client: BucketClient, shard: number): ObjectStore | null {
    if (!this.origin.isArchived) return null;
    const store = this.bucket.connect(client);
    const put: ObjectStore["put"] = (path, bytes) => {
      this.#events.onUpload(this, shard, path);
      return store.put(path, bytes);
    };
    return { ...store, put };
  }

  onApplied(node: Node): void {
    const { shard } = node.volume;
    this.record.observe(node.replica.reader, this.wallMs);
    const { appliedIndex: index, settings } = node.replica.status().state;
    if (!node.isLeader || index <= (this.#latest[shard]?.index ?? 0)) return;
    const isDemoted = settings.demotedAt !== undefined;
    if (isDemoted && !this.#latest[shard]?.isDemoted) {
      const inherited = this.#latest[shard] ? undefined : this.origin.demotions[shard];
      this.demotions[shard] = inherited ?? { shard, sites: new Set() };
      this.demotions[shard].sites.add(this);
    }
    this.#latest[shard] = { index, isDemoted };
    const { archive } = settings;
    if (shard === 0 && archive?.clusterId === node.clusterId) this.#enter(archive.timeline.id);
  }

  onRolledBack({ volume }: Node, message: string): void {
    this.#world.record(`${this.name} ${volume.host}`, message);
    this.#world.coverage.count("stops");
    assertProperty(this.isCopied || this.origin.isCopy, PROPERTIES.noBranch, () => message);
  }

  #enter(timeline: string): void {
    if (this.timelines.includes(timeline)) return;
    this.#world.record(this.name, "is on timeline", timeline);
    this.timelines.push(timeline);
    if (this.timelines.length === 1) return;
    this.#world.coverage.count("branches");
    const detail = (): string => `${this.name} has left ${this.timelines.at(-2)}`;
    assertProperty(this.isCopied || this.origin.isCopy, PROPERTIES.noBranch, detail);
  }

  get #shardNumbers(): readonly number[] {
    return [...new Set(this.#volumes.map(({ shard }) => shard))];
  }

  #combine(reports: readonly (ShardReport | null)[]): BackupStatus | null {
    const [home, ...others] = reports.filter((one) => one !== null);
    if (home === undefined || reports.includes(null)) return null;
    return this.#world.system.archive.combineReports(home, others);
  }

  /** Adds members until each shard has the wanted number. */
  async #grow(): Promise<void> {
    const world = this.#world;
    const wanted = this.#shardNumbers.flatMap((shard) =>
      Array.from({ length: world.scenario.votersWanted }, (_, at) => ({ shard, number: at + 1 })),
    );
    while (!this.isDestroyed && this.#volumes.length < wanted.length) {
      await world.sleep(GROW_EVERY_US);
      for (const { shard, number } of wanted) {
        const host = hostOf(shard, number);
        if (!this.#volumes.some((one) => one.host === host)) await this.#admit(shard, host);
      }
    }
  }

  async #admit(shard: number, host: string): Promise<void> {
    const leader = this.leader(shard);
    if (leader === undefined) return;
    const change = { type: "addLearner", ...describeMember(this.#world, host) } as const;
    await leader.ask(() =>
      leader.replica.admin(
        { type: "changeMembership", change },
        leader.replica.deadline(DEADLINE_MS),
      ),
    );
    const { configuration, configurationIndex, commitIndex } = leader.replica.status().raft;
    const member = configuration.members.find(({ name }) => name === host);
    if (member === undefined || configurationIndex > commitIndex || this.isDestroyed) return;
    const disk = createDisk(this.#world);
    const clusterId = toClusterId(leader.clusterId);
    const { id: nodeId, incarnation } = member;
    disk.join({ clusterId, nodeId, incarnation, name: host }, configuration.members);
    const volume = { shard, host, nodeId, disk };
    this.#volumes.push(volume);
    if (this.#nodes.size > 0) this.#nodes.set(volume, new Node(this.#world, this, volume));
  }
}
