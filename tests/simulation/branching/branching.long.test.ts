/** The same seeds each time. `SEEDS=n` sets how many. */
import { test } from "node:test";
import { runScript } from "../../program.test-kit.ts";

const count = process.env["SEEDS"] || "1000";

test("branching histories keep every guarantee", () =>
  runScript(
    "tests/simulation/main.ts",
    ...["--branching", "--from=1", `--count=${count}`, "--seconds=Infinity"],
  ));
