import assert from "node:assert/strict";
import { test } from "node:test";
import { addStats, noStats, type RunStats, runRandomly } from "../../testing/raft/random-run.ts";

/** These seeds make about a million steps. `make test-long SUITE=consensus` runs more. */
const SEEDS = 350;

test("random runs keep every safety property, and every healthy majority makes progress", () => {
  let total = noStats;
  for (let seed = 1; seed <= SEEDS; seed += 1) total = addStats(total, run(seed));
  // Check that the runs did enough work to be meaningful.
  assert.ok(total.steps > 2_000 * SEEDS, `${total.steps} steps`);
  assert.ok(total.commands > 5 * SEEDS, `${total.commands} commands`);
  assert.ok(total.leaders > SEEDS, `${total.leaders} leaders`);
  assert.ok(total.snapshots > SEEDS / 4, `${total.snapshots} snapshots`);
  assert.ok(total.reads > SEEDS, `${total.reads} reads`);
  assert.ok(total.changes > SEEDS / 4, `${total.changes} changes of the members`);
  assert.ok(total.majorities > 10 * SEEDS, `${total.majorities} majorities`);
  assert.ok(total.majoritiesInChange > SEEDS, `${total.majoritiesInChange} during a change`);
});

test("the same seed gives the same run", () => {
  const trace = (seed: number): string[] => {
    const lines: string[] = [];
    runRandomly(seed, (line) => lines.push(line));
    return lines;
  };
  assert.deepEqual(trace(3), trace(3));
  assert.notDeepEqual(trace(3), trace(4));
});

function run(seed: number): RunStats {
  try {
    return runRandomly(seed);
  } catch (cause) {
    throw new Error(`to replay: node tests/simulation/consensus/main.ts --seed ${seed}`, { cause });
  }
}
