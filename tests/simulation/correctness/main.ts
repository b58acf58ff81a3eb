/**
 * Runs every mutant and some seeds, and writes the results to docs/correctness.md. Takes minutes.
 *
 *   node tests/simulation/correctness/main.ts [mutants] [simulation]
 */
import { availableParallelism } from "node:os";
import { hunt } from "../mutants/hunt.test-kit.ts";
import type { Caught, Mutant } from "../mutants/mutant.test-kit.ts";
import { mutants } from "../mutants/mutants.test-kit.ts";
import { Tally } from "../report.test-kit.ts";
import { Simulation } from "../simulator/simulation.test-kit.ts";
import { loadSystem, shippedSource } from "../system.test-kit.ts";
import { printMutants } from "./mutant-table.test-kit.ts";
import { printTable, type SectionName, writeSection } from "./report-section.test-kit.ts";

/** The number of seeds, which is twice as many as `make test` runs. */
const SEEDS = 60;

async function huntAll(): Promise<string> {
  const caught = new Map<Mutant, Caught>();
  const huntLane = async (lane: readonly Mutant[]): Promise<void> => {
    for (const mutant of lane) {
      caught.set(mutant, await hunt(mutant));
      console.log(`${caught.size} of ${mutants.length}: ${mutant.bug}`);
    }
  };
  const isSimulated = ({ caughtBy }: Mutant): boolean => caughtBy.suite === "simulation";
  const byTests = mutants.filter((mutant) => !isSimulated(mutant));
  await Promise.all([huntLane(mutants.filter(isSimulated)), huntLane(byTests)]);
  return printMutants(caught);
}

async function simulate(): Promise<string> {
  const system = await loadSystem(shippedSource);
  const tally = new Tally();
  for (let seed = 1; seed <= SEEDS; seed += 1) tally.add(await new Simulation(system, seed).run());
  if (tally.failed.length > 0) throw new Error(`seeds ${tally.failed.join(", ")} failed`);
  const all = tally.stats();
  const count = (what: string): string => `${tally.coverage.get(what)}`;
  const admitted = count("admin addLearner done");
  const rows: readonly (readonly [string, string])[] = [
    ["seeds, none failed", `${all.seeds}`],
    ["cluster time, quiet stretches included", `${all.years.toFixed(2)} years`],
    ["of it played event by event", `${all.playedS.toFixed(0)} s`],
    ["of it leapt over, the cluster being at rest", `${all.leaptDays.toFixed(0)} days`],
    ["processor time", `${all.processorS.toFixed(0)} s of one core`],
    ["played time to processor time", `${(all.playedS / all.processorS).toFixed(1)} to 1`],
    ["steps", `${all.steps} (${(all.steps / all.processorS).toFixed(0)} a second of processor)`],
    ["faults", `${all.faults}, one in ${(all.playedS / all.faults).toFixed(1)} s of played time`],
    ["starts after which the state was checked", count("states checked after a start")],
    ["elections won", count("elections won")],
    ["members admitted and removed", `${admitted} and ${count("admin remove done")}`],
    ["snapshots installed", count("snapshots installed")],
    ["responses to clients that were checked", `${tally.coverage.sum("completed ")}`],
  ];
  return printTable([[`Seeds 1 to ${SEEDS}, ${availableParallelism()} cores`, "Metric"], ...rows]);
}

const sections: Readonly<Record<SectionName, () => Promise<string>>> = {
  mutants: huntAll,
  simulation: simulate,
};

function isSection(name: string): name is SectionName {
  return name in sections;
}

const wanted = process.argv.slice(2).filter(isSection);
for (const name of wanted.length > 0 ? wanted : (Object.keys(sections) as SectionName[])) {
  writeSection(name, await sections[name]());
  console.log(`docs/correctness.md: ${name}`);
}
