/**
 * Runs one seed in which clients call the real service, on one cluster or on three shards. It injects
 * faults, heals them, lets the clients leave, and checks what they saw and what the nodes still hold.
 */
import { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { Limiter } from "../../../node/src/service/limits/limiter.ts";
import { Coverage } from "../checks/coverage.test-kit.ts";
import { assertProperty, toViolation, Violation } from "../checks/violation.test-kit.ts";
import { Random } from "../random.test-kit.ts";
import { Links } from "../sharding/links.test-kit.ts";
import { Nemesis } from "../simulator/nemesis.test-kit.ts";
import { Network } from "../simulator/network.test-kit.ts";
import { calmConditions } from "../simulator/scenario.test-kit.ts";
import type { Outcome } from "../simulator/simulation.test-kit.ts";
import { Trace } from "../simulator/trace.test-kit.ts";
import type { System } from "../system.test-kit.ts";
import { ServiceCluster } from "./cluster.test-kit.ts";
import { Commits } from "./commits.test-kit.ts";
import { checkLeases } from "./leases.test-kit.ts";
import { drawServiceScenario, PROPERTIES, type ServiceScenario } from "./scenario.test-kit.ts";
import { Workload } from "./workload.test-kit.ts";
import type { World } from "./world.test-kit.ts";
import { WriteHistory } from "./write-history.test-kit.ts";

/** Time limit for each thing that must happen in a store without faults. */
const PROGRESS_US = 60_000_000;
/** One of this many seeds runs twice, to compare the traces. */
const REPEATED_EVERY = 20;
const CHECK_US = 50_000;
const STEPS_MAX = 2_000_000;

/** Runs a seed to its end, or to the first violation. Runs in one process must not overlap. */
export async function simulateService(
  system: System,
  seed: number,
  change: Partial<ServiceScenario>,
): Promise<Outcome> {
  const first = await runOnce(system, seed, change);
  if (first.violation !== null || seed % REPEATED_EVERY !== 1) return first;
  const second = await runOnce(system, seed, change);
  first.coverage.count("runs repeated");
  if (second.traceHash === first.traceHash) return first;
  return {
    ...second,
    violation: new Violation(PROPERTIES.repeats, "the second run has another trace"),
  };
}

/** Takes the place of the random clients and faults, once the store is ready. */
export type Script = (calls: Workload["calls"]) => Promise<void>;

/** Runs a script with the checks of each Raft step and each call. */
export async function simulateScript(
  system: System,
  change: Partial<ServiceScenario>,
  script: Script,
): Promise<Violation | null> {
  const random = new Random(1);
  const scenario = { ...drawServiceScenario(random.fork("scenario")), ...change };
  const code = await system.loadService();
  return await new ServiceSimulation({ system, code, scenario, random }).run(script);
}

async function runOnce(
  system: System,
  seed: number,
  change: Partial<ServiceScenario>,
): Promise<Outcome> {
  const random = new Random(seed);
  const scenario = { ...drawServiceScenario(random.fork("scenario")), ...change };
  const simulation = new ServiceSimulation({
    system,
    code: await system.loadService(),
    scenario,
    random,
  });
  const violation = await simulation.run();
  const { queue, trace, coverage } = simulation.world;
  return {
    seed,
    isSharded: scenario.isSharded,
    violation,
    steps: queue.steps,
    simulatedUs: queue.nowUs,
    leaptUs: 0,
    traceHash: trace.hash,
    coverage,
    trace,
    scenario,
  };
}

/** Finds every limiter at its use, wherever it was created, and counts the tasks that must wait. */
function observeLimiters({ code, running, coverage }: World): Disposable {
  const { prototype } = code.Limiter;
  const { run } = prototype;
  const known = new WeakSet<Limiter>();
  prototype.run = function (this: Limiter, use, task) {
    if (!known.has(this)) running.limiters.add(this);
    known.add(this);
    let hasStarted = false;
    const result = run.bind(this)(use, () => {
      hasStarted = true;
      return task();
    });
    if (!hasStarted) coverage.count("tasks queued in limiters");
    return result;
  };
  return { [Symbol.dispose]: () => Object.assign(prototype, { run }) };
}

class ServiceSimulation {
  readonly world: World;
  readonly #clusters: readonly ServiceCluster[];
  readonly #workload: Workload;
  readonly #checks: (() => void)[] = [];
  #violation: Violation | null = null;

  constructor(setup: Pick<World, "system" | "code" | "scenario" | "random">) {
    const [queue, coverage] = [new EventQueue(), new Coverage()];
    const network = new Network(
      { queue, coverage, codec: setup.system.codec, random: setup.random.fork("network") },
      { ...calmConditions },
    );
    this.world = {
      ...setup,
      queue,
      coverage,
      network,
      trace: new Trace(),
      links: new Links(network),
      commits: new Commits(queue),
      running: { limiters: new Set() },
      failed: (error) => {
        this.#violation ??= toViolation(error);
      },
      atEnd: (check) => this.#checks.push(check),
      sleep: (ms) => new Promise((resolve) => queue.schedule(ms * 1000, resolve)),
    };
    const nodes = new Map();
    this.#clusters = (setup.scenario.isSharded ? [0, 1, 2] : [0]).map(
      (number) => new ServiceCluster(this.world, nodes, number),
    );
    this.#workload = new Workload(this.world, nodes);
  }

  async run(script?: Script): Promise<Violation | null> {
    const { world } = this;
    using _ = observeLimiters(world);
    // An unhandled rejection would end a real node.
    process.on("unhandledRejection", world.failed);
    await this.#play(script).catch(world.failed);
    await new Promise(setImmediate);
    process.off("unhandledRejection", world.failed);
    return this.#violation;
  }

  async #play(script?: Script): Promise<void> {
    for (const { machines } of this.#clusters) machines[0]?.bootstrap();
    await this.#converge();
    await this.#complete("the preparation", this.#workload.prepare(this.#clusters));
    if (script) return await this.#complete("the script", script(this.#workload.calls));
    await this.#playFaults();
    await this.#drain();
    new WriteHistory(this.world, this.#workload.writes.history).check();
    checkLeases(this.world);
    for (const check of this.#checks) check();
  }

  async #playFaults(): Promise<void> {
    const { world } = this;
    const { scenario, network, random } = world;
    const nemesis = new Nemesis({
      ...world,
      ...(this.#clusters[0] as ServiceCluster),
      machines: this.#clusters.flatMap(({ machines }) => machines),
      random: random.fork("nemesis"),
    });
    Object.assign(network.conditions, scenario.conditions);
    for (const { administrator } of this.#clusters) administrator.mayDisturb(true);
    this.#workload.start();
    await this.#runFor(scenario.safetyUs);
    this.#workload.stop();
    for (const { administrator } of this.#clusters) administrator.mayDisturb(false);
    Object.assign(network.conditions, calmConditions);
    nemesis.stop();
    nemesis.heal(new Set());
  }

  /** Waits until the clients have left, and the nodes have cleaned up after them. */
  async #drain(): Promise<void> {
    const workload = this.#workload;
    const { calls, watchers, contest } = workload;
    const pending = () => Array.from(calls.pending, String);
    await this.#awaitNone(PROPERTIES.progress, () =>
      workload.running > 0 ? ["operations", ...pending()] : [],
    );
    await this.#complete("the probes", workload.probe());
    await this.#complete("the reads of leases", workload.readLeases());
    const { floor } = calls;
    await this.#awaitNone(PROPERTIES.watch, () =>
      watchers.filter((one) => one.isBehind(floor)).map(({ call }) => `${call} is behind`),
    );
    for (const call of calls.pending) call.leave();
    await this.#awaitNone(PROPERTIES.canceled, pending);
    await this.#awaitNone(PROPERTIES.lockKeys, () => contest.abandoned());
    await this.#awaitNone(PROPERTIES.idle, () =>
      [...calls.nodes.values()].flatMap((node) => node.held()),
    );
    await this.#converge();
  }

  /** Waits until each shard has applied its log, and all that shard 0 has decided for it. */
  #converge(): Promise<void> {
    const home = this.#clusters[0]?.log.model;
    return this.#awaitNone(PROPERTIES.progress, () =>
      this.#clusters.flatMap(({ hasConverged, log }, shard) => {
        const decided = home?.settings.ledger?.participants[shard]?.latest ?? 0;
        return hasConverged && log.model.revision >= decided ? [] : `shard ${shard} is behind`;
      }),
    );
  }

  #complete(name: string, work: Promise<void>): Promise<void> {
    const unfinished = [name];
    work.then(() => unfinished.pop(), this.world.failed);
    return this.#awaitNone(PROPERTIES.progress, () => unfinished);
  }

  async #awaitNone(property: string, problems: () => readonly string[]): Promise<void> {
    for (let waitedUs = 0; problems().length > 0; waitedUs += CHECK_US) {
      assertProperty(waitedUs < PROGRESS_US, property, () => problems().join(", "));
      await this.#runFor(CHECK_US);
    }
  }

  async #runFor(spanUs: number): Promise<void> {
    const { queue } = this.world;
    let isOver = false;
    queue.schedule(spanUs, () => {
      isOver = true;
    });
    while (!isOver) {
      queue.step();
      // Let all promise callbacks run before the next event.
      await new Promise((resolve) => process.nextTick(resolve));
      if (this.#violation !== null) throw this.#violation;
      assertProperty(queue.steps <= STEPS_MAX, "bounded work", () => `${STEPS_MAX} steps`);
    }
  }
}
