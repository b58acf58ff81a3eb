/** Runs the suite that must detect a mutant, and reports what detected it and when. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { RollbackSimulation } from "../branching/rollback.test-kit.ts";
import { BranchingSimulation } from "../branching/simulation.test-kit.ts";
import { simulateService } from "../service/simulation.test-kit.ts";
import { ShardedSimulation } from "../sharding/simulation.test-kit.ts";
import { type Outcome, Simulation } from "../simulator/simulation.test-kit.ts";
import { loadSystem, type System } from "../system.test-kit.ts";
import type { BySimulation, ByTests, Caught, Mutant } from "./mutant.test-kit.ts";
import { withMutatedCopy } from "./mutated-copy.test-kit.ts";

/** Time limit for a mutant's tests. A hang doesn't count as detecting the mutant. */
const TESTS_MS_MAX = 120_000;

/**
 * Runs a mutant's suite.
 * @throws AssertionError unless the expected check detects the mutant
 */
export function hunt({ edits, caughtBy }: Mutant): Promise<Caught> {
  return caughtBy.suite === "simulation"
    ? withMutatedCopy(edits, caughtBy.scenario.isService ? "tested" : "simulated", (root) =>
        simulate(root, caughtBy),
      )
    : withMutatedCopy(edits, "tested", (root) => runTests(root, caughtBy));
}

export function titleOf({ bug, seenIn }: Mutant): string {
  return `${bug} (${seenIn})`;
}

/** Fails when the mutant survives, and says what caught it. */
export async function assertCaught(t: TestContext, mutant: Mutant): Promise<void> {
  const { by, after } = await hunt(mutant);
  t.diagnostic(`${mutant.caughtBy.suite}: ${by}, ${after}`);
}

function play(
  system: System,
  seed: number,
  { isSharded = false, scenario }: BySimulation,
): Promise<Outcome> {
  if (scenario.isService) return simulateService(system, seed, { ...scenario, isSharded });
  if (scenario.incident !== undefined) return new RollbackSimulation(system, seed, scenario).run();
  if (scenario.isBranching) return new BranchingSimulation(system, seed, scenario).run();
  return new (isSharded ? ShardedSimulation : Simulation)(system, seed, scenario).run();
}

async function simulate(root: string, expected: BySimulation): Promise<Caught> {
  const system = await loadSystem(join(root, "node/src"));
  let steps = 0;
  for (let seed = 1; seed <= expected.seedsMax; seed += 1) {
    const { violation, ...run } = await play(system, seed, expected);
    steps += run.steps;
    if (violation === null) continue;
    const isExpected = expected.properties.includes(violation.property);
    assert.ok(isExpected, `caught, but as ${violation.message.slice(0, 600)}`);
    return { by: violation.property, after: `seed ${seed}, ${steps} steps` };
  }
  assert.fail(`not caught in ${expected.seedsMax} seeds, ${steps} steps`);
}

async function runTests(root: string, { files, test: wanted }: ByTests): Promise<Caught> {
  const results = await readResults(root, files);
  const at = results.findIndex(({ name, isOk }) => !isOk && name === wanted);
  const failed = results.filter(({ isOk }) => !isOk).map(({ name }) => name);
  // Require the expected test to fail. A mutant that merely fails to load isn't detected.
  assert.ok(at >= 0, `not noticed by "${wanted}"; of ${results.length}, failed: ${failed}`);
  return { by: wanted, after: `test ${at + 1} of ${results.length}` };
}

export interface TestResult {
  readonly name: string;
  readonly isOk: boolean;
}

/** Runs test files in a mutated copy of the source, and returns their results. */
export function readResults(
  root: string,
  files: readonly string[],
): Promise<readonly TestResult[]> {
  const paths = files.map((file) => join(root, file));
  // A mutant must be caught by the tests as `make test` runs them, whatever this run's seed is.
  const { NODE_TEST_CONTEXT: _, TEST_BUDGET: _budget, SEED: _seed, ...env } = process.env;
  return new Promise((resolve, reject) => {
    const options = { cwd: root, env, timeout: TESTS_MS_MAX, maxBuffer: 2 ** 28 };
    const parameters = ["--test", "--test-reporter=tap", ...paths];
    execFile(process.execPath, parameters, options, (error, output) => {
      if (error?.killed === true) reject(new Error(`the tests hang: ${output.slice(-2000)}`));
      else resolve(parseResults(output));
    });
  });
}

function parseResults(output: string): readonly TestResult[] {
  return [...output.matchAll(/^ *(not )?ok \d+ - (.*?)(?: # .*)?$/gm)].map(
    ([, not, name = ""]) => ({
      name,
      isOk: not === undefined,
    }),
  );
}
