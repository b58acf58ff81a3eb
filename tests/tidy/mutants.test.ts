/** Mutants edit the source by text search, so this checks that each one still matches. */
import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { mutants } from "../simulation/mutants/mutants.test-kit.ts";
import { shippedSource } from "../simulation/system.test-kit.ts";
import { listFiles, readText } from "./source-files.test-kit.ts";

test("the search text of every mutant occurs exactly once in its source file", async () => {
  const misfits: string[] = [];
  for (const { bug, edits } of mutants) {
    for (const { file, find } of edits) {
      const fits = (await readFile(join(shippedSource, file), "utf8")).split(find).length - 1;
      if (fits !== 1) misfits.push(`${bug}: ${file} holds ${JSON.stringify(find)} ${fits} times`);
    }
  }
  assert.deepEqual(misfits, []);
});

test("every mutant names a test, or properties of the simulation, that exist", () => {
  const simulator = listFiles(
    "tests/simulation/archiver/*.ts",
    "tests/simulation/branching/*.ts",
    "tests/simulation/checks/*.ts",
    "tests/simulation/service/*.ts",
    "tests/simulation/simulator/*.ts",
    "tests/simulation/sharding/*.ts",
  )
    .map(readText)
    .join("");
  const scripts = listFiles("tests/simulation/golden/raft/*.txt").join(" ").replaceAll("-", " ");
  const missing = mutants.flatMap(({ caughtBy }) => {
    if (caughtBy.suite === "simulation") {
      return caughtBy.properties.filter((property) => !simulator.includes(`"${property}"`));
    }
    const text = caughtBy.suite === "golden" ? scripts : caughtBy.files.map(readText).join("");
    return text.includes(caughtBy.test) ? [] : [caughtBy.test];
  });
  assert.deepEqual(missing, []);
});
