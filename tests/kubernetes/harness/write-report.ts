/**
 * Writes the measurements of earlier runs to docs/reports/e2e.md. If a scenario ran more than once,
 * its last run counts.
 */
import { readFileSync, writeFileSync } from "node:fs";
import { availableParallelism, totalmem } from "node:os";
import { join } from "node:path";
import { type Measure, measuresFile } from "./report.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
const GIB = 1_073_741_824;

function readMeasures(): readonly Measure[] {
  const lines = readFileSync(measuresFile, "utf8").trimEnd().split("\n");
  const byScenario = new Map<string, Measure>();
  for (const line of lines) {
    const measure: Measure = JSON.parse(line);
    byScenario.set(`${measure.area}/${measure.scenario}`, measure);
  }
  return [...byScenario.values()];
}

/** Renders the table for one area, with a row for each scenario. */
function section(area: string, measures: readonly Measure[]): string {
  const rows = measures.map(({ scenario, stats }) => {
    const reported = Object.entries(stats).map(([what, value]) => `${what}: ${value}`);
    return `| ${scenario} | ${reported.join("<br>")} |`;
  });
  return [`## ${area}`, "", "| Scenario | Measured |", "|---|---|", ...rows, ""].join("\n");
}

const measures = readMeasures();
const areas = [...new Set(measures.map(({ area }) => area))];
const day = new Date().toISOString().slice(0, 10);
const machine = `${availableParallelism()} cores, ${Math.round(totalmem() / GIB)} GiB`;
const report = [
  "# End-to-end report",
  "",
  "Written by `node tests/kubernetes/harness/write-report.ts` after " +
    "`make test-long SUITE=e2e-full`.",
  "",
  `Measured on ${day}. Kubernetes, the stores and their clients share ${machine}.`,
  "",
  "- *Write unavailability* is the sum of all pauses of more than 250 ms between acknowledged " +
    "writes.",
  "- *Elections* is how much the Raft term grew.",
  "- An *unknown outcome* is a write that got no response, and may or may not have taken effect.",
  "",
  ...areas.map((area) =>
    section(
      area,
      measures.filter((measure) => measure.area === area),
    ),
  ),
];
writeFileSync(join(root, "docs/reports/e2e.md"), report.join("\n"));
console.log(`docs/reports/e2e.md: ${measures.length} scenarios`);
