/** Simulates clients of the real service with `SEEDS` seeds, from `SEED` on. */
import { test } from "node:test";
import { seed } from "../../budget.test-kit.ts";
import { runScript } from "../../program.test-kit.ts";

const range = [`--from=${seed}`, `--count=${process.env["SEEDS"] || 1000}`, "--seconds=Infinity"];

test("the service keeps every guarantee on one cluster", () =>
  runScript("tests/simulation/main.ts", "--service", ...range));

test("the service keeps every guarantee on three shards", () =>
  runScript("tests/simulation/main.ts", "--service", "--sharded", ...range));
