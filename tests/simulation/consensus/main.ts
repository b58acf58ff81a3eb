/**
 * Runs the Raft core under random faults for a number of steps, or replays one seed with the end
 * of its trace.
 *
 *   node tests/simulation/consensus/main.ts --steps 100000000 --from 1
 *   node tests/simulation/consensus/main.ts --seed 7 --lines 200
 */
import { parseArgs } from "node:util";
import {
  addStats,
  noStats,
  type RunStats,
  runRandomly,
} from "../../../node/testing/raft/random-run.ts";

const REPORT_EVERY_S = 60;

const { values } = parseArgs({
  options: {
    steps: { type: "string", default: "10000000" },
    from: { type: "string", default: `${Math.floor(Date.now() / 1000)}` },
    seed: { type: "string" },
    lines: { type: "string", default: "200" },
  },
});

function describe(runs: number, stats: RunStats): string {
  const processorS = process.cpuUsage().user / 1e6;
  const speed = Math.round(stats.steps / processorS);
  return `${runs} runs, ${speed} steps a second of processor: ${JSON.stringify(stats)}`;
}

function replay(seed: number): void {
  const lines: string[] = [];
  try {
    const stats = runRandomly(seed, (line) => lines.push(line));
    console.log(`seed ${seed} passes: ${JSON.stringify(stats)}`);
  } catch (error) {
    console.log(lines.slice(-Number(values.lines)).join("\n"));
    throw error;
  }
}

function runMany(first: number, steps: number): void {
  let total = noStats;
  let reportAtMs = performance.now() + REPORT_EVERY_S * 1000;
  let seed = first;
  for (; total.steps < steps; seed += 1) {
    try {
      total = addStats(total, runRandomly(seed));
    } catch (cause) {
      console.log(describe(seed - first, total));
      throw new Error(`to replay: node tests/simulation/consensus/main.ts --seed ${seed}`, {
        cause,
      });
    }
    if (performance.now() < reportAtMs) continue;
    reportAtMs += REPORT_EVERY_S * 1000;
    console.log(describe(seed + 1 - first, total));
  }
  console.log(`seeds ${first} to ${seed - 1}, no fault: ${describe(seed - first, total)}`);
}

if (values.seed === undefined) runMany(Number(values.from), Number(values.steps));
else replay(Number(values.seed));
