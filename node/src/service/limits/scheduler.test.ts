import assert from "node:assert/strict";
import { test } from "node:test";
import { realRuntime } from "../../runtime/index.ts";
import {
  onBehalfOf,
  QUEUE_GUARANTEED_MS,
  QUEUE_MS_MAX,
  Scheduler,
  TIME_SLICE_MS,
} from "./scheduler.ts";

/** Creates a scheduler on a fake clock. `work` advances it and returns the loop's turn number. */
function setUp() {
  const clock = { nowMs: 0, iteration: 0 };
  const count = (): void => {
    clock.iteration += 1;
    if (clock.iteration < 100) setImmediate(count);
  };
  setImmediate(count);
  const work = (ms: number): number => {
    clock.nowMs += ms;
    return clock.iteration;
  };
  return {
    scheduler: new Scheduler({ ...realRuntime, monotonicMs: () => clock.nowMs }),
    clock,
    work,
  };
}

test("reads that wait for the disk let the event loop continue between them", async () => {
  const { scheduler, work } = setUp();
  const { reads } = scheduler;
  const slow = Promise.all([1, 2, 3].map(() => reads.run(() => work(QUEUE_MS_MAX))));
  const failed = reads.run(() => assert.fail("damaged"));
  const quick = Promise.all([1, 2, 3].map(() => reads.run(() => work(1))));
  const ended = assert.rejects(failed, /damaged/);
  assert.equal(new Set(await slow).size, 3, "one in each iteration");
  assert.equal(new Set(await quick).size, 1, "together");
  await ended;
});

test("work on many items spans several time slices, with at least one item in each", async () => {
  const { scheduler, work } = setUp();
  const { reads } = scheduler;
  const iterations = await reads.map([1, 2, QUEUE_MS_MAX, 2 * QUEUE_MS_MAX, 1, 1], work);
  const [first = 0] = iterations;
  assert.deepEqual(
    iterations.map((iteration) => iteration - first),
    [0, 0, 0, 1, 2, 2],
  );
  assert.deepEqual(await reads.map([7, 8], (_, index) => index), [0, 1]);
  assert.deepEqual(await reads.map([], assert.fail), []);
  await assert.rejects(
    reads.map([1], () => assert.fail("damaged")),
    /damaged/,
  );
});

test("a read waits for only one short step of each large batch that is being processed", async () => {
  const { scheduler, clock, work } = setUp();
  const items = Array.from({ length: 2 * QUEUE_MS_MAX }, () => 1);
  const batches = [1, 2, 3].map(() => scheduler.reads.map(items, work));
  assert.equal(await scheduler.reads.run(() => clock.nowMs), 3);
  await Promise.all(batches);
  assert.equal(clock.nowMs, 3 * items.length);
});

test("a client's task waits for only one task of a client that has queued many", async () => {
  const { scheduler, clock, work } = setUp();
  const twoSteps = async (): Promise<void> => {
    for (const ms of [QUEUE_MS_MAX, QUEUE_MS_MAX]) await scheduler.reads.run(() => work(ms));
  };
  const flood = onBehalfOf({}, () => Promise.all(Array.from({ length: 20 }, twoSteps)));
  await onBehalfOf({}, twoSteps);
  assert.equal(clock.nowMs, 5 * QUEUE_MS_MAX);
  await flood;
});

test("busy queues share one time slice equally", async () => {
  const { scheduler, work } = setUp();
  const { reads, sends, bodies, streamRequests, frames } = scheduler;
  const queues = [reads, sends, bodies, streamRequests, frames];
  const flood = (queue: typeof reads) =>
    Promise.all(Array.from({ length: 40 }, () => queue.run(() => work(1))));
  const iterations = await Promise.all(queues.map(flood));
  const first = iterations[0]?.[0] ?? 0;
  const msIn = (later: number) =>
    iterations.map((ofQueue) => ofQueue.filter((one) => one === first + later).length);
  const [max, guaranteed] = [QUEUE_MS_MAX, QUEUE_GUARANTEED_MS];
  assert.deepEqual(msIn(0), [max, max, guaranteed, guaranteed, guaranteed]);
  assert.deepEqual(msIn(1), Array(queues.length).fill(TIME_SLICE_MS / queues.length));
});

test("a task that overruns the slice leaves other queues their guaranteed time", async () => {
  const { scheduler, work } = setUp();
  const slow = [1, 2, 3].map(() => scheduler.reads.run(() => work(10 * TIME_SLICE_MS)));
  const quick = [1, 2, 3].map(() => scheduler.sends.run(() => work(QUEUE_GUARANTEED_MS)));
  assert.deepEqual(await Promise.all(quick), await Promise.all(slow));
});
