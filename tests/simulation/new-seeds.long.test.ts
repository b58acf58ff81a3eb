/** Simulates whole clusters from seeds that no earlier run has tried. */
import { test } from "node:test";
import { minutes, seed } from "../budget.test-kit.ts";
import { runScript } from "../program.test-kit.ts";

test("clusters keep every guarantee with new seeds", () =>
  runScript("tests/simulation/main.ts", `--from=${seed}`, `--seconds=${60 * minutes}`));

test("sharded stores keep every guarantee with new seeds", () =>
  runScript(
    "tests/simulation/main.ts",
    "--sharded",
    `--from=${seed}`,
    `--seconds=${60 * minutes}`,
  ));

for (const flags of [["--archived"], ["--archived", "--sharded"], ["--branching"]]) {
  test(`archives keep every guarantee with new seeds: ${flags.join(" ")}`, () =>
    runScript("tests/simulation/main.ts", ...flags, `--from=${seed}`, `--seconds=${30 * minutes}`));
}
