/**
 * Runs the real replica, Raft and storage code on a simulated network, disk and clock. All members
 * are voters from the start. Faults happen only when the caller injects them; tests/simulation has
 * the simulator with random faults.
 */
import {
  type Configuration,
  encodeConfiguration,
  type Incarnation,
  type Member,
  type NodeId,
  toClusterId,
  toIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../node/src/raft/index.ts";
import { Replica, type Runtime, type SealingKeys } from "../../node/src/replica/index.ts";
import { createMember } from "../../node/src/storage/data-dir/member-files.ts";
import type { StorageOptions } from "../../node/src/storage/options.ts";
import {
  openSimulatedStorage,
  SIMULATED_ROOT,
  SimulatedDisk,
  type SimulatedStorage,
} from "../../node/testing/storage/simulated.ts";
import { EventQueue } from "./event-queue.ts";
import {
  APPLY_US,
  DISK_BYTES_PER_US,
  HOP_US,
  type Model,
  STORAGE,
  SYNC_US,
  seeded,
  TURN_US,
} from "./model.ts";
import { VirtualNetwork } from "./virtual-network.ts";

const CLUSTER_ID = toClusterId("0123456789abcdef0123456789abcdef");
/** The arbitrary time at which the simulated wall clocks start. */
const EPOCH_MS = 1_800_000_000_000;
const ELECTION_US_MAX = 120_000_000;
const ORIGIN_MAX = 2 ** 48 - 1;
/** A request deadline that is long enough for no simulated put to time out. */
const DEADLINE_MS = 120_000;

const NO_KEYS: SealingKeys = {
  active: () => null,
  use: () => undefined,
  problem: () => "",
  ids: [],
  olderKeys: [],
  reseal: () => null,
  retireOlderKeys: () => undefined,
};

interface Process {
  readonly replica: Replica;
  readonly storage: SimulatedStorage["storage"];
  /** Stops the node's storage, so that no more writes reach the disk. */
  readonly endStorage: () => void;
}

interface Node {
  readonly id: NodeId;
  readonly disk: SimulatedDisk;
  readonly random: () => number;
  process: Process;
  isUp: boolean;
}

export class VirtualCluster {
  readonly time: EventQueue = new EventQueue();
  readonly network: VirtualNetwork;
  readonly #model: Model;
  readonly #random: () => number;
  readonly #nodes: readonly Node[];
  #syncs = 0;

  constructor(model: Model) {
    this.#model = model;
    this.#random = seeded(model.seed);
    this.network = new VirtualNetwork({
      time: this.time,
      roundTripUs: model.roundTripUs,
      random: this.#random,
      clusterId: CLUSTER_ID,
    });
    const ids = Array.from({ length: model.nodes }, (_, at) => toNodeId(at + 1));
    const configuration: Configuration = { members: ids.map(memberOf) };
    this.#nodes = ids.map((id) => this.#create(id, configuration));
    for (const { process } of this.#nodes) process.replica.start();
  }

  get #storageOptions(): StorageOptions {
    return this.#model.storage ?? STORAGE;
  }

  /** The number of log syncs since the start, summed over all nodes. */
  get syncs(): number {
    return this.#syncs;
  }

  /** The simulation's seeded generator of random numbers in [0, 1). */
  get random(): () => number {
    return this.#random;
  }

  get living(): readonly number[] {
    return this.#nodes.flatMap(({ isUp }, at) => (isUp ? [at] : []));
  }

  /** Returns the index of the running leader with the highest term, or null if there is none. */
  leader(): number | null {
    let best: { readonly at: number; readonly term: number } | null = null;
    for (const [at, { isUp, process }] of this.#nodes.entries()) {
      const { raft } = process.replica.status();
      const isLater = best === null || raft.term > best.term;
      if (isUp && raft.role === "leader" && isLater) best = { at, term: raft.term };
    }
    return best?.at ?? null;
  }

  /** Returns the highest term of any running node. */
  term(): number {
    return Math.max(...this.living.map((at) => this.replica(at).status().raft.term));
  }

  /** Waits until all running nodes follow one leader, and returns the leader's index. */
  async elect(): Promise<number> {
    await this.time.runUntil(() => {
      const leader = this.leader();
      if (leader === null) return false;
      const id = this.#nodes[leader]?.id;
      return this.#nodes.every(({ isUp, process }) => {
        const { raft, state } = process.replica.status();
        return !isUp || (raft.leader === id && state.appliedIndex === raft.commitIndex);
      });
    }, ELECTION_US_MAX);
    const leader = this.leader();
    if (leader === null) throw new Error("there is no leader");
    return leader;
  }

  /** Sends a put to a node, and resolves when that node has applied it. */
  async put(at: number, key: string, value: Uint8Array): Promise<void> {
    const result = await this.replica(at).propose(
      { type: "put", key: Buffer.from(key), value, condition: { type: "none" } },
      this.replica(at).deadline(DEADLINE_MS),
    );
    if (result.type !== "put") throw new Error(`a put came to ${result.type}`);
  }

  /** Sends the given number of concurrent puts to the leader, and waits for all of them. */
  async write(puts: number): Promise<void> {
    const leader = this.leader();
    if (leader === null) throw new Error("there is no leader");
    const outcomes: unknown[] = [];
    for (let put = 0; put < puts; put += 1) {
      const key = `key-${put % 256}`;
      this.put(leader, key, Buffer.from(key)).then(
        () => outcomes.push(null),
        (error: unknown) => outcomes.push(error),
      );
    }
    await this.time.runUntil(() => outcomes.length === puts, DEADLINE_MS * 1000);
    const error = outcomes.find((outcome) => outcome !== null);
    if (error !== undefined) throw error;
  }

  replica(at: number): Replica {
    return this.#node(at).process.replica;
  }

  /** Returns a node's replica, storage and runtime, for components that run beside them. */
  partsOf(at: number): Pick<Process, "replica" | "storage"> & { readonly runtime: Runtime } {
    const { process, random } = this.#node(at);
    return { ...process, runtime: this.#runtime(random) };
  }

  /** Kills a node, and returns its disk. If `isNoticed`, its peers see the connections close. */
  kill(at: number, isNoticed: boolean): SimulatedDisk {
    const node = this.#node(at);
    node.isUp = false;
    node.process.replica.stop();
    node.process.endStorage();
    this.network.end(node.id, isNoticed);
    return node.disk;
  }

  /** Restarts a killed node from the data on its disk. */
  restart(at: number): void {
    const node = this.#node(at);
    node.process = this.#open(node);
    node.isUp = true;
    node.process.replica.start();
  }

  #node(at: number): Node {
    const node = this.#nodes[at];
    if (node === undefined) throw new RangeError(`there is no node ${at}`);
    return node;
  }

  #create(id: NodeId, configuration: Configuration): Node {
    const storage = this.#storageOptions;
    const random = seeded(this.#model.seed * 1000 + id);
    const disk = new SimulatedDisk(random, storage);
    createMember(disk.files, SIMULATED_ROOT, {
      identity: {
        clusterId: CLUSTER_ID,
        nodeId: id,
        incarnation: incarnationOf(id),
        name: nameOf(id),
      },
      provisional: { members: [] },
      hardState: { currentTerm: toTerm(1), votedFor: null },
      entries: [
        {
          index: toLogIndex(1),
          term: toTerm(1),
          type: "configuration",
          data: encodeConfiguration(configuration),
        },
      ],
      log: { ...storage, random, onNotice: () => undefined },
    });
    const node = { id, disk, random, isUp: true };
    return { ...node, process: this.#open(node) };
  }

  #open({ id, disk, random }: Pick<Node, "id" | "disk" | "random">): Process {
    const origin = Math.floor(random() * ORIGIN_MAX);
    const { storage, recovered, kill } = this.#openStorage(disk, origin);
    const replica = new Replica({
      options: { ...this.#model.options, origin },
      recovered,
      storage,
      transport: this.network.plugIn(id),
      runtime: this.#runtime(random),
      observer: {
        onConfiguration: () => undefined,
        onRemoved: () => undefined,
        onDiverged: () => undefined,
        onApplied: () => undefined,
        onHashesDiffer: () => undefined,
        onPendingChanges: () => undefined,
      },
      keys: this.#model.keys?.(id) ?? NO_KEYS,
      takesExpiry: () => true,
      takesValues: () => true,
    });
    return { replica, storage, endStorage: kill };
  }

  #openStorage(disk: SimulatedDisk, origin: number): SimulatedStorage {
    const { time } = this;
    const fail = (error: Error): never => {
      throw error;
    };
    return openSimulatedStorage({
      disk,
      origin,
      options: this.#storageOptions,
      time: {
        nowUs: () => time.nowUs,
        monotonicMs: () => time.nowUs / 1000,
        later: (delayUs, task) => void time.schedule(delayUs, task),
        hopUs: HOP_US,
        workUs: (responses) =>
          responses.reduce(
            (us, one) => us + (one.type === "applied" ? one.entries * APPLY_US : 0),
            0,
          ),
        syncUs: (bytes) => {
          this.#syncs += 1;
          return SYNC_US + bytes / DISK_BYTES_PER_US;
        },
      },
      onPowerLoss: fail,
      onFatal: fail,
      onTiming: () => undefined,
      onNotice: () => undefined,
    });
  }

  #runtime(random: () => number): Runtime {
    const { time } = this;
    // A random phase keeps the nodes' timers from firing at the same moment.
    const phaseMs = random() * this.#model.options.tickMs;
    return {
      soon: (task) => void time.schedule(0, task),
      defer: (task) => void time.schedule(TURN_US, task),
      after: (ms, task) => time.schedule(ms * 1000, task),
      every: (ms, task) => {
        let cancel = (): void => undefined;
        const arm = (delayMs: number): void => {
          cancel = time.schedule(delayMs * 1000, () => {
            arm(ms);
            task();
          });
        };
        arm(phaseMs + ms);
        return () => cancel();
      },
      monotonicMs: () => time.nowUs / 1000,
      wallMs: () => EPOCH_MS + Math.floor(time.nowUs / 1000),
      random,
      fatal: (error) => {
        throw error;
      },
    };
  }
}

function nameOf(id: NodeId): string {
  return `node-${id}`;
}

function incarnationOf(id: NodeId): Incarnation {
  return toIncarnation(id.toString(16).padStart(32, "0"));
}

function memberOf(id: NodeId): Member {
  return {
    id,
    incarnation: incarnationOf(id),
    name: nameOf(id),
    peerAddress: `${nameOf(id)}:5100`,
    clientAddress: `http://${nameOf(id)}:5000`,
    role: "voter",
  };
}
