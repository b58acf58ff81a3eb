/** Compares the state storage with its reference model. `COMMANDS=n` sets the length. */
import { test } from "node:test";
import { seed } from "../budget.test-kit.ts";
import { runScript } from "../program.test-kit.ts";

const commands = process.env["COMMANDS"] || "1000000";

test("the state storage matches its model over random commands", () =>
  runScript("tests/simulation/state-model.ts", `--seed=${seed}`, `--commands=${commands}`));
