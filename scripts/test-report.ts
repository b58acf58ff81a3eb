/**
 * Turns the events of node:test into a report: one line per file, every failure in full, the tests'
 * own output, and totals. A file that runs no test, or exits before its last one has ended, counts
 * as a failure. Failures are also returned, so that they can be repeated at the end of a long
 * output.
 */

import { dirname, relative } from "node:path";
import type { EventData, TestsStream } from "node:test";
import { inspect } from "node:util";

export interface Totals {
  tests: number;
  pass: number;
  fail: number;
  skipped: number;
}

export interface FileTime {
  readonly path: string;
  /** The duration of the file's process, or the sum of its tests if files share a process. */
  durationMs: number;
}

/** The totals of one run, each failure as it was printed, and how long each file took. */
export interface Report extends Totals {
  readonly failures: readonly string[];
  readonly files: readonly FileTime[];
}

const SLOWEST_FILES = 10;

/** Maximum number of lines of a failure that are repeated after the totals. */
const REPEATED_LINES_MAX = 16;

interface FileResult extends Totals, FileTime {}

interface Sink {
  write(text: string): unknown;
}

function emptyTotals(): Totals {
  return { tests: 0, pass: 0, fail: 0, skipped: 0 };
}

export function sumTotals(parts: Iterable<Totals>): Totals {
  const sum = emptyTotals();
  for (const { tests, pass, fail, skipped } of parts) {
    sum.tests += tests;
    sum.pass += pass;
    sum.fail += fail;
    sum.skipped += skipped;
  }
  return sum;
}

/** Returns a table of the ten slowest files. */
export function slowestFiles(files: readonly FileTime[]): string {
  const rows = files
    .toSorted((a, b) => b.durationMs - a.durationMs)
    .slice(0, SLOWEST_FILES)
    .map(({ path, durationMs }) => `${(durationMs / 1000).toFixed(1).padStart(8)} s  ${path}`);
  return ["Slowest files:", ...rows].join("\n");
}

/** Formats the totals for machines to read, as `tests 12 pass 12 fail 0 skipped 0`. */
export function totalsLine(totals: Totals): string {
  const { tests, pass, fail, skipped } = totals;
  return `tests ${tests} pass ${pass} fail ${fail} skipped ${skipped}`;
}

/** Shortens each failure to its first lines, for the end of the output. */
export function repeatFailures(failures: readonly string[]): string {
  const shorten = (failure: string): string => {
    const lines = failure.trim().split("\n");
    const rest = lines.length - REPEATED_LINES_MAX;
    const more = rest > 0 ? `\n  (${rest} more lines above)` : "";
    return `${lines.slice(0, REPEATED_LINES_MAX).join("\n")}${more}\n`;
  };
  return failures.map(shorten).join("\n");
}

export interface ReportOptions {
  readonly root: string;
  readonly out: Sink;
  /** The test files that run together in one process, imported by a single wrapper file. */
  readonly imported?: readonly string[];
  /** The run's only test file. Tests that other modules declare count as its own. */
  readonly only?: string | undefined;
}

/** Consumes the events of one test run, and returns its totals. */
export async function report(
  run: TestsStream,
  { root, out, imported = [], only }: ReportOptions,
): Promise<Report> {
  const failures: string[] = [];
  const reporter: Reporter = { root, out, failures };
  const files = new Map<string, FileResult>();
  const resultOf = (file: string | undefined): FileResult => {
    const path = relative(root, only ?? file ?? "unknown file");
    const known = files.get(path) ?? { path, durationMs: 0, ...emptyTotals() };
    files.set(path, known);
    return known;
  };
  // Track which files sent a summary. One that didn't has exited before its last test ended.
  const summarized = new Set<string | undefined>();
  const passed: EventData.TestComplete[] = [];
  const resultsOf = ({ file }: EventData.TestComplete): readonly FileResult[] =>
    (imported.length > 0 ? imported : [file]).map(resultOf);
  run.on("test:summary", (data) => summarized.add(data.file));
  run.on("test:stdout", (data) => out.write(data.message));
  run.on("test:stderr", (data) => out.write(data.message));
  // Unlike test:pass and test:fail, this event comes as tests end, not in the order of the files.
  run.on("test:complete", (data) => {
    if (isWholeFile(data)) {
      settleFiles(data, resultsOf(data), reporter);
      if (sumTotals(resultsOf(data)).fail === 0) passed.push(data);
      return;
    }
    const result = resultOf(data.file);
    if (data.nesting === 0) result.durationMs += data.details.duration_ms;
    if (data.details.type !== "suite" || !hasFailedInside(data)) tally(data, result, reporter);
  });
  // Catch failures of top-level `after` hooks, which node:test reports only as "test:fail".
  run.on("test:fail", (data) => {
    const { error } = data.details;
    if (!isWholeFile(data) || failureTypeOf(error) !== "hookFailed") return;
    const what = indent(inspect(error.cause, { depth: 6 }));
    failFile(resultOf(data.file), `failed in a top-level hook\n${what}`, reporter);
  });
  await new Promise<void>((resolve, reject) => {
    run.on("end", resolve);
    run.on("error", reject);
    run.resume();
  });
  for (const data of passed.filter(({ file }) => !summarized.has(file))) {
    const last = resultsOf(data).at(-1) ?? resultOf(data.file);
    failFile(last, "exited before its tests had ended", reporter);
  }
  if (files.size === 0) failFile(resultOf(imported[0]), "wasn't started by node:test", reporter);
  return { ...sumTotals(files.values()), failures, files: [...files.values()] };
}

/** Receives test results. It prints them at once, and keeps failures to repeat at the end. */
interface Reporter {
  readonly root: string;
  readonly out: Sink;
  readonly failures: string[];
}

/** node:test reports each file as a test of its own, named by its absolute path. */
function isWholeFile(data: { name: string; file?: string | undefined }): boolean {
  return data.name === data.file;
}

/** Finalizes the results of the test files that ran in one process, usually a single file. */
function settleFiles(
  data: EventData.TestComplete,
  results: readonly FileResult[],
  reporter: Reporter,
): void {
  const [first, ...others] = results;
  if (first === undefined) throw new Error("a process without a test file");
  if (!data.details.passed && !hasFailedInside(data)) tally(data, first, reporter);
  if (others.length === 0) first.durationMs = data.details.duration_ms;
  for (const result of results) {
    if (result.tests === 0) failFile(result, "contains no test", reporter);
  }
  const totals = sumTotals(results);
  const mark = totals.fail > 0 ? "✖" : "✔";
  const what = others.length === 0 ? first.path : `${commonDirectory(results)}/*`;
  const tests = `${totals.tests} ${totals.tests === 1 ? "test" : "tests"}`;
  reporter.out.write(`${mark} ${what} (${tests}, ${Math.round(data.details.duration_ms)} ms)\n`);
}

function commonDirectory(files: readonly FileTime[]): string {
  let directory = dirname(files[0]?.path ?? ".");
  for (const { path } of files) {
    while (directory !== "." && !path.startsWith(`${directory}/`)) directory = dirname(directory);
  }
  return directory;
}

function failFile(result: FileResult, reason: string, reporter: Reporter): void {
  result.tests += 1;
  result.fail += 1;
  reportFailure(`✖ ${result.path} ${reason}\n`, reporter);
}

function tally(data: EventData.TestComplete, result: FileResult, reporter: Reporter): void {
  const reason = data.skip ?? data.todo;
  if (data.details.passed && data.details.type === "suite") return;
  result.tests += 1;
  if (!data.details.passed) {
    result.fail += 1;
    reportFailure(describeFailure(data, reporter.root), reporter);
  } else if (reason === undefined) {
    result.pass += 1;
  } else {
    result.skipped += 1;
    reporter.out.write(`﹣ ${result.path}: ${data.name} (skipped: ${reason})\n`);
  }
}

/** Reports whether a suite or file failed because of a test in it, which was already counted. */
function hasFailedInside(data: EventData.TestComplete): boolean {
  return failureTypeOf(data.details.error) === "subtestsFailed";
}

function failureTypeOf(error: Error | undefined): unknown {
  return error !== undefined && "failureType" in error ? error.failureType : undefined;
}

function reportFailure(failure: string, { out, failures }: Reporter): void {
  failures.push(failure);
  out.write(failure);
}

function describeFailure(data: EventData.TestComplete, root: string): string {
  const cause = data.details.error?.cause;
  const path = relative(root, data.file ?? "unknown file");
  const location = data.line === undefined ? path : `${path}:${data.line}`;
  const what = typeof cause === "string" ? cause : inspect(cause, { depth: 6 });
  return `\n✖ ${data.name}\n  at ${location}\n${indent(what)}\n\n`;
}

function indent(text: string): string {
  return text.replaceAll(/^/gm, "  ");
}
