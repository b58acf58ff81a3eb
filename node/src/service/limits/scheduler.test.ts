import assert from "node:assert/strict";
import { test } from "node:test";
import { QUEUE_MS_MAX, Scheduler } from "./scheduler.ts";

test("reads that wait for the disk leave most of each turn to other work", async () => {
  let nowMs = 0;
  let turn = 0;
  const count = (): void => {
    turn += 1;
    if (turn < 10) setImmediate(count);
  };
  setImmediate(count);
  const turns = new Scheduler(() => nowMs).reads;
  const read = (ms: number) => (): number => {
    nowMs += ms;
    return turn;
  };
  const slow = Promise.all([1, 2, 3].map(() => turns.run(read(QUEUE_MS_MAX))));
  const failed = turns.run(() => assert.fail("damaged"));
  const quick = Promise.all([1, 2, 3].map(() => turns.run(read(1))));
  const ended = assert.rejects(failed, /damaged/);
  assert.equal(new Set(await slow).size, 3, "one in each turn");
  assert.equal(new Set(await quick).size, 1, "together");
  await ended;
});

test("work on many items takes as many turns as it needs, one item at least in each", async () => {
  let nowMs = 0;
  let turn = 0;
  const count = (): void => {
    turn += 1;
    if (turn < 10) setImmediate(count);
  };
  setImmediate(count);
  const turns = new Scheduler(() => nowMs).reads;
  const tookMs = [1, 2, QUEUE_MS_MAX, 2 * QUEUE_MS_MAX, 1, 1];
  const done = await turns.map(tookMs, (ms, place) => {
    nowMs += ms;
    return { place, turn };
  });
  const [first = 0] = done.map((one) => one.turn);
  assert.deepEqual(
    done.map((one) => [one.place, one.turn - first]),
    [0, 0, 0, 1, 2, 2].map((later, place) => [place, later]),
  );
  assert.deepEqual(await turns.map([], assert.fail), []);
  await assert.rejects(
    turns.map([1], () => assert.fail("damaged")),
    /damaged/,
  );
});

test("a read doesn't wait until large batches are done, nor a whole turn for each", async () => {
  let nowMs = 0;
  const turns = new Scheduler(() => nowMs).reads;
  const work = (ms: number): void => {
    nowMs += ms;
  };
  const items = Array.from({ length: 2 * QUEUE_MS_MAX }, () => 1);
  const batches = [1, 2, 3].map(() => turns.map(items, work));
  assert.equal(await turns.run(() => nowMs), 3);
  await Promise.all(batches);
  assert.equal(nowMs, 3 * items.length);
});
