/**
 * Runs one tier of tests, and prints totals per suite and the ten slowest files. It fails if a test
 * fails, if a file has no test, or if a suite has lost its files.
 *
 *   node scripts/test.ts                              the tier of `make test`
 *   node scripts/test.ts --tier test-integration      another tier (suites.ts lists them)
 *   node scripts/test.ts paper storage/log            suites by name, or files by part of a path
 *   node scripts/test.ts --watch raft                 reruns the files that a change affects
 *
 * In a subdirectory, such as a workspace, it only runs the files below that directory.
 */

import { spawnSync } from "node:child_process";
import { randomInt } from "node:crypto";
import { globSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join, relative } from "node:path";
import { run } from "node:test";
import { parseArgs } from "node:util";
import { bundlePrograms, shareCompiledCode } from "./fast-start.ts";
import {
  isInTier,
  isNamedBy,
  nextRun,
  planRuns,
  type Run,
  type Suite,
  suiteOf,
  suites,
  TIERS,
  type Tier,
  tierOf,
} from "./suites.ts";
import {
  type Report,
  repeatFailures,
  report,
  slowestFiles,
  sumTotals,
  totalsLine,
} from "./test-report.ts";

const FILE_MINUTES_MAX = 20;
const SEED_MAX = 1_000_000_000;

const root = join(import.meta.dirname, "..");

/** An error that the caller can fix. It's printed without a stack trace. */
class UsageError extends Error {}

interface Request {
  readonly tier: Tier;
  readonly words: readonly string[];
  /** Prefix of the paths to consider: empty, or a directory with a trailing slash. */
  readonly scope: string;
  readonly isWatching: boolean;
}

interface Outcome extends Report {
  readonly suite: Suite;
  readonly durationMs: number;
}

function parseRequest(): Request {
  const { values, positionals: words } = parseArgs({
    options: { tier: { type: "string", default: "test" }, watch: { type: "boolean" } },
    allowPositionals: true,
  });
  const tier = TIERS.find((name) => name === values.tier);
  if (tier === undefined) throw new UsageError(`--tier must be one of ${TIERS.join(", ")}`);
  const directory = relative(root, process.cwd());
  const scope = directory === "" || directory.startsWith("..") ? "" : `${directory}/`;
  return { tier, words, scope, isWatching: values.watch === true };
}

function listTestFiles(): string[] {
  const exclude = ["**/node_modules", "**/dist"];
  return globSync("**/*.test.ts", { cwd: root, exclude }).sort();
}

/**
 * Selects test files.
 * @throws UsageError if a word matches nothing, or a suite has no files
 */
function chooseFiles({ tier, words, scope }: Request): string[] {
  const all = listTestFiles().filter((path) => path.startsWith(scope));
  const inTier = all.filter((path) => isInTier(path, tier));
  for (const word of words) {
    if (inTier.some((path) => isNamedBy(path, word))) continue;
    const elsewhere = all.find((path) => isNamedBy(path, word));
    if (elsewhere !== undefined) {
      throw new UsageError(`${word} is in another tier: make ${tierOf(elsewhere)} SUITE=${word}`);
    }
    const names = new Set(inTier.map((path) => suiteOf(path).name));
    throw new UsageError(`no test file matches ${word}. The suites are: ${[...names].join(" ")}`);
  }
  if (words.length > 0) return inTier.filter((path) => words.some((one) => isNamedBy(path, one)));
  if (inTier.length === 0) throw new UsageError(`make ${tier} has no test file in ${scope}`);
  const isLost = (suite: Suite): boolean =>
    suite.tier === tier && !inTier.some((path) => suiteOf(path) === suite);
  const lost = scope === "" ? suites.find(isLost) : undefined;
  if (lost !== undefined) throw new UsageError(`suite ${lost.name} has no test file`);
  return inTier;
}

/**
 * One process per core. The first tier gets two per core, because many of its tests wait for timers
 * and none of them depends on the machine's speed.
 */
function concurrencyOf(tier: Tier): number {
  return availableParallelism() * (tier === "test" ? 2 : 1);
}

async function runAll(runs: readonly Run[], concurrency: number): Promise<readonly Outcome[]> {
  const waiting = [...runs];
  const outcomes: Outcome[] = [];
  const running = new Map<Run, Promise<void>>();
  const finish = async (one: Run): Promise<void> => {
    outcomes.push(await runFiles(one));
    running.delete(one);
  };
  while (waiting.length + running.size > 0) {
    const next = nextRun(waiting, [...running.keys()]);
    if (next === undefined || running.size >= concurrency) {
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
  const extraMinutes = Number(process.env["MINUTES"] || 0);
  const timeout = ((suite.fileMinutesMax ?? FILE_MINUTES_MAX) + extraMinutes) * 60_000;
  const files = paths.map((path) => join(root, path));
  const isAlone = files.length === 1;
  const together = { files: [join(root, "scripts/test-together.ts")], argv: files };
  const execArgv =
    suite.name === "simulation" ? ["--import", join(root, "scripts/simulation-preload.ts")] : [];
  const stream = run({
    cwd: root,
    ...(isAlone ? { files } : together),
    execArgv,
    concurrency: 1,
    timeout,
  });
  const owners = isAlone ? { only: files[0] } : { imported: files };
  const results = await report(stream, { root, out: process.stdout, ...owners });
  return { suite, durationMs: performance.now() - startedMs, ...results };
}

/** Starts a Kubernetes if there is none, and gives it the images of this checkout. */
function prepareKubernetes(): void {
  const script = join(root, "tests/kubernetes/harness/prepare.ts");
  const { status } = spawnSync(process.execPath, [script], { cwd: root, stdio: "inherit" });
  if (status !== 0)
    throw new UsageError("no Kubernetes for the tests: see tests/kubernetes/e2e/README.md");
}

/** Sets the variables that tests/budget.test-kit.ts reads. Returns a line that names the seed. */
function chooseBudget({ tier, words }: Request): string | null {
  if (tier === "test-long") {
    process.env["TEST_BUDGET"] = "long";
    process.env["SEED"] ||= `${randomInt(1, SEED_MAX)}`;
  }
  const seed = process.env["SEED"];
  if (!seed) return null;
  const suite = words.length === 0 ? "" : ` SUITE="${words.join(" ")}"`;
  return `Seed ${seed}. To repeat this run: make ${tier}${suite} SEED=${seed}`;
}

function printSuites(outcomes: readonly Outcome[]): void {
  const row = (...cells: readonly (string | number)[]): string =>
    cells.map((cell, i) => (i === 0 ? `${cell}`.padEnd(24) : `${cell}`.padStart(9))).join("");
  console.log(`\n${row("suite", "files", "tests", "pass", "fail", "skipped", "seconds")}`);
  for (const suite of suites) {
    const own = outcomes.filter((outcome) => outcome.suite === suite);
    if (own.length === 0) continue;
    const { tests, pass, fail, skipped } = sumTotals(own);
    const files = own.flatMap((outcome) => outcome.files).length;
    const seconds = own.reduce((sum, { durationMs }) => sum + durationMs, 0) / 1000;
    console.log(row(suite.name, files, tests, pass, fail, skipped, seconds.toFixed(1)));
  }
}

/**
 * Returns the suites that this machine can't run, each with a message.
 *
 * @throws UsageError in CI, or if the caller named what to run: nothing may be left out then.
 */
function findObstacles(files: readonly string[], { words }: Request): Map<Suite, string> {
  const obstacles = new Map<Suite, string>();
  for (const suite of new Set(files.map(suiteOf))) {
    const obstacle = suite.findObstacle?.() ?? null;
    if (obstacle !== null) obstacles.set(suite, `suite ${suite.name} CANNOT RUN HERE: ${obstacle}`);
  }
  if (obstacles.size > 0 && (words.length > 0 || process.env["CI"])) {
    throw new UsageError([...obstacles.values()].join("\n"));
  }
  return obstacles;
}

/** Runs tests in Node's watch mode. They use the sources, because bundles would be outdated. */
function watch(files: readonly string[]): number {
  const args = ["--test", "--watch", ...files];
  return spawnSync(process.execPath, args, { cwd: root, stdio: "inherit" }).status ?? 1;
}

async function main(request: Request): Promise<number> {
  const startedMs = performance.now();
  const chosen = chooseFiles(request);
  const obstacles = findObstacles(chosen, request);
  const files = chosen.filter((path) => !obstacles.has(suiteOf(path)));
  const seedLine = chooseBudget(request);
  if (seedLine !== null) console.log(seedLine);
  if (request.isWatching) return watch(files);
  shareCompiledCode();
  if (request.tier !== "check")
    await bundlePrograms(["node", "cli", "local", "console", "operator"]);
  if (files.some((path) => suiteOf(path).lane === "kubernetes")) prepareKubernetes();
  const outcomes = await runAll(planRuns(files), concurrencyOf(request.tier));
  const totals = sumTotals(outcomes);
  printSuites(outcomes);
  console.log(`\n${slowestFiles(outcomes.flatMap((outcome) => outcome.files))}`);
  for (const obstacle of obstacles.values()) console.log(`\n${obstacle}`);
  if (totals.fail > 0) console.log(`\n${repeatFailures(outcomes.flatMap((one) => one.failures))}`);
  if (seedLine !== null) console.log(`\n${seedLine}`);
  console.log(`\nFinished in ${Math.round((performance.now() - startedMs) / 1000)} s`);
  console.log(totalsLine(totals));
  return totals.fail > 0 ? 1 : 0;
}

try {
  process.exitCode = await main(parseRequest());
} catch (error) {
  if (!(error instanceof UsageError)) throw error;
  console.error(`✖ ${error.message}`);
  process.exitCode = 1;
}
