/** An operator that goes in circles reports Stalled, however many actions one round takes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { conditionOf, install, type Stage } from "./scenario.test-kit.ts";

/**
 * Lets every join fail after its learner was added.
 * @returns a function that ends the fault
 */
function loseJoins({ world: { nodes, store } }: Stage): () => void {
  const execute = nodes.execute.bind(nodes);
  nodes.execute = (action) => {
    if (action.type !== "addMember") return execute(action);
    store.addLearner(action.pod);
    throw Object.assign(new Error("the join was lost"), { code: "UNREACHABLE" });
  };
  return () => {
    nodes.execute = execute;
  };
}

/**
 * Reconciles every half minute.
 * @returns the distinct values of Stalled, in order
 */
async function watchStalled(stage: Stage, minutes: number): Promise<readonly string[]> {
  const seen: string[] = [];
  for (let pass = 0; pass < 2 * minutes; pass += 1) {
    await stage.pass();
    for (let tick = 0; tick < 5; tick += 1) stage.world.tick();
    const { status } = conditionOf(stage, "Stalled");
    if (status !== seen.at(-1)) seen.push(status);
  }
  return seen;
}

test("adding and removing the same learner in turns is Stalled after ten minutes, until it joins", async () => {
  const stage = await install({ replicas: 1 });
  const repair = loseJoins(stage);
  stage.world.editSpec({ replicas: 2 });
  assert.deepEqual(await watchStalled(stage, 9), ["False"]);
  assert.deepEqual(await watchStalled(stage, 11), ["False", "True"]);
  assert.match(conditionOf(stage, "Stalled").message, /demo-1.*no effect for 10 minutes/);
  repair();
  await stage.settle("the join");
  assert.equal(stage.world.cluster.status?.symptoms, undefined);
});

test("a slow rolling restart that is requested again midway isn't Stalled", async () => {
  const stage = await install({ replicas: 5 });
  for (let restarts = 0; restarts < 8; restarts += 1) {
    stage.world.restartPods();
    assert.deepEqual(await watchStalled(stage, 2), ["False"]);
  }
});
