/** Simulates a rolling upgrade to a new release under faults and load. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { isLong } from "../../budget.test-kit.ts";
import type { Edit } from "../mutants/mutant.test-kit.ts";
import { withMutatedCopy } from "../mutants/mutated-copy.test-kit.ts";
import { describeFailure } from "../report.test-kit.ts";
import type { Scenario } from "../simulator/scenario.test-kit.ts";
import { Simulation } from "../simulator/simulation.test-kit.ts";
import { loadSystem, type System, shippedSource } from "../system.test-kit.ts";
import {
  hastyCommands,
  hastyRecords,
  NEXT_VERSION,
  nextRelease,
} from "./next-releases.test-kit.ts";

const SEEDS = isLong ? 3 : 1;
const PEACE = { votersWanted: 3, machines: 3, faults: [], churnEveryUs: 0 } as const;
/** The faults during an upgrade. None adds a node, as one on the old release couldn't join. */
const FAULTS: Partial<Scenario> = {
  ...PEACE,
  faults: ["crash", "pause", "isolate", "split", "oneWay", "stall", "slowDisk", "storm"],
};

const shipped = await loadSystem(shippedSource);

function load(edits: readonly Edit[]): Promise<System> {
  return withMutatedCopy(edits, "simulated", (root) => loadSystem(join(root, "node/src")));
}

test("new commands are written once every node can read them, and nothing is lost", async () => {
  const releases = [await load(nextRelease)];
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const outcome = await new Simulation(shipped, seed, FAULTS, releases).run();
    assert.ok(outcome.violation === null, describeFailure(outcome));
    assert.equal(outcome.coverage.get("upgrades"), outcome.scenario.machines);
    const changes = outcome.coverage.get(`committed feature version ${NEXT_VERSION}`);
    assert.ok(changes > 0, `seed ${seed} never used feature version ${NEXT_VERSION}`);
  }
});

test("a release that writes new commands too early stops old nodes with an upgrade error", async () => {
  const releases = [await load(hastyCommands)];
  const { violation } = await new Simulation(shipped, 1, PEACE, releases).run();
  assert.equal(violation?.property, "no crash without a cause");
  const why = `needs feature version ${NEXT_VERSION}, this version supports ${NEXT_VERSION - 1}: `;
  assert.ok(violation.message.includes(`${why}upgrade`), violation.message);
  assert.doesNotMatch(violation.message, /CORRUPT|remove the member/);
});

test("the simulation detects diverging replicas if upgraded nodes write a new record format before the others", async () => {
  const releases = [await load(hastyRecords)];
  const { violation } = await new Simulation(shipped, 1, PEACE, releases).run();
  assert.equal(violation?.property, "same state");
});
