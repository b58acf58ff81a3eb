/** Simulates continuous backups with fixed seeds. See also ../new-seeds.long.test.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isLong } from "../../budget.test-kit.ts";
import { Coverage } from "../checks/coverage.test-kit.ts";
import { describeFailure } from "../report.test-kit.ts";
import { ShardedSimulation } from "../sharding/simulation.test-kit.ts";
import { Simulation } from "../simulator/simulation.test-kit.ts";
import { loadSystem, shippedSource } from "../system.test-kit.ts";

/** Seeds whose runs are short. The long tests use random seeds. */
const RUNS = [
  {
    name: "a cluster",
    Simulator: Simulation,
    seeds: isLong ? [7, 8, 11, 12, 14] : [7, 11, 12, 14],
  },
  { name: "three shards", Simulator: ShardedSimulation, seeds: isLong ? [11, 16, 19] : [19] },
];
const REACHED = [
  "bucket delete",
  "bucket put after its failure",
  "demotions archived",
  "fault bucket outage",
  "fault clockJump",
  "layouts from samples",
  "reported points checked",
  "committed reencrypt",
  "restores inside a move, by revision",
  "restores inside a move, by time",
  // Only the long tests must cover these situations, which are too rare for a few seeds.
  ...(isLong ? ["gaps in the archive", "snapshots installed"] : []),
];

const system = await loadSystem(shippedSource);
const reached = new Coverage();

for (const { name, Simulator, seeds } of RUNS) {
  const light =
    Simulator === Simulation ? { thinkUs: 60_000, rounds: 1 } : { votersWanted: 1, machines: 1 };
  for (const seed of seeds) {
    test(`the backup archive violates no invariant in a simulation of ${name} with seed ${seed}`, async () => {
      const outcome = await new Simulator(system, seed, { ...light, isArchived: true }).run();
      assert.ok(outcome.violation === null, describeFailure(outcome));
      reached.add(outcome.coverage);
    });
  }
}

test("the archive simulations covered all the situations that they are meant to test", () => {
  const missed = REACHED.filter((what) => reached.get(what) === 0);
  assert.deepEqual(missed, []);
});

test("the archive simulation is deterministic: the same seed gives the same trace", async () => {
  const play = () => new Simulation(system, 12, { isArchived: true, safetyUs: 2_000_000 }).run();
  assert.equal((await play()).traceHash, (await play()).traceHash);
});
