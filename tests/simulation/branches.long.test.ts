/** Checks that the tests cover nearly all branches of the Raft core, as Node measures it. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { globSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

const root = join(import.meta.dirname, "../..");
/** The minimum branch coverage. The rest only satisfies the compiler or formats failed asserts. */
const PERCENT_MIN = 96;

test(`tests cover ${PERCENT_MIN} % of the branches of the Raft core`, () => {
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
  // Disables the compile cache, because cached code has no block coverage counters.
  const run = spawnSync(process.execPath, [...options, ...files], {
    cwd: root,
    env: { ...env, NODE_DISABLE_COMPILE_CACHE: "1" },
    encoding: "utf8",
  });
  assert.equal(run.status, 0, run.stdout.slice(-5_000));
});
