/** The nightly workflow lists the suites by name, so a new suite could be forgotten there. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parse } from "yaml";
import { suites } from "../../scripts/suites.ts";
import { readText } from "./source-files.test-kit.ts";

/** The suites that the nightly run skips, because they need the lab or more disk space. */
const LEFT_OUT = ["e2e-full", "large-store"];

test("the nightly workflow runs every suite", () => {
  const { jobs } = parse(readText(".github/workflows/nightly.yml"));
  const matrix: readonly string[] = jobs["test-long"].strategy.matrix.suite;
  const listed = matrix.flatMap((words) => words.split(" ")).map((word) => word.split("/")[0]);
  const expected = suites.filter(({ name, tier }) => tier !== "check" && !LEFT_OUT.includes(name));
  assert.deepEqual(listed.sort(), expected.map(({ name }) => name).sort());
});
