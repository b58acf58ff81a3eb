import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { Slots } from "./slots.ts";

test("the limit grows up to its maximum while responses are slow, and not while they're fast", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  for (const [responseMs, expected] of [
    [10, 4],
    [100, 16],
    [5000, 16],
  ] as const) {
    const slots = new Slots(4, 16);
    let [running, peak] = [0, 0];
    for (let call = 0; call < 1000; call += 1) {
      void slots.take(new AbortController().signal, false).then(async () => {
        peak = Math.max(peak, ++running);
        await new Promise((resolve) => setTimeout(resolve, responseMs));
        running -= 1;
        slots.release();
      });
    }
    for (let step = 0; step < 100; step += 1)
      await setImmediate().then(() => t.mock.timers.tick(10));
    assert.equal(peak, expected);
  }
});

test("a continued call overtakes new ones, and an aborted one takes no slot", async () => {
  const slots = new Slots(1, 1);
  const [stop, order] = [new AbortController(), [] as string[]];
  const calls = ["first", "aborted", "new", "continued"].map(async (name) => {
    const { signal } = name === "aborted" ? stop : new AbortController();
    if (!(await slots.take(signal, name === "continued"))) return;
    order.push(name);
    slots.release();
  });
  stop.abort();
  await Promise.all(calls);
  assert.deepEqual(order, ["first", "continued", "new"]);
});
