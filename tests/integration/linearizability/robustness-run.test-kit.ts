/**
 * Runs the robustness test in rounds. Each round injects faults under load, then reads everything
 * back and checks the history. It starts from the previous round's final state, so a run of any
 * length needs the memory of one round. A failure saves its history and logs in a directory.
 */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Random } from "../../simulation/random.test-kit.ts";
import { pause } from "../harness/polling.test-kit.ts";
import { hashesAgree } from "../harness/verify.test-kit.ts";
import type { Fault } from "./faults.test-kit.ts";
import { LOCK, LockContest } from "./lock-contest.test-kit.ts";
import type { History, Operation, Violation } from "./operation.test-kit.ts";
import type { PlainClient } from "./plain-client.test-kit.ts";
import { checkWorkload } from "./read-back.test-kit.ts";
import { Stats } from "./robustness-stats.test-kit.ts";
import { Site, type SiteOptions } from "./site.test-kit.ts";
import { Watcher } from "./watcher.test-kit.ts";
import {
  CALM_TIMEOUT_MS,
  KEYS_OF_PREFIX,
  PREFIX,
  PREFIXES,
  readState,
  Workload,
} from "./workload.test-kit.ts";

export interface RunOptions {
  readonly seed: number;
  readonly faults: Readonly<Record<string, Fault>>;
  readonly site: SiteOptions;
  readonly faultsOfRound: number;
  /** Each client's pause between operations, which leaves CPU time for restarting nodes. */
  readonly pauseMs?: number;
  /** Decides from the statistics so far whether to run another round of faults. */
  readonly goesOn: (stats: Stats) => boolean;
  readonly log: (line: string) => void;
}

/** How many extra listings of all keys at past revisions are checked after a round. */
const PAST_LISTS = 40;
const SEED_WRITES = 120;
/** The longest pause between two faults, if the test doesn't wait for the nodes to recover. */
const CALM_MS_MAX = 800;
const evidenceDirectory: string = join(import.meta.dirname, "../../../.robustness");

export class ViolationError extends Error {
  override readonly name = "ViolationError";
  readonly violations: readonly Violation[];
  constructor(violations: readonly Violation[], where: string) {
    const shown = violations.slice(0, 5).map(({ rule, message }) => `${rule}: ${message}`);
    super(`${violations.length} violations, evidence in ${where}\n${shown.join("\n")}`);
    this.violations = violations;
  }
}

/**
 * Runs all rounds.
 * @throws ViolationError, or any other error that aborted the run
 */
export async function runRobustness(options: RunOptions): Promise<Stats> {
  const run = new RobustnessRun(options);
  try {
    return await run.play();
  } finally {
    await run.close();
  }
}

class RobustnessRun {
  readonly #options: RunOptions;
  readonly #site: Site;
  readonly #random: Random;
  readonly #stats: Stats;
  /** The kinds of fault that remain to be injected before any kind is repeated. */
  #remainingFaults: string[] = [];
  #round = 0;
  /** Writes of unknown outcome that haven't taken effect yet, but still may. */
  #unresolved: readonly Operation[] = [];
  /** The watchers of the current round. */
  #watchers: readonly Watcher[] = [];

  constructor(options: RunOptions) {
    this.#options = options;
    this.#random = new Random(options.seed);
    this.#stats = new Stats(Object.keys(options.faults));
    this.#site = new Site(options.site);
  }

  async close(): Promise<void> {
    await Promise.all(this.#watchers.map((watcher) => watcher.stop()));
    await this.#site.destroy();
  }

  async play(): Promise<Stats> {
    const { log, goesOn, seed } = this.#options;
    log(`seed ${seed}`);
    let operations: readonly Operation[] = [];
    try {
      await this.#site.form();
      await this.#seed();
      do {
        this.#round += 1;
        const workload = await this.#startWorkload();
        operations = workload.operations;
        await this.#playFaults(workload);
        await this.#verify(workload);
      } while (goesOn(this.#stats));
      this.#site.cluster.assertNoUnexpectedEnd();
      return this.#stats;
    } catch (error) {
      this.#keep(`${error instanceof Error ? error.stack : error}\n`, operations);
      throw error;
    }
  }

  /** Writes some keys first, so that the first round has a history to compact. */
  async #seed(): Promise<void> {
    const client = this.#clients()[0] ?? assert.fail("no node");
    for (let n = 0; n < SEED_WRITES; n += 1) {
      const key = `${PREFIX}${n % PREFIXES}/${n % KEYS_OF_PREFIX}`;
      const request = { type: "put", key, value: `s${n}`, condition: { type: "none" } } as const;
      const { type } = await client.perform(request, { timeoutMs: CALM_TIMEOUT_MS });
      assert.equal(type, "ok", "a write failed before any fault");
    }
  }

  async #startWorkload(): Promise<Workload> {
    await hashesAgree(this.#site.cluster);
    const random = this.#random.fork(`round ${this.#round}`);
    const { pauseMs = 0 } = this.#options;
    return await Workload.start(this.#site.clients(), { random, pauseMs });
  }

  async #playFaults(workload: Workload): Promise<void> {
    const startedMs = performance.now();
    const clients = this.#site.productClients();
    this.#watchers = clients.map((client) => new Watcher(client, workload.base.revision + 1));
    const contest = new LockContest(this.#site.lockClients(clients));
    try {
      await this.#playRound(workload, startedMs);
      const faults = await contest.end();
      if (faults.length > 0) throw new ViolationError(faults, "the error");
    } finally {
      // Always stop the clients, or they would keep a failed run from exiting.
      await Promise.all([workload.stop(), contest.stop()]);
    }
    workload.throwIfFailed();
    this.#stats.locksTaken += contest.taken;
    this.#stats.addLoad(workload.operations, startedMs, performance.now());
  }

  async #playRound(workload: Workload, startedMs: number): Promise<void> {
    const { faults, faultsOfRound, log } = this.#options;
    for (let n = 1; n <= faultsOfRound; n += 1) {
      const random = this.#random.fork(`fault ${n} of round ${this.#round}`);
      const name = this.#drawFault();
      const fault = faults[name] ?? assert.fail(name);
      const atMs = performance.now() - startedMs;
      const scene = {
        site: this.#site,
        random,
        written: () => workload.written,
        baseRevision: workload.base.revision,
      };
      await fault(scene);
      this.#stats.addFault(name);
      this.#stats.powerCuts = this.#site.powerCuts;
      const tookMs = performance.now() - startedMs - atMs;
      log(`  ${(atMs / 1_000).toFixed(1)} s: ${name}, ${(tookMs / 1_000).toFixed(1)} s`);
      if (random.chance(0.5)) await this.#site.cluster.isComplete();
      else await pause(random.between(0, CALM_MS_MAX));
      workload.throwIfFailed();
    }
    await this.#site.heal();
    await this.#site.cluster.isComplete();
    await workload.progresses();
  }

  /** Picks a random kind of fault. Every kind is used once before any is repeated. */
  #drawFault(): string {
    if (this.#remainingFaults.length === 0) {
      const random = this.#random.fork(`deck ${this.#stats.faultsPlayed}`);
      this.#remainingFaults = random.shuffle(Object.keys(this.#options.faults));
    }
    return this.#remainingFaults.pop() ?? assert.fail("no faults");
  }

  async #verify(workload: Workload): Promise<void> {
    const { revision } = await hashesAgree(this.#site.cluster);
    const past = await this.#readPastStates(workload.base.revision, revision);
    const {
      history,
      violations: found,
      resolved,
      checkerMs,
    } = await checkWorkload(workload, {
      nodes: this.#clients(),
      others: LOCK,
      operations: [...this.#unresolved, ...past],
    });
    const { operations, revisions } = history;
    const reported = await Promise.all(this.#watchers.map((watcher) => watcher.compare(revisions)));
    const violations = [...found, ...reported.flat()];
    this.#stats.addCheck(history, resolved.size, checkerMs);
    this.#unresolved = operations.filter(
      (operation) => operation.outcome.type === "unknown" && !resolved.has(operation),
    );
    this.#options.log(`  round ${this.#round}: ${this.#stats.describeLastRound()}`);
    if (violations.length === 0) return;
    const where = this.#keep(JSON.stringify(violations, null, 1), operations, history);
    throw new ViolationError(violations, where);
  }

  async #readPastStates(first: number, last: number): Promise<readonly Operation[]> {
    const random = this.#random.fork(`states of round ${this.#round}`);
    const clients = this.#clients();
    const reads = Array.from({ length: PAST_LISTS }, (_, i) =>
      readState(clients[i % clients.length] ?? assert.fail(), PREFIX, random.integer(first, last)),
    );
    return (await Promise.all(reads)).map(({ operation }) => operation);
  }

  #clients(): readonly PlainClient[] {
    return this.#site.cluster.nodes.map((node) => this.#site.plainClient(node.clientAddress));
  }

  /**
   * Saves the history and the nodes' logs of a failure.
   * @returns their directory
   */
  #keep(what: string, operations: readonly Operation[], history?: History): string {
    const { seed, site } = this.#options;
    const kind = site.hasPowerLoss ? "disks" : "plain";
    const directory = join(evidenceDirectory, `${kind}-seed-${seed}-round-${this.#round}`);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, history === undefined ? "error" : "violations.json"), what);
    const lines = operations.map((operation) => JSON.stringify(operation));
    writeFileSync(join(directory, "operations.jsonl"), lines.join("\n"));
    if (history !== undefined) {
      const { base, revisions } = history;
      writeFileSync(join(directory, "account.json"), JSON.stringify({ base, revisions }));
    }
    for (const { name, logFile } of this.#site.cluster.nodes) {
      cpSync(logFile, join(directory, `${name}.log`), { force: true });
    }
    this.#options.log(`seed ${seed}: history and logs are in ${directory}`);
    return directory;
  }
}
