/**
 * Cuts the disk power of real nodes while clients write: one node, the leader, or all at once. No
 * acknowledged write may be missing, and the state hashes must agree. A node whose state has a gap
 * refuses to start, which fails the run.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isLong, seed } from "../../budget.test-kit.ts";
import { diskFaults } from "../linearizability/faults.test-kit.ts";
import { runRobustness } from "../linearizability/robustness-run.test-kit.ts";

const LIMIT = { timeout: 600_000 } as const;
/** Stalled and slow disks are tested only in `make test-long`. */
const faults = Object.fromEntries(
  Object.entries(diskFaults).filter(([name]) => isLong || name.startsWith("power loss")),
);

test("no acknowledged write is lost when disks fail", LIMIT, async (t) => {
  const stats = await runRobustness({
    seed,
    faults,
    site: { hasPowerLoss: true },
    faultsOfRound: Object.keys(faults).length,
    pauseMs: 20,
    goesOn: () => false,
    log: (line) => t.diagnostic(line),
  });
  for (const line of stats.lines()) t.diagnostic(line);
  assert.deepEqual(stats.shortcomings(), []);
});
