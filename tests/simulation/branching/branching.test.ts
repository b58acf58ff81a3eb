/** A few seeds for each kind of disaster. See also branching.long.test.ts, and the mutants. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Coverage } from "../checks/coverage.test-kit.ts";
import { describeFailure } from "../report.test-kit.ts";
import { loadSystem, shippedSource } from "../system.test-kit.ts";
import { BranchingSimulation } from "./simulation.test-kit.ts";
import { type BranchingScenario, ORDINARY_EVENTS } from "./world.test-kit.ts";

const SMALL = { shards: 1, votersWanted: 1, eventCount: 3, thinkUs: 200_000 } as const;
/** The most seeds to try per scenario. Most produce all required situations in one or two. */
const SEEDS_MAX = 20;

/** The simulated disaster scenarios, each with the events that it must produce at least once. */
const RUNS: readonly (readonly [Partial<BranchingScenario>, ...string[]])[] = [
  [
    { events: ["rollback", "clone", "rival clone"] },
    "branches",
    "stops",
    "reported points restored",
  ],
  [{ events: ["rollback", "rival clone"], shards: 2 }, "branches", "restores to time"],
  [
    { events: ["shard outage"], shards: 2 },
    "restores that name a loss",
    "restores beyond an idle shard",
  ],
  [{ events: ["lost quorum"], eventCount: 5 }, "recoveries from the archive"],
  [
    { events: ["lost site", "restore"], eventCount: 5, clockErrorMs: 3_600_000 },
    "an implicit restore succeeded",
    "restores of restores",
  ],
  [{ events: ["switch"], shards: 2, eventCount: 1 }, "claims that nothing was lost"],
  [{ events: ["canceled switch", "lost object"] }, "fault canceled switch", "fault lost object"],
  [{ events: ["forced promotion"] }, "a forced promotion ended by TIMELINE_REPLACED"],
  [{ events: ORDINARY_EVENTS, votersWanted: 3, eventCount: 6 }, "fault leader crash"],
];

const system = await loadSystem(shippedSource);

for (const [run, ...wanted] of RUNS) {
  const scenario = { ...SMALL, ...run };
  const store = scenario.shards === 1 ? "a cluster" : "a sharded store";
  test(`${store} and its archive violate no guarantee in a simulation of these events: ${run.events?.join(", ")}`, async () => {
    const reached = new Coverage();
    const missed = (): readonly string[] => wanted.filter((what) => reached.get(what) === 0);
    for (let seed = 1; seed <= SEEDS_MAX && missed().length > 0; seed += 1) {
      const outcome = await new BranchingSimulation(system, seed, scenario).run();
      assert.ok(outcome.violation === null, describeFailure(outcome));
      reached.add(outcome.coverage);
    }
    assert.deepEqual(missed(), [], reached.lines().join("\n"));
  });
}

test("the branching simulation is deterministic: the same seed gives the same trace", async () => {
  const events = ["rival clone", "switch", "restore"] as const;
  const play = () => new BranchingSimulation(system, 1, { ...SMALL, events }).run();
  assert.equal((await play()).traceHash, (await play()).traceHash);
});
