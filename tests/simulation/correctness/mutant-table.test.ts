/** Tests that the table in docs/correctness.md lists exactly the mutants that exist. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { mutants } from "../mutants/mutants.test-kit.ts";
import { knownColumns, readKnownColumns } from "./mutant-table.test-kit.ts";
import { readSection } from "./report-section.test-kit.ts";

test("the table lists every mutant, where its bug was seen, and which suite catches it", () => {
  const rows = readKnownColumns(readSection("mutants"));
  assert.deepEqual(rows, mutants.map(knownColumns), "run tests/simulation/correctness/main.ts");
});
