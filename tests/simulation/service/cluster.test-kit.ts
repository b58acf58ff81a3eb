/** One Raft cluster with the simulator's safety checks, whose nodes run the service. */
import type { ShardEntry } from "../../../node/src/kv/index.ts";
import { type ClusterId, type NodeId, toClusterId } from "../../../node/src/raft/index.ts";
import { SIMULATED_STORAGE } from "../../../node/testing/storage/simulated.ts";
import { CommittedLog } from "../checks/committed-log.test-kit.ts";
import { checkerOf } from "../checks/member-checker.test-kit.ts";
import { ShardModel } from "../sharding/shard-model.test-kit.ts";
import { Administrator } from "../simulator/administrator.test-kit.ts";
import { Machine } from "../simulator/machine.test-kit.ts";
import { type Nodes, ServiceNode } from "./node.test-kit.ts";
import { zoneOf } from "./scenario.test-kit.ts";
import type { World } from "./world.test-kit.ts";

/** How wrong a wall clock may be. Tokens allow 30 s. */
const WALL_ERROR_MS = 10_000;

/** Nearer to a real node's than the simulator's usual settings, and cheaper. */
const STORAGE = {
  historySegmentRevisions: 256,
  historySegmentBytes: 2 ** 20,
  writeBackBytes: 2 ** 18,
  overlay: { ...SIMULATED_STORAGE.overlay, entriesMax: 64, keysMax: 128, flushMs: 200 },
};

export class ServiceCluster {
  readonly log: CommittedLog<ShardModel>;
  readonly machines: readonly Machine[];
  readonly administrator: Administrator;
  readonly #clusterId: ClusterId;
  readonly #leaders = new Map<number, NodeId>();

  constructor(world: World, nodes: Nodes, number: number) {
    const { system, scenario, coverage } = world;
    const random = world.random.fork(`shard ${number}`);
    const clusterId = toClusterId(`${number + 1}`.repeat(32));
    const shard = scenario.isSharded ? number : -1;
    this.#clusterId = clusterId;
    this.log = new CommittedLog(system, coverage, this.#createModel(world, number));
    const facts = { log: this.log, coverage, leaders: this.#leaders, watches: new Map() };
    this.machines = Array.from({ length: scenario.machines }, (_, at) => {
      const name = `s${number}n${at + 1}`;
      const machine: Machine = new Machine({
        ...world,
        ...scenario,
        name,
        clusterId,
        random: random.fork(name),
        options: { ...scenario.options, zone: zoneOf(name) },
        archiving: null,
        storage: STORAGE,
        clockOriginMs: () => random.integer(0, random.pick([1000, 100_000_000])),
        checkState: (found) => this.log.model.checkState(found),
        createLayers: (nodeProcess, meter) => {
          const node = new ServiceNode(world, {
            nodes,
            shard,
            clusterId,
            machine,
            nodeProcess,
            meter,
          });
          nodes.set(name, node);
          return node;
        },
        watchOf: (id) => checkerOf(facts, id),
        violated: world.failed,
      });
      machine.jumpClock(random.integer(-WALL_ERROR_MS, WALL_ERROR_MS));
      return machine;
    });
    this.administrator = new Administrator({
      ...world,
      ...scenario,
      random,
      machines: this.machines,
    });
    this.administrator.mayDisturb(false);
  }

  get address(): Omit<ShardEntry, "phase"> {
    return {
      clusterId: this.#clusterId,
      members: this.machines.map(({ name }) => ({ name, peerAddress: name })),
    };
  }

  /** Whether all machines are voters that have applied the whole log. */
  get hasConverged(): boolean {
    const { configuration, lastIndex } = this.log;
    return (
      configuration.members.every(({ role }) => role === "voter") &&
      this.machines.every(({ nodeProcess }) => nodeProcess?.watch.appliedIndex === lastIndex)
    );
  }

  #createModel({ system, commits, coverage }: World, shard: number): ShardModel {
    const model = new ShardModel({
      shard,
      kv: system.kv,
      oracle: commits,
      onStep: ({ type }, hasSucceeded) => coverage.count(`step ${type}`, Number(hasSucceeded)),
    });
    const apply = model.apply.bind(model);
    model.apply = (command, entry, timestampMs) => {
      // A leader stamps each command with its wall clock when it appends it.
      const leader = this.machines.find(({ nodeId }) => nodeId === this.#leaders.get(entry.term));
      commits.committing(command, (timestampMs - (leader as Machine).wallOriginMs) * 1000);
      return apply(command, entry, timestampMs);
    };
    return model;
  }
}
