/**
 * Runs one seed of a store with three shards, whose ranges move all the time. Besides the faults
 * of a single cluster, leaders crash right after a step of a move or of a two-phase commit, and old
 * steps arrive again.
 */
import { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { ShardStep } from "../../../node/src/kv/index.ts";
import { isSettled, READ_MS } from "../../../node/src/shards/index.ts";
import { EVERYTHING } from "../../../node/testing/mvcc/state.ts";
import { Archiving } from "../archiver/archiving.test-kit.ts";
import { Coverage } from "../checks/coverage.test-kit.ts";
import { assertProperty, toViolation, type Violation } from "../checks/violation.test-kit.ts";
import { Random } from "../random.test-kit.ts";
import { Nemesis } from "../simulator/nemesis.test-kit.ts";
import { Network } from "../simulator/network.test-kit.ts";
import {
  calmConditions,
  drawScenario,
  type FaultName,
  type Scenario,
} from "../simulator/scenario.test-kit.ts";
import type { Outcome } from "../simulator/simulation.test-kit.ts";
import { Trace } from "../simulator/trace.test-kit.ts";
import type { System } from "../system.test-kit.ts";
import { Links } from "./links.test-kit.ts";
import { KEYS, Oracle, PROPERTIES } from "./oracle.test-kit.ts";
import { Shard, type World } from "./shard.test-kit.ts";
import { checkOwners } from "./shard-model.test-kit.ts";
import { Workload } from "./workload.test-kit.ts";

/** Time limit for the store to make progress. It allows for a canceled range move's delay. */
const PROGRESS_US = 90_000_000;
const CHECK_US = 50_000;
const STEPS_MAX = 5_000_000;
/** The faults that can hit the machines of several shards at once. */
const STORE_FAULTS: readonly FaultName[] = ["crashAll", "isolate", "split", "oneWay", "cutOff"];

/** The steps of a write over several shards, and of a lease's end. They're never sent twice. */
const WRITE_STEPS: readonly string[] = ["prepare", "commit", "finish", "abort", "endGuest"];
const REPEATED_STEPS: readonly string[] = ["configure", "forget", "thaw", "expire", "resume"];

interface CommittedStep {
  readonly shard: Shard;
  readonly step: ShardStep;
}

function drawShardedScenario(random: Random): Scenario {
  const base = drawScenario(random);
  // Sometimes use single-node shards: they finish more range moves, and any crash stops one.
  const votersWanted = random.pick([1, 3]);
  // Raft's queues must be large enough for one batch of keys moving between shards.
  const bytesMax = 2 ** 22;
  return {
    ...base,
    votersWanted,
    machines: votersWanted === 1 ? 1 : votersWanted + 1,
    clients: 4,
    thinkUs: random.pick([20_000, 80_000]),
    safetyUs: 6_000_000,
    faultEveryUs: random.pick([1_500_000, 6_000_000]),
    conditions: random.chance(0.5) ? base.conditions : calmConditions,
    segmentBytes: 64 * 1024,
    options: {
      ...base.options,
      raft: { ...base.options.raft, heartbeatTicks: 3, uncommittedBytesMax: bytesMax },
      inboxBytesMax: bytesMax,
      proposalBytesMax: bytesMax,
    },
  };
}

export class ShardedSimulation {
  readonly #seed: number;
  readonly #world: World;
  readonly #shards: readonly [Shard, Shard, Shard];
  readonly #workload: Workload;
  readonly #steps: CommittedStep[] = [];
  #violation: Violation | null = null;
  /** The chance of a crash after each step of a range move. Null turns these crashes off. */
  #crashChance: number | null = null;

  constructor(system: System, seed: number, change: Partial<Scenario> = {}) {
    const random = new Random(seed);
    const parts = { queue: new EventQueue(), coverage: new Coverage() };
    const network = new Network(
      { ...parts, codec: system.codec, random: random.fork("network") },
      { ...calmConditions },
    );
    this.#seed = seed;
    const world = {
      ...parts,
      system,
      random,
      network,
      scenario: { ...drawShardedScenario(random.fork("scenario")), ...change },
      trace: new Trace(),
      links: new Links(network),
      oracle: new Oracle(),
      failed: (error: unknown) => {
        this.#violation ??= toViolation(error);
      },
    };
    const truth = () => ({
      shards: this.#shards.map(({ address, log }) => ({ clusterId: address.clusterId, log })),
      keys: () => KEYS,
      versions: (key: string) => world.oracle.versions(key),
    });
    const archiving = change.isArchived ? new Archiving(world, truth, false) : null;
    this.#world = { ...world, archiving };
    const create = (number: 0 | 1 | 2): Shard =>
      new Shard(this.#world, number, (...step) => this.#onStep(this.#shards[number], ...step));
    this.#shards = [create(0), create(1), create(2)];
    this.#workload = new Workload(this.#world, this.#shards);
  }

  /** Runs the simulation to its end, or to the first violation. */
  async run(): Promise<Outcome> {
    const { queue, trace, coverage, scenario, failed } = this.#world;
    await this.#play().catch(failed);
    return {
      seed: this.#seed,
      isSharded: true,
      violation: this.#violation,
      steps: queue.steps,
      simulatedUs: queue.nowUs,
      leaptUs: 0,
      traceHash: trace.hash,
      coverage,
      trace,
      scenario,
    };
  }

  async #play(): Promise<void> {
    for (const { machines, administrator } of this.#shards) {
      administrator.mayDisturb(false);
      machines[0]?.bootstrap();
    }
    await this.#require("progress", () => this.#shards.every((one) => one.hasConverged));
    // Start the load first, so that the store has keys, leases and requests when it's sharded.
    this.#workload.start();
    await this.#runFor(200_000);
    await this.#requireSuccess(() => this.#workload.configure(this.#shards.length));
    const { archiving } = this.#world;
    archiving?.beginFaults();
    await this.#playFaults();
    this.#workload.stop();
    await archiving?.endFaults((spanUs) => this.#runFor(spanUs));
    await this.#requireProgress();
    await archiving?.requireCaughtUp((spanUs) => this.#runFor(spanUs));
  }

  async #playFaults(): Promise<void> {
    const world = this.#world;
    const { scenario, network, random } = world;
    const faults = scenario.faults.filter((one) => STORE_FAULTS.includes(one));
    // Skip network partitions within a shard if it has only one machine.
    const local = scenario.faults.filter((one) => one !== "split" || scenario.machines > 1);
    const scopes = [
      ...this.#shards.map((shard) => ({ ...shard, faults: local })),
      { ...this.#shards[0], machines: this.#shards.flatMap(({ machines }) => machines), faults },
    ];
    const nemeses = scopes.map(
      ({ faults, ...scope }, at) =>
        new Nemesis({
          ...world,
          ...scope,
          scenario: { ...scenario, faults },
          random: random.fork(`nemesis ${at}`),
        }),
    );
    Object.assign(network.conditions, scenario.conditions);
    this.#crashChance = random.pick([0.01, 0.05, 0.15]);
    const mishapChance = scenario.faults.length === 0 ? 0.08 : random.pick([0, 0.02, 0.08]);
    for (const shard of this.#shards) shard.mishapChance = mishapChance;
    for (const { administrator } of this.#shards) administrator.mayDisturb(true);
    await this.#runFor(scenario.safetyUs);
    for (const { administrator } of this.#shards) administrator.mayDisturb(false);
    for (const shard of this.#shards) shard.mishapChance = 0;
    this.#crashChance = null;
    Object.assign(network.conditions, calmConditions);
    for (const nemesis of nemeses) {
      nemesis.stop();
      nemesis.heal(new Set());
    }
  }

  async #requireProgress(): Promise<void> {
    const { random, scenario, coverage } = this.#world;
    const workload = this.#workload;
    await this.#require("progress", () => workload.pending.length === 0);
    // Remove no shard if clocks may jump, because a jump could delay the removal by hours.
    const count = scenario.faults.includes("clockJump") ? 3 : random.integer(1, 3);
    const shards = this.#shards.slice(0, count);
    await this.#requireSuccess(() => workload.configure(count));
    await this.#require(PROPERTIES.ends, () => this.#haveMovesEnded(shards));
    // Replay old range move commands last, so that no later move can hide any harm that they do.
    for (const one of this.#steps.filter(({ step }) => "move" in step).slice(-30))
      this.#repeat(one);
    await this.#require("progress", () => workload.pending.length === 0);
    await this.#require(PROPERTIES.ends, () => this.#haveMovesEnded(shards));
    await this.#require("progress", () => shards.every((one) => one.hasConverged));
    for (const node of shards.flatMap(({ serving }) => serving)) {
      await this.#requireSuccess(
        async () => !node.nodeProcess.isAlive || (await workload.probe(node)),
      );
    }
    const revision = this.#shards[0].model.revision;
    await this.#requireSuccess(() =>
      workload.send("compact", (one) => workload.requests.compact(one, revision)),
    );
    await this.#runFor(2 * scenario.options.historyCheckMs * 1000);
    await this.#require(PROPERTIES.leaseEnds, () =>
      shards.every(({ model }) => model.leases === 0),
    );
    await this.#require(PROPERTIES.unlocks, () =>
      shards.every(
        ({ model }) =>
          model.parts().length === 0 && [...model.queued.values()].every((shard) => shard >= count),
      ),
    );
    this.#world.oracle.checkHistory();
    await this.#require("progress", () => shards.every((one) => one.hasConverged));
    for (const { model, serving } of shards) {
      for (const node of serving) {
        await this.#requireSuccess(() =>
          workload.send(
            "scan",
            ({ options: setup, topology }) =>
              setup.port(null).scan(EVERYTHING, topology.deadline(READ_MS)),
            [node],
          ),
        );
        model.checkState({
          reader: node.shards.options.driver().reader,
          who: node.nodeProcess.host,
        });
      }
    }
    coverage.count(`runs that ended with ${count} of 3 shards`);
  }

  /** Reports whether every key has a writable owner, and no other shard has a copy of it. */
  #haveMovesEnded(shards: readonly Shard[]): boolean {
    const models = shards.map(({ model }) => model);
    const existing = KEYS.filter((key) => this.#world.oracle.current(key) !== undefined);
    return (
      models.every(
        ({ settings: { sharding: state } }) =>
          state && isSettled(state.map) && !state.frozen && !state.incoming,
      ) &&
      KEYS.every((key) => models.some((model) => model.owns(key))) &&
      models.reduce((sum, { keys }) => sum + keys, 0) === existing.length
    );
  }

  /** Called when a sharding command is committed, before any node has applied it. */
  #onStep(shard: Shard, step: ShardStep, hasSucceeded: boolean): void {
    const { queue, random, coverage, trace, oracle } = this.#world;
    if (step.type === "advance" || step.type === "reserve") return;
    const what = `step ${step.type} ${hasSucceeded ? "done" : "rejected"}`;
    const details = [shard.model.revision, "move" in step ? step.move : ""];
    trace.record({ atUs: queue.nowUs, who: `shard ${shard.number}`, what, details });
    coverage.count(what);
    checkOwners(
      this.#shards.map(({ model }) => model),
      oracle,
    );
    if (!hasSucceeded) return;
    if (step.type === "handover") this.#workload.requests.handovers.push(shard.model.revision);
    const isMove = "move" in step;
    if (isMove || REPEATED_STEPS.includes(step.type)) this.#steps.push({ shard, step });
    if (this.#crashChance === null || !(isMove || WRITE_STEPS.includes(step.type))) return;
    if (isMove) queue.schedule(0, () => this.#interfere());
    if (random.chance(isMove ? this.#crashChance : this.#crashChance / 5)) {
      coverage.count(`fault crash after ${step.type}`);
      const victim = random.chance(0.5) ? shard : random.pick(this.#shards);
      queue.schedule(random.exponential(random.pick([0, 2000])), () => this.#crashLeader(victim));
    }
  }

  /** Writes to the range that is moving, and resends a step of the move, as an old leader might. */
  #interfere(): void {
    const { random } = this.#world;
    const { requests } = this.#workload;
    const move = this.#shards[0].model.settings.sharding?.map.move;
    if (move) void this.#workload.send("disturb", (shards) => requests.disturb(shards, move));
    this.#repeat(random.pick(this.#steps.slice(-random.pick([4, 4, 100]))));
  }

  #repeat({ shard, step }: CommittedStep): void {
    void this.#workload.send("duplicate", ({ topology }) => topology.own.step(step), shard.serving);
  }

  #crashLeader({ machines }: Shard): void {
    const { queue, random } = this.#world;
    const leader = machines.find(({ nodeProcess }) => nodeProcess?.watch.status?.role === "leader");
    leader?.crash();
    queue.schedule(random.exponential(200_000), () => {
      leader?.disk.heal();
      leader?.start();
    });
  }

  /** Repeats a request until it succeeds. */
  async #requireSuccess(request: () => Promise<boolean>): Promise<void> {
    let outcome: boolean | "pending" = false;
    await this.#require("progress", () => {
      if (outcome !== false) return outcome === true;
      outcome = "pending";
      request().then((hasSucceeded) => {
        outcome = hasSucceeded;
      }, this.#world.failed);
      return false;
    });
  }

  async #require(property: string, isReached: () => boolean): Promise<void> {
    for (let waitedUs = 0; !isReached(); waitedUs += CHECK_US) {
      assertProperty(waitedUs < PROGRESS_US, property, () => this.#describe());
      await this.#runFor(CHECK_US);
    }
  }

  async #runFor(spanUs: number): Promise<void> {
    const { queue, archiving } = this.#world;
    let isOver = false;
    queue.schedule(spanUs, () => {
      isOver = true;
    });
    while (!isOver) {
      queue.step();
      // Let all of the routers' pending promise callbacks run before the next simulated event.
      await new Promise((resolve) => process.nextTick(resolve));
      if (archiving?.isDue) await archiving.step();
      if (this.#violation !== null) throw this.#violation;
    }
    assertProperty(queue.steps <= STEPS_MAX, "bounded work", () => this.#describe());
  }

  #describe(): string {
    const states = this.#shards.map(({ hasConverged, model: { leases, revision, settings } }) =>
      JSON.stringify({ hasConverged, leases, revision, ...settings.sharding, ...settings.ledger }),
    );
    return [`pending requests: [${this.#workload.pending}]`, ...states].join("\n");
  }
}
