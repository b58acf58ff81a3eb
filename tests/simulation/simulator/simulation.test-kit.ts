/**
 * Runs one seed, as in FoundationDB's and TigerBeetle's simulators. It starts a cluster, injects
 * faults while it checks safety, then heals them and checks liveness. All randomness comes from the
 * seed and all time is simulated, so the same seed gives the same trace.
 */

import { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { ClusterId, NodeId } from "../../../node/src/raft/index.ts";
import { Archiving } from "../archiver/archiving.test-kit.ts";
import { CommittedLog } from "../checks/committed-log.test-kit.ts";
import { checkCalm, checkConvergence, describeLeaders } from "../checks/convergence.test-kit.ts";
import { Coverage } from "../checks/coverage.test-kit.ts";
import { History } from "../checks/history.test-kit.ts";
import {
  type ClusterFacts,
  checkerOf,
  type MemberChecker,
} from "../checks/member-checker.test-kit.ts";
import { Model } from "../checks/model.test-kit.ts";
import { toViolation, Violation } from "../checks/violation.test-kit.ts";
import { Random } from "../random.test-kit.ts";
import type { System } from "../system.test-kit.ts";
import { Administrator } from "./administrator.test-kit.ts";
import { checkState, Machine } from "./machine.test-kit.ts";
import { Nemesis } from "./nemesis.test-kit.ts";
import { Network } from "./network.test-kit.ts";
import type { NodeProcess } from "./process.test-kit.ts";
import { calmConditions, drawScenario, type Scenario } from "./scenario.test-kit.ts";
import { Trace } from "./trace.test-kit.ts";
import { Workload } from "./workload.test-kit.ts";

export interface Outcome {
  readonly seed: number;
  readonly isSharded: boolean;
  readonly violation: Violation | null;
  readonly steps: number;
  /** The time that was simulated event by event. */
  readonly simulatedUs: number;
  /** The simulated time that was skipped because nothing happened in it. */
  readonly leaptUs: number;
  readonly traceHash: number;
  readonly coverage: Coverage;
  readonly trace: Trace;
  readonly scenario: Scenario;
}

const CLUSTER_ID = "0123456789abcdef0123456789abcdef" as ClusterId;
/** Time limit for a new cluster without faults to gain all of its members. */
const FORMATION_US = 30_000_000;
/** The step limit for each round, twice what the busiest take. More indicate a message storm. */
const STEPS_MAX = 2_000_000;
/** How long an idle cluster is watched for needless elections, before and after a time skip. */
const IDLE_US = 2_000_000;
/** The time within which requests in flight end after the clients have stopped. */
const LAST_REQUESTS_US = 3_500_000;
/** Progress is required within this time after everything is healed. */
const PROGRESS_US = 60_000_000;

export class Simulation {
  readonly #seed: number;
  readonly #scenario: Scenario;
  readonly #queue = new EventQueue();
  readonly #trace = new Trace();
  readonly #coverage = new Coverage();
  readonly #random: Random;
  readonly #facts: ClusterFacts<Model>;
  readonly #history: History;
  readonly #network: Network;
  readonly #machines: readonly Machine[];
  readonly #administrator: Administrator;
  readonly #workload: Workload;
  readonly #releases: readonly System[];
  readonly #archiving: Archiving | null;
  #violation: Violation | null = null;
  #steps = 0;

  /** Sets up a run. `releases` are code versions that the machines upgrade to, one by one. */
  constructor(
    system: System,
    seed: number,
    ...[change = {}, releases = []]: [Partial<Scenario>?, (readonly System[])?]
  ) {
    this.#seed = seed;
    this.#releases = releases;
    this.#random = new Random(seed);
    this.#scenario = { ...drawScenario(this.#random.fork("scenario")), ...change };
    const log = new CommittedLog(releases.at(-1) ?? system, this.#coverage, new Model());
    const watches = new Map<NodeId, MemberChecker>();
    this.#facts = { log, coverage: this.#coverage, leaders: new Map(), watches };
    this.#history = new History(log, this.#coverage, () => this.#queue.nowUs);
    const parts = { queue: this.#queue, coverage: this.#coverage, codec: system.codec };
    const random = this.#random.fork("network");
    this.#network = new Network({ ...parts, random }, { ...calmConditions });
    this.#archiving = this.#scenario.isArchived ? this.#createArchiving(system) : null;
    this.#machines = Array.from({ length: this.#scenario.machines }, (_, at) =>
      this.#createMachine(system, `n${at + 1}`),
    );
    this.#administrator = this.#createOperator();
    this.#workload = this.#createWorkload();
  }

  /** Runs the simulation to its end, or to the first violation. */
  async run(): Promise<Outcome> {
    try {
      await this.#play();
    } catch (error) {
      if (!(error instanceof Violation)) throw error;
      this.#violation ??= error;
    }
    return {
      seed: this.#seed,
      isSharded: false,
      violation: this.#violation,
      steps: this.#steps,
      simulatedUs: this.#queue.nowUs - this.#queue.leaptUs,
      leaptUs: this.#queue.leaptUs,
      traceHash: this.#trace.hash,
      coverage: this.#coverage,
      trace: this.#trace,
      scenario: this.#scenario,
    };
  }

  async #play(): Promise<void> {
    const { votersWanted, rounds } = this.#scenario;
    this.#machines[0]?.bootstrap();
    const isBorn = await this.#runUntil(FORMATION_US, () => {
      return this.#administrator.observe()?.configuration.members.length === votersWanted;
    });
    if (!isBorn)
      throw new Violation("progress", "the cluster didn't start although there were no faults");
    for (let round = 1; round <= rounds; round += 1) {
      await this.#playRound(round);
      await this.#rest();
    }
    this.#history.finish();
  }

  /** Runs one round: checks safety under faults, then heals them and checks liveness. */
  async #playRound(round: number): Promise<void> {
    const { safetyUs, conditions } = this.#scenario;
    this.#note("safety phase");
    Object.assign(this.#network.conditions, conditions);
    const nemesis = new Nemesis({
      ...this.#shared(round === 1 ? "nemesis" : `nemesis ${round}`),
      trace: this.#trace,
      machines: this.#machines,
      network: this.#network,
      administrator: this.#administrator,
      log: this.#facts.log,
      scenario: this.#scenario,
    });
    if (round > 1) this.#workload.resume();
    else this.#planUpgrades(safetyUs);
    this.#administrator.mayDisturb(true);
    this.#archiving?.beginFaults();
    await this.#runUntil(safetyUs, () => false);
    this.#note("liveness phase");
    nemesis.stop();
    this.#administrator.mayDisturb(false);
    Object.assign(this.#network.conditions, calmConditions);
    nemesis.heal(this.#chooseAbsent());
    const runFor = (spanUs: number) => this.#runUntil(spanUs, () => false);
    await this.#archiving?.endFaults(runFor);
    await this.#requireProgress();
    await this.#archiving?.requireCaughtUp(runFor);
    nemesis.retire();
  }

  /** Schedules upgrades so that all machines get one release before any gets the next. */
  #planUpgrades(safetyUs: number): void {
    const steps = this.#releases.flatMap((release) =>
      this.#machines.map((machine) => () => machine.upgrade(release)),
    );
    steps.forEach((step, at) => {
      this.#queue.schedule((safetyUs * (at + 1)) / (steps.length + 1), step);
    });
  }

  /** Simulates days without clients, and then restarts the nodes that were down. */
  async #rest(): Promise<void> {
    await this.#runUntil(LAST_REQUESTS_US, () => false);
    const before = describeLeaders(this.#machines);
    await this.#runUntil(IDLE_US, () => false);
    checkCalm(this.#machines, before, "in peace");
    this.#note("quiet time");
    this.#queue.leap(this.#scenario.quietUs);
    await this.#runUntil(IDLE_US, () => false);
    checkCalm(this.#machines, before, "after quiet time");
    for (const machine of this.#machines) machine.start();
    await this.#requireProgress();
  }

  /** Picks a minority of the voters to keep down while the others must make progress. */
  #chooseAbsent(): ReadonlySet<Machine> {
    const absent = new Set<Machine>();
    if (!this.#scenario.minorityStaysDown) return absent;
    if (!this.#machines.every(({ isWell }) => isWell)) return absent;
    const { members } = this.#facts.log.configuration;
    const bearers = this.#machines.filter(({ nodeId }) =>
      members.some(({ id, role }) => id === nodeId && role === "voter"),
    );
    const voters = members.filter(({ role }) => role === "voter");
    if (bearers.length < voters.length) return absent;
    const minority = Math.floor((this.#fewestVoters(voters.length) - 1) / 2);
    for (const machine of this.#random.fork("absent").shuffle(bearers).slice(0, minority)) {
      absent.add(machine);
    }
    return absent;
  }

  /** Returns the lowest number of voters that any node may believe the cluster to have. */
  #fewestVoters(committed: number): number {
    // While a membership change is in flight, assume one voter fewer, as it may be a removal.
    if (this.#administrator.isBusy) return committed - 1;
    const counts = this.#machines.map(({ nodeId, nodeProcess }) => {
      if (nodeId === null) return committed;
      const members = nodeProcess?.watch.status?.configuration.members;
      // A node that is down may have logged a member's removal, so assume one voter fewer.
      return members?.filter(({ role }) => role === "voter").length ?? committed - 1;
    });
    return Math.min(committed, ...counts.filter((count) => count > 0));
  }

  async #requireProgress(): Promise<void> {
    await this.#runUntil(2_000_000, () => false);
    this.#workload.stop();
    const facts = {
      machines: this.#machines,
      administrator: this.#administrator,
      log: this.#facts.log,
    };
    const probe = (nodeProcess: NodeProcess, done: (acknowledged: boolean) => void): void =>
      this.#workload.probe(nodeProcess, done);
    const convergence = checkConvergence({ ...facts, queue: this.#queue, probe });
    const isDone = await this.#runUntil(PROGRESS_US, () => convergence.isReached());
    if (!isDone) throw new Violation("progress", convergence.describe());
    // Scans yield between batches, so simulated time must keep running during the comparison.
    let isCompared = false;
    convergence.compareStates(this.#history).then(
      () => {
        isCompared = true;
      },
      (error: unknown) => this.#failed(error),
    );
    await this.#runUntil(PROGRESS_US, () => isCompared);
    if (!isCompared) throw new Violation("progress", "a scan of the whole state did not end");
    this.#coverage.count("runs that converged");
  }

  /** Simulates until `isReached` is true, for at most `spanUs`. Returns whether it became true. */
  async #runUntil(spanUs: number, isReached: () => boolean): Promise<boolean> {
    const endUs = this.#queue.nowUs + spanUs;
    let checkAtUs = this.#queue.nowUs;
    for (;;) {
      const nextUs = this.#queue.nextAtUs();
      if (nextUs === null || nextUs > endUs) return isReached();
      this.#queue.step();
      this.#steps += 1;
      if (this.#steps > STEPS_MAX * this.#scenario.rounds)
        throw new Violation("bounded work", `${this.#steps} steps`);
      // Yield, so that promise callbacks triggered by this event run before the next event.
      await undefined;
      await undefined;
      await undefined;
      // The archiver's promise chains can have any length, so wait until all have settled.
      if (this.#archiving !== null) await new Promise((resolve) => process.nextTick(resolve));
      if (this.#archiving?.isDue) await this.#archiving.step();
      if (this.#violation !== null) throw this.#violation;
      if (this.#queue.nowUs < checkAtUs) continue;
      checkAtUs = this.#queue.nowUs + 50_000;
      if (isReached()) return true;
    }
  }

  #createMachine(system: System, name: string): Machine {
    const { options, segmentBytes, diskUs, clockSkew, wipedKeepTheirId } = this.#scenario;
    return new Machine({
      ...this.#shared(name),
      name,
      clusterId: CLUSTER_ID,
      system,
      network: this.#network,
      trace: this.#trace,
      options,
      segmentBytes,
      diskUs,
      clockSkew,
      wipedKeepTheirId,
      archiving: this.#archiving,
      checkState: (found, random) => checkState(found, this.#facts.log.model, random),
      watchOf: (id) => checkerOf(this.#facts, id),
      violated: (violation) => {
        this.#violation ??= violation;
      },
    });
  }

  #createArchiving(system: System): Archiving {
    const { log } = this.#facts;
    const truth = {
      shards: [{ clusterId: CLUSTER_ID, log }],
      keys: () => log.model.keysEver(),
      versions: (key: string) => log.model.versions(key),
    };
    const failed = (error: unknown): void => this.#failed(error);
    const world = { system, scenario: this.#scenario, trace: this.#trace, failed };
    return new Archiving({ ...this.#shared("archive"), ...world }, () => truth, true);
  }

  #createOperator(): Administrator {
    const { votersWanted, churnEveryUs, transferEveryUs } = this.#scenario;
    return new Administrator({
      ...this.#shared("operator"),
      machines: this.#machines,
      votersWanted,
      churnEveryUs,
      transferEveryUs,
      failed: (error) => this.#failed(error),
    });
  }

  #createWorkload(): Workload {
    return new Workload({
      ...this.#shared("workload"),
      history: this.#history,
      scenario: this.#scenario,
      seal: (value) => this.#archiving?.seal(value) ?? value,
      serving: () =>
        this.#machines.flatMap(({ nodeProcess }) =>
          nodeProcess?.isServing === true ? [nodeProcess] : [],
        ),
      revision: () => this.#facts.log.model.revision,
      hasRot: ({ host }) => this.#machines.some(({ name, hasRot }) => name === host && hasRot),
      failed: (error) => this.#failed(error),
    });
  }

  #shared(label: string): { queue: EventQueue; coverage: Coverage; random: Random } {
    return { queue: this.#queue, coverage: this.#coverage, random: this.#random.fork(label) };
  }

  #failed(error: unknown): void {
    this.#violation ??= toViolation(error);
  }

  #note(what: string): void {
    this.#trace.record({ atUs: this.#queue.nowUs, who: "run", what, details: [] });
  }
}
