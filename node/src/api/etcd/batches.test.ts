import assert from "node:assert/strict";
import { test } from "node:test";
import { inBatches } from "./batches.ts";

test("batches keep the order and their limit, and end with the source's error", async () => {
  let produced = 0;
  async function* source(): AsyncGenerator<number> {
    for (; produced < 10; produced += 1) yield produced;
    throw new Error("broken");
  }
  const batches: (readonly number[])[] = [];
  await assert.rejects(async () => {
    for await (const batch of inBatches(source(), 4)) {
      batches.push(batch);
      await new Promise(setImmediate);
      assert.ok(produced <= batches.flat().length + 4, "it reads one batch ahead at most");
    }
  }, /broken/);
  assert.deepEqual(batches, [
    [0, 1, 2, 3],
    [4, 5, 6, 7],
    [8, 9],
  ]);
});
