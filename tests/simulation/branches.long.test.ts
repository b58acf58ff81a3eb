/** The tests of the consensus core take nearly all of its branches, as Node counts them. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

const root = join(import.meta.dirname, "../..");
/** The others exist for the compiler, or are messages of invariants that always hold. */
const PERCENT_MIN = 96;

test(`tests take ${PERCENT_MIN} % of the branches of the core`, () => {
  const { NODE_TEST_CONTEXT: _, ...env } = process.env;
  const options = [
    ...["--test", "--test-isolation=none", "--experimental-test-coverage"],
    ...["--test-coverage-include=node/src/raft/**/*.ts", "--test-coverage-exclude=**/*.test*.ts"],
    `--test-coverage-branches=${PERCENT_MIN}`,
  ];
  const files = [
    ...globSync("node/src/raft/**/*.test.ts", { cwd: root }),
    "tests/simulation/golden/golden.test.ts",
  ];
  // Cached code has no counters for its blocks.
  const run = spawnSync(process.execPath, [...options, ...files], {
    cwd: root,
    env: { ...env, NODE_DISABLE_COMPILE_CACHE: "1" },
    encoding: "utf8",
  });
  assert.equal(run.status, 0, run.stdout.slice(-5_000));
});
