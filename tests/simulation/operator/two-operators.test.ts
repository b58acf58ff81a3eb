/** Two operators that see the same cluster: one manages it, and the spec can hand it over. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createRandom } from "../../../operator/testing/world/random.ts";
import { World } from "../../../operator/testing/world/world.ts";
import { draw } from "../../budget.test-kit.ts";
import { OperatorProcess } from "./operator-process.test-kit.ts";

const LATE_BY = 3;
const PASSES = 100;

test("of two operators, only the one whose class the spec names changes a cluster, also after that name changes", async () => {
  for (const seed of draw([1, 2, 3, 4, 5], 5)) {
    const world = new World(seed);
    const random = createRandom(seed);
    const operators = ["first", "second"].map(
      (operatorClass) => new OperatorProcess(world, { operatorClass, lateBy: LATE_BY, random }),
    );
    /** Runs both operators for a while, and returns the number of writes that each made. */
    const live = async (): Promise<readonly number[]> => {
      const before = operators.map(({ writes }) => writes.length);
      for (let pass = 0; pass < PASSES; pass += 1) {
        await Promise.all(operators.map((operator) => operator.pass()));
        world.tick();
      }
      assert.deepEqual(world.violations.map(String), []);
      return operators.map(({ writes }, i) => writes.length - (before[i] ?? 0));
    };
    world.create();
    await live();
    assert.equal(world.store.voters().length, 3);
    const { operatorClass } = world.cluster.status ?? {};
    const idle = operatorClass === "first" ? 1 : 0;
    world.editSpec({ image: "kv:2" });
    assert.equal((await live())[idle], 0, `seed ${seed}: the other one stays away`);
    world.editSpec({ operatorClass: idle === 1 ? "second" : "first" });
    await live();
    world.editSpec({ image: "kv:3" });
    assert.equal((await live())[1 - idle], 0, `seed ${seed}: it was handed over`);
    assert.ok(world.view().pods.every(({ image }) => image === "kv:3"));
  }
});
