/** One simulated shard: a Raft cluster with safety checks, whose nodes run the sharding code. */
import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { ShardEntry } from "../../../node/src/kv/index.ts";
import { type ClusterId, toClusterId } from "../../../node/src/raft/index.ts";
import {
  type ReplicaPort,
  type ReplicaService,
  type Runtime,
  sleep,
  type WriteGuard,
} from "../../../node/src/replica/index.ts";
import type { TaskQueue } from "../../../node/src/service/limits/scheduler.ts";
import { LocalReplica } from "../../../node/src/service/replica/local-replica.ts";
import type { Shards } from "../../../node/src/shards/index.ts";
import { noKeys } from "../../../node/testing/replica/replica.ts";
import type { Archiving } from "../archiver/archiving.test-kit.ts";
import { CommittedLog } from "../checks/committed-log.test-kit.ts";
import type { Coverage } from "../checks/coverage.test-kit.ts";
import { checkerOf } from "../checks/member-checker.test-kit.ts";
import { Violation } from "../checks/violation.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import { Administrator } from "../simulator/administrator.test-kit.ts";
import { Machine } from "../simulator/machine.test-kit.ts";
import type { Network } from "../simulator/network.test-kit.ts";
import type { NodeProcess } from "../simulator/process.test-kit.ts";
import type { Scenario } from "../simulator/scenario.test-kit.ts";
import type { Trace } from "../simulator/trace.test-kit.ts";
import type { System } from "../system.test-kit.ts";
import type { Links } from "./links.test-kit.ts";
import { type Oracle, PROPERTIES } from "./oracle.test-kit.ts";
import { ShardModel, type ShardModelOptions } from "./shard-model.test-kit.ts";

/** The state that all components of one simulation run share. */
export interface World {
  readonly system: System;
  readonly scenario: Scenario;
  readonly queue: EventQueue;
  readonly random: Random;
  readonly coverage: Coverage;
  readonly trace: Trace;
  readonly network: Network;
  readonly links: Links;
  readonly oracle: Oracle;
  readonly archiving: Archiving | null;
  /** Records an error as a violation, which ends the run. */
  readonly failed: (error: unknown) => void;
}

export interface ShardNode {
  readonly nodeProcess: NodeProcess;
  readonly shards: Shards;
}

/** Builds a replica's request interface without the batching that needs real timers. */
export function localPort(
  driver: ReplicaService,
  { runtime, guard }: { readonly runtime: Runtime; readonly guard?: WriteGuard },
  onError: (error: unknown) => never,
): ReplicaPort {
  const run = <T>(task: () => T): Promise<T> =>
    new Promise<void>((resolve) => runtime.defer(resolve)).then(task).catch(onError);
  const port = new LocalReplica(driver, { runtime, tasks: { run } as TaskQueue }, guard);
  const scan = port.scan.bind(port);
  port.scan = (request) => scan(request).catch(onError);
  port.get = async (key, deadline) => {
    await port.readBarrier(deadline);
    const { records, revision } = await port.getMany([key]);
    return { record: records[0], revision };
  };
  return port;
}

/** How long a commit point is held up. A part or a freeze may last 500 ms. */
const COMMIT_DELAYS_MS = [30, 150, 700, 700];
/** How long a stamped proposal is held up. Any later one makes it void, so most are short. */
const STAMP_DELAYS_MS = [5, 10, 20, 40, 300];
/** Commit points are rare, so their mishaps are this many times as likely. */
const COMMIT_WEIGHT = 3;

export class Shard {
  /** The chance that a proposal which orders the shards is rejected or held up. */
  mishapChance = 0;
  readonly number: number;
  readonly model: ShardModel;
  readonly log: CommittedLog<ShardModel>;
  readonly machines: readonly Machine[];
  readonly administrator: Administrator;
  readonly #world: World;
  readonly #random: Random;
  readonly #clusterId: ClusterId;
  /** The most recently started node on each host. */
  readonly #nodes = new Map<string, ShardNode>();

  constructor(world: World, number: number, onStep: ShardModelOptions["onStep"]) {
    const { system, scenario, coverage, oracle } = world;
    const random = world.random.fork(`shard ${number}`);
    this.number = number;
    this.#world = world;
    this.#random = world.random.fork(`mishaps ${number}`);
    this.#clusterId = toClusterId(`${number + 1}`.repeat(32));
    this.model = new ShardModel({ shard: number, kv: system.kv, oracle, onStep });
    this.log = new CommittedLog(system, coverage, this.model);
    const facts = { log: this.log, coverage, leaders: new Map(), watches: new Map() };
    // Mostly uses long history segments, so that a range can leave and return within one.
    const storage = {
      historySegmentRevisions: random.pick([64, 2 ** 20, 2 ** 20]),
      historySegmentBytes: 2 ** 24,
    };
    this.machines = Array.from({ length: scenario.machines }, (_, at) => {
      const name = `s${number}n${at + 1}`;
      const machine: Machine = new Machine({
        ...world,
        ...scenario,
        name,
        storage,
        random: random.fork(name),
        clusterId: this.#clusterId,
        checkState: (found) => this.model.checkState(found),
        createLayers: (nodeProcess) => {
          const shards = this.#createShards(machine, nodeProcess);
          return { shards, onApplied: () => shards.onApplied(), start: () => shards.start() };
        },
        watchOf: (id) => checkerOf(facts, id),
        violated: world.failed,
      });
      return machine;
    });
    this.administrator = new Administrator({
      ...world,
      ...scenario,
      random,
      machines: this.machines,
    });
  }

  get address(): Omit<ShardEntry, "phase"> {
    const members = this.log.configuration.members.map(({ name, peerAddress }) => ({
      name,
      peerAddress,
    }));
    return { clusterId: this.#clusterId, members };
  }

  get serving(): readonly ShardNode[] {
    return [...this.#nodes.values()].filter(({ nodeProcess }) => nodeProcess.isServing);
  }

  /** Whether the shard has the desired number of members, and all have applied its whole log. */
  get hasConverged(): boolean {
    const { configuration, lastIndex } = this.log;
    const current = this.serving.filter((one) => one.nodeProcess.watch.appliedIndex === lastIndex);
    const counts = [configuration.members.length, this.serving.length, current.length];
    return counts.every((count) => count === this.#world.scenario.votersWanted);
  }

  /**
   * Adds faults that the network causes too seldom: one proposal of a batch is rejected, or commits
   * long after its timeout, or a commit point comes after the participants' patience has ended.
   */
  #withMishaps(port: ReplicaPort, runtime: Runtime): ReplicaPort {
    const { coverage, system } = this.#world;
    const random = this.#random;
    const propose = port.propose.bind(port);
    port.propose = (command, deadline) => {
      const delayed = (delaysMs: readonly number[]) =>
        sleep(runtime, random.pick(delaysMs)).then(() => propose(command, deadline.restarted()));
      const isCommitPoint =
        command.type === "shard" && ["commit", "handover"].includes(command.step.type);
      const weight = isCommitPoint ? COMMIT_WEIGHT : Number(command.type === "stamped");
      if (!random.chance(weight * this.mishapChance)) return propose(command, deadline);
      coverage.count(`fault mishap of a ${isCommitPoint ? "commit point" : "stamp"}`);
      if (isCommitPoint) return delayed(COMMIT_DELAYS_MS);
      const code = random.pick(["OVERLOADED", "OUTCOME_UNKNOWN"] as const);
      if (code === "OUTCOME_UNKNOWN") delayed(STAMP_DELAYS_MS).catch(system.replica.tolerate);
      return Promise.reject(new system.replica.ReplicaError(code, "a simulated mishap"));
    };
    return port;
  }

  #createShards(machine: Machine, nodeProcess: NodeProcess): Shards {
    const { system, scenario, links, trace, queue, failed } = this.#world;
    const { runtime, host } = nodeProcess;
    const driver = (): ReplicaService => nodeProcess.replica as ReplicaService;
    const log = (fields: object, what: string): void => {
      trace.record({ atUs: queue.nowUs, who: host, what, details: [fields] });
      if ("err" in fields) failed(fields.err);
    };
    // Fail the run on unexpected corruption, which a retry on another member would hide.
    const onReadError = (error: unknown): never => {
      const isCorrupt = error instanceof Error && "code" in error && error.code === "CORRUPT";
      if (isCorrupt && !machine.hasRot)
        failed(new Violation(PROPERTIES.intact, `${host}: ${error.stack}`));
      throw error;
    };
    let port: ReplicaPort | undefined;
    const shards = new system.shards.Shards({
      shard: this.number,
      clusterId: this.#clusterId,
      electionTimeoutMs: scenario.options.raft.electionTimeoutTicks * scenario.options.tickMs,
      imbalanceMs: 1000,
      // `fatal` must not throw here: it's called from promises, where nothing would catch that.
      runtime: { ...runtime, fatal: failed as Runtime["fatal"] },
      network: links.plugIn(nodeProcess),
      keys: noKeys,
      log: { info: log, warn: log },
      driver,
      port: () => {
        port ??= this.#withMishaps(localPort(driver(), { runtime }, onReadError), runtime);
        return port;
      },
      usage: () => [],
      freeBytes: () => 2 ** 40,
      openSnapshot: () => Promise.reject(new Error("the simulation takes no backups")),
    });
    this.#nodes.set(host, { nodeProcess, shards });
    return shards;
  }
}
