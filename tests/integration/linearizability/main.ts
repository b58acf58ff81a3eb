/**
 * Injects every kind of fault into real nodes, in rounds, and checks each round's history.
 *
 *   node tests/integration/linearizability/main.ts --minutes 30 [--seed 7] [--report
 *   docs/reports/robustness.md]
 *
 * `--only "power loss" --cuts 100` injects only the faults whose names begin with "power loss",
 * until 100 file systems have lost their power.
 */
import { writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { whyNoPowerLoss } from "../../../scripts/power-loss.ts";
import { diskFaults, plainFaults } from "./faults.test-kit.ts";
import { writeReport } from "./robustness-report.test-kit.ts";
import { runRobustness } from "./robustness-run.test-kit.ts";

const { values } = parseArgs({
  options: {
    minutes: { type: "string", default: "30" },
    seed: { type: "string" },
    /** Injects only the faults whose names begin with this text. */
    only: { type: "string", default: "" },
    /** Ends the run after this many power cuts. The run fails if its time is up first. */
    cuts: { type: "string" },
    /** The path of the report. Without it, no report is written. */
    report: { type: "string" },
  },
});

/** Minimum number of faults to inject before the recorded operations are checked and freed. */
const FAULTS_OF_ROUND_MIN = 12;

const minutes = Number(values.minutes);
const seed = Number(values.seed ?? Date.now() % 1_000_000_000);
const cuts = Number(values.cuts ?? Number.POSITIVE_INFINITY);
if (!(minutes > 0) || !(cuts > 0) || !Number.isSafeInteger(seed)) {
  const given = `--minutes ${values.minutes} --seed ${values.seed} --cuts ${values.cuts}`;
  throw new RangeError(`${given}: want numbers`);
}

const noPowerLoss = whyNoPowerLoss();
if (noPowerLoss !== null) console.log(`POWER LOSS IS NOT PLAYED HERE: ${noPowerLoss}`);
const possible = noPowerLoss === null ? { ...plainFaults, ...diskFaults } : plainFaults;
const chosen = Object.entries(possible).filter(([name]) => name.startsWith(values.only));
const faults = Object.fromEntries(chosen);
const startedMs = performance.now();
const stats = await runRobustness({
  seed,
  faults,
  site: { hasPowerLoss: noPowerLoss === null },
  // A round injects each kind of fault at least once, and takes about 90 seconds.
  faultsOfRound: Math.max(chosen.length, FAULTS_OF_ROUND_MIN),
  goesOn: ({ rounds, faultsPlayed, powerCuts }) => {
    const goesOn = performance.now() - startedMs < minutes * 60_000 && powerCuts < cuts;
    const soFar = `${faultsPlayed} faults and ${powerCuts} power cuts so far`;
    if (goesOn) console.log(`round ${rounds + 1}, ${soFar}`);
    return goesOn;
  },
  log: console.log,
});
for (const line of stats.lines()) console.log(line);
const tooFew = values.cuts !== undefined && stats.powerCuts < cuts;
const shortcomings = [
  ...stats.shortcomings(),
  ...(tooFew ? [`${stats.powerCuts} power cuts, wanted ${cuts}`] : []),
];
for (const line of shortcomings) console.log(`✖ ${line}`);
if (shortcomings.length === 0 && values.report !== undefined) {
  const command =
    values.cuts === undefined
      ? `make test-long SUITE=robustness WRITE=1 MINUTES=${minutes}`
      : `make test-long SUITE=power-cuts WRITE=1 CUTS=${cuts}`;
  writeFileSync(values.report, writeReport({ stats, seed, command, noPowerLoss }));
  console.log(`${values.report} is written`);
}
if (noPowerLoss !== null) console.log(`POWER LOSS WAS NOT PLAYED HERE: ${noPowerLoss}`);
process.exitCode = shortcomings.length === 0 ? 0 : 1;
