/** Simulates sharded stores with fixed seeds. See also ../new-seeds.long.test.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isLong } from "../../budget.test-kit.ts";
import { Coverage } from "../checks/coverage.test-kit.ts";
import { describeFailure } from "../report.test-kit.ts";
import { loadSystem, shippedSource } from "../system.test-kit.ts";
import { ShardedSimulation } from "./simulation.test-kit.ts";

const SEEDS = isLong ? 30 : 6;
/** How often the simulations must reach each kind of event, so that they test enough. */
const REACHED_MIN = {
  "step adopt done": 10,
  "step discard done": 1,
  "step endGuest done": 10,
  "step commit done": 30,
  "step commit rejected": 1,
  "step abort done": 3,
  "step expire done": 1,
  "fault crash after": 3,
  "fault mishap": 3,
  "completed transact": 30,
  "completed span": 30,
  "completed put": 100,
  "completed retry": 30,
  "completed listPast": 30,
  "events watched": 300,
};

const system = await loadSystem(shippedSource);
const reached = new Coverage();
const traceHashes = new Map<number, number>();

for (let seed = 1; seed <= SEEDS; seed += 1) {
  test(`three shards keep every guarantee while ranges move, with seed ${seed}`, async () => {
    const outcome = await new ShardedSimulation(system, seed).run();
    assert.ok(outcome.violation === null, describeFailure(outcome));
    reached.add(outcome.coverage);
    traceHashes.set(seed, outcome.traceHash);
  });
}

test("the sharded simulations covered enough moves, crashes and responses", () => {
  const missed = Object.entries(REACHED_MIN).filter(([what, least]) => reached.sum(what) < least);
  assert.deepEqual(missed, [], reached.lines().join("\n"));
});

test("the sharded simulation is deterministic: the same seed gives the same trace", async () => {
  const { traceHash } = await new ShardedSimulation(system, 1).run();
  assert.equal(traceHash, traceHashes.get(1));
});

test("a node that restarts with an old shard map doesn't reject an existing revision as being in the future", async () => {
  const outcome = await new ShardedSimulation(system, 1002).run();
  assert.ok(outcome.violation === null, describeFailure(outcome));
});

test("a node that lags behind a shard's removal doesn't skip that shard's events", async () => {
  const outcome = await new ShardedSimulation(system, 727887069).run();
  assert.ok(outcome.violation === null, describeFailure(outcome));
});

test("a get of a key that was just deleted reports a revision at which it's missing", async () => {
  const outcome = await new ShardedSimulation(system, 88).run();
  assert.ok(outcome.violation === null, describeFailure(outcome));
});
