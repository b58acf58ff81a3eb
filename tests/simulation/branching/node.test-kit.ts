/** One node of a simulated store: the real replica, router and archiver on a simulated disk. */
import type { Archiver, BackupAction, ObjectStore } from "../../../node/src/archive/index.ts";
import { toNodeId } from "../../../node/src/raft/index.ts";
import type { Replica, ReplicaPort, Runtime } from "../../../node/src/replica/index.ts";
import type { Shards } from "../../../node/src/shards/index.ts";
import { noKeys } from "../../../node/testing/replica/replica.ts";
import type { BucketClient } from "../archiver/bucket.test-kit.ts";
import type { Links } from "../sharding/links.test-kit.ts";
import { localPort } from "../sharding/shard.test-kit.ts";
import type { Disk } from "../simulator/disk.test-kit.ts";
import type { Network } from "../simulator/network.test-kit.ts";
import { NodeProcess, type ProcessWatch } from "../simulator/process.test-kit.ts";
import { Trace } from "../simulator/trace.test-kit.ts";
import { NO_CIPHER, type World } from "./world.test-kit.ts";

/** Turns off the Raft checks, which copied disks would violate. Other simulations run them. */
const NO_CHECKS: ProcessWatch = { sending: () => undefined, stepped: () => undefined };
const FULL_EVERY_MS = 5000;
const ORIGIN_MAX = 2 ** 48 - 1;

export interface Volume {
  readonly shard: number;
  readonly host: string;
  readonly nodeId: number;
  readonly disk: Disk;
}

/** What a simulated node needs from the store that it belongs to, such as network and clock. */
export interface NodeSite {
  readonly name: string;
  readonly store: string;
  readonly network: Network;
  readonly links: Links;
  readonly wallMs: number;
  /** Connects to the bucket. Returns null if backups are turned off. */
  connect(client: BucketClient, shard: number): ObjectStore | null;
  onApplied(node: Node): void;
  onRolledBack(node: Node, message: string): void;
}

export class Node {
  readonly volume: Volume;
  readonly clusterId: string;
  readonly nodeProcess: NodeProcess<ProcessWatch>;
  readonly replica: Replica;
  /** The replica as requests see it, wrapped so that continuous backups can block writes. */
  readonly service: ReplicaPort;
  readonly archiver: Archiver;
  readonly shards: Shards | null;
  readonly #world: World;
  readonly #site: NodeSite;
  readonly #runtime: Runtime;

  constructor(world: World, site: NodeSite, volume: Volume) {
    const { system, scenario, queue, failed } = world;
    const random = world.random.fork(`${site.name} ${volume.host} ${queue.steps}`);
    this.volume = volume;
    this.#world = world;
    this.#site = site;
    const nodeProcess = new NodeProcess({
      ...{ host: volume.host, nodeId: toNodeId(volume.nodeId), queue, random, failed },
      // Uses a separate trace, so that Raft messages don't flood the simulation's main trace.
      ...{ trace: new Trace(), watch: NO_CHECKS, clockRate: 1, wallMs: () => site.wallMs },
    });
    this.nodeProcess = nodeProcess;
    // `fatal` must not throw here: it's called from promises, where nothing would catch that.
    this.#runtime = { ...nodeProcess.runtime, fatal: failed as Runtime["fatal"] };
    const origin = random.integer(0, ORIGIN_MAX);
    const { storage, recovered } = volume.disk.open({ nodeProcess, origin, system });
    this.clusterId = recovered.identity.clusterId;
    this.shards = scenario.shards > 1 ? this.#createShards() : null;
    const store = site.connect(this.#bucketClient(), volume.shard);
    const ignore = (): void => undefined;
    this.replica = new system.replica.Replica({
      ...(this.shards && { otherShards: this.shards }),
      ...{ options: { ...scenario.options, origin }, recovered, storage, keys: noKeys },
      transport: site.network.plugIn(nodeProcess),
      runtime: nodeProcess.runtime,
      observer: {
        ...{ onConfiguration: ignore, onRemoved: ignore },
        ...{ onHashesDiffer: ignore, onPendingChanges: ignore },
        onDiverged: () => failed(new Error(`${site.name} ${volume.host} has diverged`)),
        onRolledBack: (message) => site.onRolledBack(this, message),
        onApplied: () => {
          this.shards?.onApplied();
          site.onApplied(this);
        },
      },
      ...{ isArchived: store !== null, takesExpiry: () => true, takesValues: () => true },
    });
    nodeProcess.replica = this.replica;
    const { shards } = this;
    this.archiver = new system.archive.Archiver({
      ...{ clusterId: this.clusterId, shard: volume.shard, storage, keys: noKeys },
      ...(shards && {
        askHome: (action) => shards.askHome(action),
        askOthers: (action) => shards.askOthers(action),
      }),
      options: { ...scenario.archiver, name: site.store, namespace: "" },
      ...{ replica: this.replica, runtime: this.#runtime },
      destination: store && {
        ...{ store, cipher: NO_CIPHER, recoverableKeys: () => [] },
        nextFullMs: (timeMs) => timeMs + FULL_EVERY_MS,
      },
      log: { info: this.#log, warn: this.#log },
    });
    const guard = { hold: this.archiver.hold, rejection: () => null };
    this.service = localPort(this.replica, { runtime: this.#runtime, guard }, (error) => {
      throw error;
    });
    nodeProcess.run(() => {
      this.replica.start();
      this.shards?.start();
      this.archiver.start();
    });
  }

  /** Whether the node is the leader and has applied all entries of earlier terms. */
  get isLeader(): boolean {
    const { raft, state } = this.replica.status();
    return raft.role === "leader" && state.appliedTerm === raft.term;
  }

  /**
   * Makes a request in this process.
   * @returns null after an expected error or a crash
   */
  ask<T>(request: () => Promise<T>): Promise<T | null> {
    const { promise, resolve } = Promise.withResolvers<T | null>();
    if (!this.nodeProcess.isAlive) resolve(null);
    this.nodeProcess.onEnd(() => resolve(null));
    this.nodeProcess.run(() => {
      request().catch(this.#world.system.replica.tolerate).then(resolve, this.#world.failed);
    });
    return promise;
  }

  readonly #log = (fields: object, what: string): void => {
    this.#world.record(`${this.#site.name} ${this.volume.host}`, what, fields);
    if ("err" in fields) this.#world.failed(fields.err);
  };

  #bucketClient(): BucketClient {
    const { nodeProcess } = this;
    return {
      host: `${this.#site.name} ${nodeProcess.host}`,
      later: (delayUs, task) => nodeProcess.later(delayUs, task),
      get isAlive() {
        return nodeProcess.isAlive;
      },
    };
  }

  #createShards(): Shards {
    const { system, scenario } = this.#world;
    const { raft, tickMs } = scenario.options;
    return new system.shards.Shards({
      ...{ shard: this.volume.shard, clusterId: this.clusterId, keys: noKeys },
      ...{ electionTimeoutMs: raft.electionTimeoutTicks * tickMs, imbalanceMs: 1000 },
      runtime: this.#runtime,
      network: this.#site.links.plugIn(this.nodeProcess),
      log: { info: this.#log, warn: this.#log },
      driver: () => this.replica,
      port: () => this.service,
      backup: async (action, deadline) =>
        JSON.stringify(await this.archiver.execute(action as BackupAction, deadline)),
      usage: () => [],
      freeBytes: () => 2 ** 40,
      openSnapshot: () => Promise.reject(new Error("the simulation writes no backup files")),
    });
  }
}
