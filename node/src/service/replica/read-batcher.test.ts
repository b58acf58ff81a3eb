import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryNode } from "../../../testing/service/memory-node.ts";
import { Scheduler } from "../limits/scheduler.ts";
import { ReadBatcher } from "./read-batcher.ts";

test("gets with nearly equal deadlines share a barrier, and none ends early", async (t) => {
  const { memory } = new MemoryNode();
  const barriers = t.mock.method(memory, "readBarrier").mock;
  const batcher = new ReadBatcher(memory, new Scheduler().reads, 512);
  const deadlinesMs = [4_999.2, 4_999.7, 4_998, 20];
  await Promise.all(deadlinesMs.map((ms) => batcher.get(Uint8Array.of(1), ms)));
  const asked = barriers.calls.flatMap((call): readonly number[] => call.arguments);
  assert.deepEqual(asked, [4_999.7, 20]);
});
