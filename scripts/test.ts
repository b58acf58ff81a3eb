/**
 * `make test`: runs the suites, prints totals per suite and overall, and exits non-zero on any
 * failure, on a file or suite without tests, and when a required suite has lost its files.
 *
 *   node scripts/test.ts                       every suite but those by request only
 *   node scripts/test.ts --all                 the same with the files that take long
 *   node scripts/test.ts --all console         the same, and a suite that runs by request only
 *   node scripts/test.ts --all --no-operator   the same without a suite
 *   node scripts/test.ts unit raft storage     suites by name, or files whose path contains a word
 */

import { execFileSync } from "node:child_process";
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { availableParallelism, tmpdir } from "node:os";
import { join } from "node:path";
import { run } from "node:test";
import { bundleAnew } from "./bundle.ts";
import {
  nextRun,
  processKeyOf,
  type Run,
  type Suite,
  suiteOf,
  suites,
  suitesByRequestOnly,
} from "./suites.ts";
import { addTotals, type Report, repeatFailures, report, totalsLine } from "./test-report.ts";

/** A file that takes longer than this hangs, unless its suite allows more. */
const FILE_MINUTES_MAX = 20;

const root = join(import.meta.dirname, "..");
const flags: ReadonlySet<string> = new Set(["--all", ...suites.map(({ name }) => `--no-${name}`)]);

interface Outcome extends Report {
  readonly suite: string;
  readonly files: number;
  readonly durationMs: number;
}

/** Test files, tracked or not yet, but never ignored ones (dist/). Sorted by path. */
function listTestFiles(): string[] {
  const git = ["ls-files", "--cached", "--others", "--exclude-standard", "--", "*.test.ts"];
  const listed = execFileSync("git", git, { cwd: root, encoding: "utf8" });
  const isPresent = (path: string): boolean => path !== "" && existsSync(join(root, path));
  return [...new Set(listed.split("\n"))].filter(isPresent).sort();
}

function choose(
  files: readonly string[],
  words: readonly string[],
  withLong: boolean,
): Map<string, string[]> {
  const names = new Set([...suites.map((suite) => suite.name), ...files.map(suiteOf)]);
  const isLong = (path: string): boolean =>
    suites.find(({ name }) => name === suiteOf(path))?.long?.test(path) === true;
  const isNamed = (path: string): boolean =>
    words.some((word) => (names.has(word) ? suiteOf(path) === word : path.includes(word)));
  const isUsual = (path: string): boolean =>
    !suitesByRequestOnly.has(suiteOf(path)) && (withLong || (words.length === 0 && !isLong(path)));
  const isChosen = (path: string): boolean => isNamed(path) || isUsual(path);
  const chosen = new Map<string, string[]>();
  for (const path of files.filter(isChosen)) {
    chosen.set(suiteOf(path), [...(chosen.get(suiteOf(path)) ?? []), path]);
  }
  return chosen;
}

/**
 * Runs files, as many at a time as there are cores, but only one of each lane. The longest lane
 * comes first in the list: its files wait a lot, and the others fill the time.
 */
async function runAll(runs: readonly Run[]): Promise<readonly Outcome[]> {
  const waiting = [...runs];
  const outcomes: Outcome[] = [];
  const running = new Map<Run, Promise<void>>();
  const finish = async (one: Run): Promise<void> => {
    outcomes.push(await runFiles(one));
    running.delete(one);
  };
  while (waiting.length + running.size > 0) {
    const next = nextRun(waiting, [...running.keys()]);
    if (next === undefined || running.size >= availableParallelism()) {
      await Promise.race(running.values());
      continue;
    }
    waiting.splice(waiting.indexOf(next), 1);
    running.set(next, finish(next));
  }
  return outcomes;
}

async function runFiles({ paths, suite }: Run): Promise<Outcome> {
  const startedMs = performance.now();
  const timeout = (suite.fileMinutesMax ?? FILE_MINUTES_MAX) * 60_000;
  const files = paths.map((path) => join(root, path));
  const isAlone = files.length === 1;
  const together = { files: [join(root, "scripts/test-together.ts")], argv: files };
  const stream = run({ cwd: root, ...(isAlone ? { files } : together), concurrency: 1, timeout });
  const imported = isAlone ? [] : files;
  const totals = await report(stream, { root, out: process.stdout, imported });
  const durationMs = performance.now() - startedMs;
  return { suite: suite.name, files: files.length, durationMs, ...totals };
}

/** What the files of each suite came to, in the order of `chosen`. */
function sumUp(chosen: readonly Suite[], outcomes: readonly Outcome[]): readonly Outcome[] {
  return chosen.map(({ name }) => {
    const ofSuite = outcomes.filter(({ suite }) => suite === name);
    const totals = { tests: 0, pass: 0, fail: 0, skipped: 0 };
    for (const outcome of ofSuite) addTotals(totals, outcome);
    return {
      ...totals,
      suite: name,
      files: ofSuite.reduce((sum, one) => sum + one.files, 0),
      durationMs: ofSuite.reduce((sum, one) => sum + one.durationMs, 0),
      failures: ofSuite.flatMap(({ failures }) => failures),
    };
  });
}

/** What tests start as processes of their own, they start hundreds of times. */
async function bundlePrograms(): Promise<void> {
  for (const workspace of ["node", "client", "local", "console", "operator"] as const) {
    await bundleAnew(workspace);
  }
  process.env["KVCLUSTER_TEST_BUNDLES"] = "1";
}

/** Keeps what Node compiles, so that the hundreds of processes of a run don't each do it again. */
function shareCompiledCode(): void {
  const folder = mkdtempSync(join(tmpdir(), "kvcluster-compiled-"));
  process.env["NODE_COMPILE_CACHE"] = folder;
  process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
}

function printTotals(outcomes: readonly Outcome[]): void {
  const row = (cells: readonly (string | number)[]): string =>
    cells.map((cell, i) => (i === 0 ? `${cell}`.padEnd(16) : `${cell}`.padStart(9))).join("");
  console.log(`\n${row(["suite", "files", "tests", "pass", "fail", "skipped", "seconds"])}`);
  for (const outcome of outcomes) {
    const { suite, files, tests, pass, fail, skipped, durationMs } = outcome;
    console.log(row([suite, files, tests, pass, fail, skipped, (durationMs / 1000).toFixed(1)]));
  }
}

/** Suites that this machine can't run, and why. */
function findObstacles(chosen: readonly Suite[]): ReadonlyMap<string, string> {
  const found = new Map<string, string>();
  for (const { name, findObstacle } of chosen) {
    const obstacle = findObstacle?.() ?? null;
    if (obstacle !== null) found.set(name, `suite ${name} CANNOT RUN HERE: ${obstacle}`);
  }
  return found;
}

/** What is wrong although no test failed: something that should have run did not. */
function findGaps(
  args: readonly string[],
  outcomes: readonly Outcome[],
  obstacles: ReadonlyMap<string, string>,
): string[] {
  const isUsual = args.every((one) => flags.has(one)) || args.includes("--all");
  const ran = new Set([...outcomes.map((outcome) => outcome.suite), ...obstacles.keys()]);
  const gaps = outcomes
    .filter((outcome) => outcome.tests === 0)
    .map((outcome) => `suite ${outcome.suite} ran no test`);
  const isMissing = (name: string): boolean => !ran.has(name) && !args.includes(`--no-${name}`);
  const required = suites.filter((suite) => suite.required && isMissing(suite.name));
  // Whoever asks for a suite by its name wants it to run.
  const blocked = [...obstacles].filter(([name]) => !isUsual || args.includes(name));
  gaps.push(...blocked.map(([, obstacle]) => obstacle));
  if (!isUsual) return gaps;
  return [...gaps, ...required.map((suite) => `suite ${suite.name} has no test file`)];
}

async function main(args: readonly string[]): Promise<number> {
  const words = args.filter((one) => !flags.has(one));
  const files = listTestFiles().filter((path) => !args.includes(`--no-${suiteOf(path)}`));
  const unmatched = words.filter((word) => choose(files, [word], false).size === 0);
  if (unmatched.length > 0) {
    console.log(`✖ no test file matches: ${unmatched.join(" ")}`);
    return 1;
  }
  const chosen = choose(files, words, args.includes("--all"));
  const known = suites.filter((suite) => chosen.has(suite.name));
  const isKnown = (name: string): boolean => suites.some((suite) => suite.name === name);
  const unknown = [...chosen.keys()].filter((name) => !isKnown(name));
  const others = unknown.map((name): Suite => ({ name, lane: "nodes", required: false }));
  const obstacles = findObstacles(known);
  const running = [...known, ...others].filter(({ name }) => !obstacles.has(name));
  const runs = running.flatMap((suite) => {
    const paths = Map.groupBy(chosen.get(suite.name) ?? [], processKeyOf);
    return [...paths.values()].map((together) => ({ paths: together, suite }));
  });
  shareCompiledCode();
  // Those only read the sources.
  if (running.some(({ name }) => name !== "tidy")) await bundlePrograms();
  const outcomes = sumUp(running, await runAll(runs));
  printTotals(outcomes);
  const overall = { tests: 0, pass: 0, fail: 0, skipped: 0 };
  for (const outcome of outcomes) addTotals(overall, outcome);
  const gaps = findGaps(args, outcomes, obstacles);
  for (const obstacle of obstacles.values()) console.log(`\n${obstacle}`);
  if (overall.fail > 0) console.log(`\n${repeatFailures(outcomes.flatMap((one) => one.failures))}`);
  console.log(`\n${[...gaps.map((gap) => `✖ ${gap}`), totalsLine(overall)].join("\n")}`);
  return overall.fail > 0 || gaps.length > 0 ? 1 : 0;
}

process.exitCode = await main(process.argv.slice(2));
