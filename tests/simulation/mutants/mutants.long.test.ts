/** Tests that every mutant is detected, and that an unchanged copy of the source passes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { assertCaught, readResults, titleOf } from "./hunt.test-kit.ts";
import { mutants } from "./mutants.test-kit.ts";
import { withMutatedCopy } from "./mutated-copy.test-kit.ts";

for (const mutant of mutants) {
  test(titleOf(mutant), (t) => assertCaught(t, mutant));
}

test("the tests that detect mutants pass on an unchanged copy of the source", async () => {
  const byTests = mutants.flatMap(({ caughtBy }) =>
    caughtBy.suite === "simulation" ? [] : [caughtBy],
  );
  const files = [...new Set(byTests.flatMap((one) => one.files))];
  const results = await withMutatedCopy([], "tested", (root) => readResults(root, files));
  const passed = new Set(results.filter(({ isOk }) => isOk).map(({ name }) => name));
  const missing = byTests.map((one) => one.test).filter((name) => !passed.has(name));
  assert.deepEqual(missing, []);
});
