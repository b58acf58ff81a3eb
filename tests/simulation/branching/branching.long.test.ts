/** Simulates branching histories with fixed seeds. `SEEDS=n` sets how many. */
import { test } from "node:test";
import { runScript } from "../../program.test-kit.ts";

const count = process.env["SEEDS"] || "1000";

test("the archive keeps every guarantee when restores and clones branch a store's history", () =>
  runScript(
    "tests/simulation/main.ts",
    ...["--branching", "--from=1", `--count=${count}`, "--seconds=Infinity"],
  ));
