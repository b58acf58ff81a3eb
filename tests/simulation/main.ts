/**
 * Simulates clusters from a range of seeds, or replays one seed.
 *
 *   node tests/simulation/main.ts --seconds 60       new seeds for a minute
 *   node tests/simulation/main.ts --seed 7           one seed, with its trace when it fails
 *   node tests/simulation/main.ts --from 1 --count 50
 *   node tests/simulation/main.ts --sharded          any of these, with three shards
 *   node tests/simulation/main.ts --archived         any of these, with continuous backups
 *   node tests/simulation/main.ts --branching        any of these, with histories that branch
 *   node tests/simulation/main.ts --rollback         any of these, with reverted volumes
 *   node tests/simulation/main.ts --service          clients call the service; also with --sharded
 */

import { parseArgs } from "node:util";
import { RollbackSimulation } from "./branching/rollback.test-kit.ts";
import { BranchingSimulation } from "./branching/simulation.test-kit.ts";
import { describeFailure, replayCommand, Tally } from "./report.test-kit.ts";
import { simulateService } from "./service/simulation.test-kit.ts";
import { ShardedSimulation } from "./sharding/simulation.test-kit.ts";
import { type Outcome, Simulation } from "./simulator/simulation.test-kit.ts";
import { loadSystem, type System, shippedSource } from "./system.test-kit.ts";

interface Arguments {
  readonly seconds: number;
  readonly seed: number | null;
  readonly from: number;
  readonly count: number;
  readonly events: number;
  readonly isSharded: boolean;
  readonly isArchived: boolean;
  readonly isBranching: boolean;
  readonly isRollback: boolean;
  readonly isService: boolean;
  readonly keepGoing: boolean;
  /** Whether to print one line for each seed. */
  readonly verbose: boolean;
}

function readArguments(): Arguments {
  const { values } = parseArgs({
    options: {
      seconds: { type: "string", default: "60" },
      seed: { type: "string" },
      from: { type: "string" },
      count: { type: "string" },
      events: { type: "string", default: "120" },
      "keep-going": { type: "boolean", default: false },
      sharded: { type: "boolean", default: false },
      archived: { type: "boolean", default: false },
      branching: { type: "boolean", default: false },
      rollback: { type: "boolean", default: false },
      service: { type: "boolean", default: false },
      verbose: { type: "boolean", default: false },
    },
  });
  const fresh = Math.floor(Date.now() / 10) % 1_000_000_000;
  return {
    seconds: Number(values.seconds),
    seed: values.seed === undefined ? null : Number(values.seed),
    from: values.from === undefined ? fresh : Number(values.from),
    count: values.count === undefined ? Number.POSITIVE_INFINITY : Number(values.count),
    events: Number(values.events),
    isSharded: values.sharded,
    isArchived: values.archived,
    isBranching: values.branching,
    isRollback: values.rollback,
    isService: values.service,
    keepGoing: values["keep-going"],
    verbose: values.verbose,
  };
}

function describeRun({ seed, steps, simulatedUs, traceHash }: Outcome): string {
  return (
    `seed ${seed}: ${steps} steps, ${(simulatedUs / 1e6).toFixed(1)} s, ` +
    `trace ${traceHash.toString(16)}`
  );
}

function play(
  system: System,
  seed: number,
  { isSharded, isArchived, isBranching, isRollback, isService }: Arguments,
): Promise<Outcome> {
  if (isService) return simulateService(system, seed, { isSharded });
  if (isRollback) return new RollbackSimulation(system, seed).run();
  if (isBranching) return new BranchingSimulation(system, seed).run();
  return new (isSharded ? ShardedSimulation : Simulation)(system, seed, { isArchived }).run();
}

async function playOne(system: System, seed: number, wanted: Arguments): Promise<number> {
  const tally = new Tally();
  const outcome = await play(system, seed, wanted);
  tally.add(outcome);
  console.log(tally.report());
  console.log(`trace hash ${outcome.traceHash.toString(16)}`);
  console.log(describeFailure(outcome, wanted.events));
  return outcome.violation === null ? 0 : 1;
}

async function playMany(system: System, wanted: Arguments): Promise<number> {
  const tally = new Tally();
  for (let seed = wanted.from; seed < wanted.from + wanted.count; seed += 1) {
    if (tally.elapsedS >= wanted.seconds) break;
    const outcome = await play(system, seed, wanted);
    tally.add(outcome);
    if (wanted.verbose) console.log(describeRun(outcome));
    if (outcome.violation === null) continue;
    if (!wanted.keepGoing) console.log(describeFailure(outcome, wanted.events));
    else console.log(`seed ${seed}: ${outcome.violation.message.slice(0, 300)}`);
    if (!wanted.keepGoing) break;
  }
  console.log(tally.report());
  for (const seed of tally.failed) console.log(`failed: ${replayCommand(seed, wanted)}`);
  return tally.failed.length === 0 ? 0 : 1;
}

const wanted = readArguments();
const system = await loadSystem(shippedSource);
process.exitCode =
  wanted.seed === null
    ? await playMany(system, wanted)
    : await playOne(system, wanted.seed, wanted);
