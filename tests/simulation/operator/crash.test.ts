/** Tests that killing the operator before, during or after a write doesn't change the result. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { draw } from "../../budget.test-kit.ts";
import type { Kill, Moment } from "./operator-process.test-kit.ts";
import { endState, install, run, runUndisturbed } from "./scenario.test-kit.ts";
import { loseVolume, scenarios } from "./scenarios.test-kit.ts";

/** Returns the crash points: before and after each write, and halfway through `addMember`. */
function killsAround(writes: readonly string[]): readonly Kill[] {
  return writes.flatMap((what, write) => {
    const middle: readonly Moment[] = what.startsWith("addMember") ? ["middle"] : [];
    return (["before", ...middle, "after"] as const).map((moment) => ({ write, moment }));
  });
}

for (const [index, [name, steps]] of Object.entries(scenarios).entries()) {
  test(`the scenario "${name}" ends in the same state if the operator is killed before or after any of its writes`, async (t) => {
    const undisturbed = await runUndisturbed(steps);
    assert.equal(undisturbed.world.store.bootstraps, 1);
    const wanted = endState(undisturbed.world);
    // Start each scenario at a different crash point, so that they don't all test the same ones.
    const all = killsAround(undisturbed.writes);
    const kills = draw([...all.slice(3 * index), ...all.slice(0, 3 * index)], 127);
    for (const kill of kills) {
      const { world, wasKilled } = await run(steps, { kill });
      const { write, moment } = kill;
      assert.ok(wasKilled, `write ${write} was not reached`);
      const what = undisturbed.writes[write];
      assert.deepEqual(endState(world), wanted, `killed ${moment} write ${write}, ${what}`);
    }
    t.diagnostic(`${undisturbed.writes.length} writes, ${kills.length} runs`);
  });
}

/**
 * Destroys two volumes with a limit of one replacement a day.
 * @returns the operator's writes
 */
async function loseTwo(kill: Kill | null): Promise<readonly string[]> {
  const repair = { enabled: true, replaceAfterSeconds: 60, replacementsPerDayMax: 1 };
  const stage = await install({ repair }, { kill });
  loseVolume(1)(stage.world);
  await stage.settle("the first replacement");
  loseVolume(2)(stage.world);
  for (let pass = 0; pass < 40; pass += 1) await stage.pass();
  assert.deepEqual(stage.world.store.replacements.length, 1, JSON.stringify(kill));
  assert.equal(stage.world.cluster.status?.replacements?.length, 1);
  return stage.writes;
}

test("the daily limit on member replacements holds even if the operator is killed in the middle of a replacement", async () => {
  const writes = await loseTwo(null);
  const removal = writes.findIndex((write) => write.startsWith("removeMember"));
  assert.ok(removal > 0);
  const crashPoints = [...writes.keys()].slice(removal - 2);
  // Kill the operator at each write around the member's removal, and at some later writes.
  for (const write of [...crashPoints.slice(0, 4), ...draw(crashPoints.slice(4), 12)]) {
    await loseTwo({ write, moment: "after" });
  }
});
