/** Writes the measurements of a run into its page in docs/reports/. */
import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { writesReports } from "../../budget.test-kit.ts";
import { type LineChart, lineChart } from "./line-chart.test-kit.ts";

const REPORTS = join(import.meta.dirname, "../../../docs/reports");
const [BEGIN, END] = ["<!-- begin measurements -->", "<!-- end measurements -->"];
const directory = writesReports ? REPORTS : mkdtempSync(join(tmpdir(), "kvcluster-report-"));

export interface Report {
  /** The name of the test suite, which is also the name of its report page. */
  readonly suite: string;
  /** The environment variables that change the run. The command shows those that are set. */
  readonly variables: readonly string[];
  readonly markdown: string;
  /** The report's charts, by file name without the extension. */
  readonly charts: Readonly<Record<string, LineChart>>;
}

/**
 * Replaces the part of the page between its two markers. Without `WRITE=1`, it writes a copy to a
 * temporary directory. Call it before the assertions, so that a failed run has a report, too.
 *
 * @returns the path of the page
 */
export function writeReport({ suite, variables, markdown, charts }: Report): string {
  const page = readFileSync(join(REPORTS, `${suite}.md`), "utf8");
  const [from, to] = [page.indexOf(BEGIN), page.indexOf(END)];
  assert.ok(from !== -1 && to > from, `${suite}.md needs ${BEGIN} and ${END}`);
  rmSync(join(directory, suite), { recursive: true, force: true });
  mkdirSync(join(directory, suite));
  const images = Object.entries(charts).map(([name, chart]) => {
    writeFileSync(join(directory, suite, `${name}.svg`), lineChart(chart));
    return `![${chart.title}](${suite}/${name}.svg)`;
  });
  const set = variables.flatMap((name) =>
    process.env[name] ? `${name}=${process.env[name]}` : [],
  );
  const command = ["make test-long", `SUITE=${suite}`, ...set, "WRITE=1"].join(" ");
  const day = new Date().toISOString().slice(0, 10);
  const source = `\`${command}\` on ${day}, on ${availableParallelism()} cores.`;
  const measured = [BEGIN, source, markdown.trim(), ...images, ""].join("\n\n");
  const path = join(directory, `${suite}.md`);
  writeFileSync(path, page.slice(0, from) + measured + page.slice(to));
  return path;
}
