/** Prints the totals of many runs, and describes a failed seed. */
import { Coverage } from "./checks/coverage.test-kit.ts";
import type { Scenario } from "./simulator/scenario.test-kit.ts";
import type { Outcome } from "./simulator/simulation.test-kit.ts";

/** How many of the trace's last events the report of a failed seed shows. */
const EVENTS_SHOWN = 120;

export function replayCommand(
  seed: number,
  {
    isSharded,
    isArchived,
    isBranching,
    isRollback,
    isService,
  }: Partial<Scenario> & { readonly isSharded: boolean },
): string {
  const flags =
    isBranching || isRollback
      ? ` --${isRollback ? "rollback" : "branching"}`
      : `${isSharded ? " --sharded" : ""}${isArchived ? " --archived" : ""}`;
  return `node tests/simulation/main.ts --seed ${seed}${isService ? " --service" : ""}${flags}`;
}

/** Describes a failed seed: the violation, the last `events` events, and how to replay it. */
export function describeFailure(outcome: Outcome, events: number = EVENTS_SHOWN): string {
  const { seed, violation, trace, steps, simulatedUs, scenario } = outcome;
  if (violation === null) return `seed ${seed} passed`;
  const lines = trace.last(events).map((line) => clip(line, 400));
  return [
    `seed ${seed} violated a property after ${steps} steps, ` +
      `${(simulatedUs / 1e6).toFixed(3)} s simulated`,
    violation.message,
    `scenario ${JSON.stringify(scenario)}`,
    `the last ${lines.length} of ${trace.count} events:`,
    ...lines,
    `${violation.message.split("\n")[0]}`,
    `replay with: ${replayCommand(seed, { ...scenario, isSharded: outcome.isSharded })}`,
  ].join("\n");
}

function clip(line: string, length: number): string {
  return line.length > length ? `${line.slice(0, length)}…` : line;
}

const YEAR_US = 365 * 86_400 * 1e6;

export function inYears(us: number): number {
  return us / YEAR_US;
}

export interface Stats {
  readonly seeds: number;
  readonly steps: number;
  readonly faults: number;
  /** The simulated seconds that were run in full, excluding idle time that was skipped. */
  readonly playedS: number;
  /** The simulated days that were skipped while the cluster was idle. */
  readonly leaptDays: number;
  readonly years: number;
  readonly realS: number;
  readonly processorS: number;
}

export class Tally {
  readonly coverage: Coverage = new Coverage();
  readonly failed: number[] = [];
  #seeds = 0;
  #steps = 0;
  #playedUs = 0;
  #leaptUs = 0;
  readonly #startedMs = performance.now();
  readonly #processor = process.cpuUsage();

  add(outcome: Outcome): void {
    this.#seeds += 1;
    this.#steps += outcome.steps;
    this.#playedUs += outcome.simulatedUs;
    this.#leaptUs += outcome.leaptUs;
    this.coverage.add(outcome.coverage);
    if (outcome.violation !== null) this.failed.push(outcome.seed);
  }

  get elapsedS(): number {
    return (performance.now() - this.#startedMs) / 1000;
  }

  stats(): Stats {
    const { user, system } = process.cpuUsage(this.#processor);
    return {
      seeds: this.#seeds,
      steps: this.#steps,
      faults: this.coverage.sum("fault "),
      playedS: this.#playedUs / 1e6,
      leaptDays: this.#leaptUs / 1e6 / 86_400,
      years: inYears(this.#playedUs + this.#leaptUs),
      realS: this.elapsedS,
      processorS: (user + system) / 1e6,
    };
  }

  report(): string {
    const all = this.stats();
    const { seeds, steps, faults, playedS, leaptDays, years, realS, processorS } = all;
    const simulatedS = playedS + leaptDays * 86_400;
    const busy = ((playedS / simulatedS) * 100).toFixed(4);
    return [
      ...this.coverage.lines(),
      `${seeds} seeds in ${realS.toFixed(1)} s, ${processorS.toFixed(1)} s of processor time`,
      `event by event: ${playedS.toFixed(0)} s simulated, ${(playedS / realS).toFixed(1)} times ` +
        `real time, ${(playedS / processorS).toFixed(1)} times processor time; ` +
        `${steps} steps (${(steps / realS).toFixed(0)} a second), ` +
        `${faults} faults (${(faults / realS).toFixed(1)} a second)`,
      `with quiet time: ${years.toFixed(2)} years (${leaptDays.toFixed(0)} days of clusters at ` +
        `rest were leapt over; ${busy} % was played), ` +
        `${(simulatedS / realS).toFixed(0)} times real time`,
    ].join("\n");
  }
}
