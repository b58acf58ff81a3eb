/** Runs seeds that must all pass, and checks their combined coverage. */
import assert from "node:assert/strict";
import { Coverage } from "./checks/coverage.test-kit.ts";
import { describeFailure, inYears } from "./report.test-kit.ts";
import { type Outcome, Simulation } from "./simulator/simulation.test-kit.ts";
import { loadSystem, type System, shippedSource } from "./system.test-kit.ts";

/** The minimum number of completed requests for a run to be meaningful. */
const RESPONSES_MIN = 50;

/** How often thirty seeds must reach each situation. The minimum is scaled for fewer seeds. */
const REACHED_MIN: Readonly<Record<string, number>> = {
  "admin addLearner done": 50,
  "admin demote done": 1,
  "admin remove done": 20,
  "admin transfer done": 15,
  "admin updateAddresses done": 1,
  "applies in the overlay": 10_000,
  "applies in the writer thread": 10_000,
  "completed batch": 250,
  "completed compact": 150,
  "completed delete": 500,
  "completed deleteRange": 250,
  "completed put": 2_500,
  "completed read": 2_500,
  "completed read at a revision": 250,
  "completed scan": 500,
  "completed transaction": 150,
  "completed transaction rejected": 10,
  "committed verifyHash": 10,
  crashes: 100,
  "elections won": 100,
  "ends by a bad disk": 25,
  "fault clockJump": 10,
  "fault fullDisk": 10,
  "fault oneWay": 10,
  "fault pause": 10,
  "fault slowDisk": 10,
  "fault split": 10,
  "fault stall": 10,
  "log reads for followers": 50,
  "log trims": 500,
  "log truncations": 3,
  "messages doubled": 2_500,
  "messages lost": 2_500,
  "pre-votes rejected": 50,
  "rejections to start": 1,
  "snapshot streams broken": 10,
  "snapshots installed": 25,
  "states checked after a start": 100,
  "votes rejected": 10,
};
/** The kinds of disk damage to inject. They're rare, as a majority of disks must survive. */
const DAMAGES = ["flipBit", "misdirect", "loseVolume", "corruptState"] as const;
const DAMAGES_MIN = 6;
const YEARS_MIN = 0.5;

function traceOf({ steps, traceHash }: Outcome): string {
  return `${steps} steps, hash ${traceHash}`;
}

export class SeedRange {
  readonly #system: System;
  readonly #reached = new Coverage();
  readonly #traces = new Map<number, string>();
  #steps = 0;
  #playedUs = 0;
  #leaptUs = 0;

  private constructor(system: System) {
    this.#system = system;
  }

  static async load(): Promise<SeedRange> {
    return new SeedRange(await loadSystem(shippedSource));
  }

  get #count(): number {
    return this.#traces.size;
  }

  async play(seed: number): Promise<void> {
    const outcome = await this.playOne(seed);
    const responses = outcome.coverage.sum("completed ");
    assert.ok(responses >= RESPONSES_MIN, `seed ${seed} did too little: ${responses} responses`);
    this.#reached.add(outcome.coverage);
    this.#traces.set(seed, traceOf(outcome));
    this.#steps += outcome.steps;
    this.#playedUs += outcome.simulatedUs;
    this.#leaptUs += outcome.leaptUs;
  }

  async playOne(seed: number): Promise<Outcome> {
    const outcome = await new Simulation(this.#system, seed).run();
    assert.ok(outcome.violation === null, describeFailure(outcome));
    return outcome;
  }

  /** Runs a seed a second time, and asserts that it produces the same trace. */
  async assertRepeatable(seed: number): Promise<void> {
    assert.equal(traceOf(await this.playOne(seed)), this.#traces.get(seed), `seed ${seed}`);
  }

  /** Asserts that the runs together have reached the minimum coverage counts. */
  assertReached(): void {
    const reached = this.#reached;
    // For a run of under 30 seeds, require proportionally lower coverage counts.
    const part = this.#count < 30 ? this.#count / 120 : 1;
    const missed = Object.entries(REACHED_MIN)
      .map(([what, least]) => [what, Math.floor(least * part)] as const)
      .filter(([what, least]) => reached.get(what) < least)
      .map(([what, least]) => `${what}: ${reached.get(what)}, at least ${least}`);
    assert.deepEqual(missed, [], `the runs did too little:\n${reached.lines().join("\n")}`);
    const damages = DAMAGES.reduce((sum, name) => sum + reached.get(`fault ${name}`), 0);
    assert.ok(damages >= Math.floor(DAMAGES_MIN * part), `${damages} disks damaged for ever`);
    assert.ok(reached.get("runs that converged") >= 2 * this.#count);
    const years = inYears(this.#playedUs + this.#leaptUs);
    assert.ok(years >= YEARS_MIN * part, `${years} years of cluster time`);
  }

  describe(): string {
    const played = this.#playedUs / 1e6;
    return (
      `${this.#count} seeds: ${inYears(this.#playedUs + this.#leaptUs).toFixed(2)} years of ` +
      `cluster time, ${played.toFixed(0)} s of it event by event in ${this.#steps} steps, ` +
      `${this.#reached.sum("fault ")} faults`
    );
  }
}
