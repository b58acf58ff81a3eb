/** The short version of the model test. `make test-long SUITE=state-model` runs for longer. */
import { test } from "node:test";
import { isLong } from "../../../tests/budget.test-kit.ts";
import { runModel } from "../../testing/mvcc/model-run.ts";

test("the state machine matches the model across crashes, snapshots and small limits", async () => {
  for (let seed = 1; seed <= (isLong ? 16 : 3); seed += 1) {
    await runModel({ seed, engine: "memory", entries: 4000 });
  }
});

test("the state machine matches the model on RocksDB", async () => {
  for (let seed = 1; seed <= (isLong ? 3 : 1); seed += 1) {
    await runModel({ seed, engine: "rocksdb", entries: 1000 });
  }
});
