/** Runs the Raft core alone under random faults. `STEPS=n` sets the length. */
import { test } from "node:test";
import { seed } from "../../budget.test-kit.ts";
import { runScript } from "../../program.test-kit.ts";

const steps = process.env["STEPS"] || "10000000";

test("every healthy majority elects a leader and commits", () =>
  runScript("tests/simulation/consensus/main.ts", `--from=${seed}`, `--steps=${steps}`));
