/** Simulates whole clusters from seeds that no earlier run has tried. */
import { test } from "node:test";
import { minutes, seed } from "../budget.test-kit.ts";
import { runScript } from "../program.test-kit.ts";

test("the cluster simulation finds no violated guarantee with previously untried random seeds", () =>
  runScript("tests/simulation/main.ts", `--from=${seed}`, `--seconds=${60 * minutes}`));

test("sharded stores keep every guarantee with new seeds", () =>
  runScript(
    "tests/simulation/main.ts",
    "--sharded",
    `--from=${seed}`,
    `--seconds=${60 * minutes}`,
  ));

for (const flags of [["--archived"], ["--archived", "--sharded"], ["--branching"]]) {
  test(`backup archive simulations find no violation with new random seeds and the flags ${flags.join(" ")}`, () =>
    runScript("tests/simulation/main.ts", ...flags, `--from=${seed}`, `--seconds=${30 * minutes}`));
}
