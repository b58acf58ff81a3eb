/** Simulates volumes that go back in time, and links that fail. `SEEDS` sets how many runs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isLong, seed } from "../../budget.test-kit.ts";
import { Coverage } from "../checks/coverage.test-kit.ts";
import { describeFailure } from "../report.test-kit.ts";
import { loadSystem, shippedSource } from "../system.test-kit.ts";
import { RollbackSimulation } from "./rollback.test-kit.ts";
import { INCIDENTS } from "./world.test-kit.ts";

const SEEDS = Number(process.env["SEEDS"] ?? (isLong ? 2000 : 24));

test("whichever volumes go back in time, a store serves one history or stops", async (t) => {
  const system = await loadSystem(shippedSource);
  const reached = new Coverage();
  for (let run = 0; run < SEEDS; run += 1) {
    const outcome = await new RollbackSimulation(system, seed + run).run();
    assert.ok(outcome.violation === null, describeFailure(outcome));
    reached.add(outcome.coverage);
  }
  const incidents = INCIDENTS.map((name) => `incident ${name}`);
  for (const what of [...incidents, "stores that stopped", "stores that went on"]) {
    assert.ok(reached.get(what) > 0, what);
    t.diagnostic(`${what}: ${reached.get(what)}`);
  }
});
