/**
 * Injects faults into real nodes, each kind once, and checks that the history of concurrent clients
 * is linearizable. `make test-integration` injects every fourth kind, and `make test-long` all.
 * Disk faults are in tests/integration/power-cuts.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { draw, seed } from "../../budget.test-kit.ts";
import { plainFaults } from "./faults.test-kit.ts";
import { runRobustness } from "./robustness-run.test-kit.ts";

const LIMIT = { timeout: 600_000 } as const;
const faults = Object.fromEntries(draw(Object.entries(plainFaults), 4));

test(
  "after process and network faults, the history is linearizable and the cluster is healthy",
  LIMIT,
  async (t) => {
    const stats = await runRobustness({
      seed,
      faults,
      site: { hasPowerLoss: false },
      faultsOfRound: Object.keys(faults).length,
      pauseMs: 20,
      goesOn: () => false,
      log: (line) => t.diagnostic(line),
    });
    for (const line of stats.lines()) t.diagnostic(line);
    assert.deepEqual(stats.shortcomings(), []);
  },
);
