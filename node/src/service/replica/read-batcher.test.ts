import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { deadlineAt } from "../../../testing/replica/deadline.ts";
import { MemoryNode } from "../../../testing/service/memory-node.ts";
import { deadlineIn, realRuntime } from "../../runtime/index.ts";
import { Scheduler } from "../limits/scheduler.ts";
import { ReadBatcher } from "./read-batcher.ts";

test("gets with nearly equal deadlines share a read barrier, and none times out early", async (t) => {
  const { memory } = new MemoryNode();
  const barriers = t.mock.method(memory, "readBarrier").mock;
  const batcher = new ReadBatcher(memory, new Scheduler(realRuntime).reads, realRuntime);
  const deadlinesMs = [4_999.2, 4_999.7, 4_998, 20];
  await Promise.all(deadlinesMs.map((ms) => batcher.get(Uint8Array.of(1), deadlineAt(ms))));
  const asked = barriers.calls.map((call) => call.arguments[0]?.endsAtMs);
  assert.deepEqual(asked, [4_999.7, 20]);
});

test("gets are delayed for batching only after a burst, and never use a read barrier from before they arrived", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const { memory } = new MemoryNode();
  const barriers = t.mock.method(memory, "readBarrier").mock;
  const batcher = new ReadBatcher(memory, new Scheduler(realRuntime).reads, realRuntime);
  const get = (length: number) =>
    Promise.all(Array.from({ length }, () => batcher.get(Uint8Array.of(1), deadlineIn(1000))));
  for (const length of [16, 1, 100]) await get(length);
  const early = get(10);
  await turn();
  assert.equal(barriers.callCount(), 3);
  await Promise.all([early, get(40)]);
  const lone = get(1);
  t.mock.timers.tick(2);
  await lone;
  await get(1);
  assert.equal(barriers.callCount(), 6);
});
