/** Two operators that see the same cluster: one manages it, and the spec can hand it over. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createRandom } from "../../operator/testing/model/plan/world-random.ts";
import { ApiServer } from "./api-server.test-kit.ts";
import { OperatorProcess } from "./operator-process.test-kit.ts";

const LATE_BY = 3;
const PASSES = 100;

test("only one of two operators changes a cluster, until the spec names the other", async () => {
  for (let seed = 1; seed <= 5; seed += 1) {
    const server = new ApiServer(seed);
    const random = createRandom(seed);
    const operators = ["first", "second"].map(
      (operatorClass) => new OperatorProcess(server, { operatorClass, lateBy: LATE_BY, random }),
    );
    /** Writes of each operator meanwhile. */
    const live = async (): Promise<readonly number[]> => {
      const before = operators.map(({ writes }) => writes.length);
      for (let pass = 0; pass < PASSES; pass += 1) {
        await Promise.all(operators.map((operator) => operator.pass()));
        server.world.tick();
      }
      assert.deepEqual(server.violations.map(String), []);
      return operators.map(({ writes }, i) => writes.length - (before[i] ?? 0));
    };
    server.create();
    await live();
    assert.equal(server.world.store.voters().length, 3);
    const { operatorClass } = server.cluster?.status ?? {};
    const idle = operatorClass === "first" ? 1 : 0;
    server.edit({ image: "kv:2" });
    assert.equal((await live())[idle], 0, `seed ${seed}: the other one stays away`);
    server.edit({ operatorClass: idle === 1 ? "second" : "first" });
    await live();
    server.edit({ image: "kv:3" });
    assert.equal((await live())[1 - idle], 0, `seed ${seed}: it was handed over`);
    assert.ok(server.view().pods.every(({ image }) => image === "kv:3"));
  }
});
