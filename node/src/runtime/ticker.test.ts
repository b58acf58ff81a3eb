import assert from "node:assert/strict";
import { test } from "node:test";
import { Ticker } from "./ticker.ts";

test("periodic tasks share one timer, run once after a pause, and can be stopped", (t) => {
  let nowMs = 0;
  t.mock.timers.enable({ apis: ["setInterval"] });
  t.mock.method(performance, "now", () => nowMs);
  const timers = t.mock.method(globalThis, "setInterval").mock;
  const { every } = new Ticker();
  const runs = { 100: 0, 500: 0, 2000: 0 };
  const stops = ([100, 500, 2000] as const).map((ms) => every(ms, () => runs[ms]++));
  const tick = (elapsedMs: number): void => {
    nowMs += elapsedMs;
    t.mock.timers.tick(100);
  };
  for (let n = 0; n < 40; n += 1) tick(101);
  assert.deepEqual([timers.callCount(), runs], [1, { 100: 40, 500: 8, 2000: 2 }]);
  stops[0]?.();
  tick(60_000);
  assert.deepEqual(runs, { 100: 40, 500: 9, 2000: 3 });
  every(50, () => {});
  every(100, () => runs[100]++);
  for (let n = 0; n < 100; n += 1) {
    nowMs += 80;
    t.mock.timers.tick(50);
  }
  assert.ok(runs[100] <= 40 + 80, "a late timer made a task run too often");
});
