/**
 * Real nodes under every kind of fault that needs no disk of its own (those are in
 * tests/integration/power-cuts), each once, and the history of concurrent clients checked for
 * linearizability. The short form of `make test-long SUITE=robustness`.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seed } from "../../budget.test-kit.ts";
import { plainFaults } from "./faults.test-kit.ts";
import { runRobustness } from "./robustness-run.test-kit.ts";

const LIMIT = { timeout: 600_000 } as const;

test(
  "after every kind of fault, the history is linearizable and the cluster is healthy",
  LIMIT,
  async (t) => {
    const stats = await runRobustness({
      seed,
      faults: plainFaults,
      site: { hasPowerLoss: false },
      faultsOfRound: Object.keys(plainFaults).length,
      pauseMs: 20,
      goesOn: () => false,
      log: (line) => t.diagnostic(line),
    });
    for (const line of stats.lines()) t.diagnostic(line);
    assert.deepEqual(stats.shortcomings(), []);
  },
);
