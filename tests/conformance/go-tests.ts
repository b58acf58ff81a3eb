/** Builds Go test binaries once, runs them, and parses their results. */
import { execFileSync, spawn } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";

/** The cache directory for downloaded Go modules and built test binaries. */
export const cache: string = join(import.meta.dirname, "../../node_modules/.cache/conformance");

export interface Result {
  readonly name: string;
  readonly outcome: string;
}

export function go(args: readonly string[], cwd: string): string {
  return execFileSync("go", args, { cwd, encoding: "utf8", stdio: ["ignore", "pipe", "inherit"] });
}

/** Downloads a version of a Go module, and returns its directory. */
export function fetchModule(module: string, version: string): string {
  return JSON.parse(go(["mod", "download", "-json", `${module}@${version}`], cache)).Dir;
}

/**
 * Builds a program unless it's cached.
 * @param sources its inputs, which are part of the cache key
 * @param make builds it at the given path
 */
export function buildOnce(name: string, sources: string, make: (path: string) => void): string {
  const program = join(cache, `${name}-${hash("sha256", sources).slice(0, 12)}.test`);
  if (existsSync(program)) return program;
  console.log(`Building ${name}: minutes, the first time`);
  mkdirSync(cache, { recursive: true });
  make(program);
  return program;
}

function readResults(output: string): readonly Result[] {
  return [...output.matchAll(/^ *--- (PASS|FAIL|SKIP): (\S+) \(.+s\)$/gm)].map(
    ([, outcome = "", name = ""]) => ({ name, outcome }),
  );
}

export interface Run {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string>>;
  /** A regular expression that selects tests by name. If it's empty, all tests run. */
  readonly only: string;
}

/**
 * Runs a Go test binary.
 * @returns the results of its tests and subtests
 */
export async function runTests(program: string, run: Run): Promise<readonly Result[]> {
  const args = ["-test.v", "-test.timeout=60m", `-test.run=${run.only}`];
  const child = spawn(program, args, { env: { ...process.env, ...run.env }, cwd: run.cwd });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream.setEncoding("utf8").on("data", (text: string) => {
      output += text;
      for (const line of text.match(/^ *--- .*$/gm) ?? []) console.log(line);
    });
  }
  await new Promise((resolve) => child.once("close", resolve));
  writeFileSync(`${program}.txt`, output);
  const results = readResults(output);
  if (results.length === 0) throw new Error(`no test ran:\n${output.slice(-2_000)}`);
  if (!/^(PASS|FAIL)$/m.test(output)) {
    throw new Error(`the tests ended early:\n${output.slice(-2_000)}`);
  }
  return results;
}
