import assert from "node:assert/strict";
import { test } from "node:test";
import { Registry } from "prom-client";
import { EventLoopDelay } from "./event-loop.ts";

function sampled(fromMs: number, toMs: number, loop = new EventLoopDelay(new Registry())) {
  for (let nowMs = fromMs; nowMs <= toMs; nowMs += 100) loop.sample(nowMs);
  return loop;
}

test("a stall that begins right after a scrape is reported by all scrapes of the next minute", () => {
  const loop = sampled(0, 1000);
  loop.publish();
  assert.equal(loop.longestMs(9100), 8000);
  sampled(9100, 69_000, loop).publish();
  assert.equal(loop.longestMs(69_000), 8000);
  assert.equal(sampled(69_100, 130_000, loop).longestMs(130_000), 0);
});

test("a log write counts as slow only for the time in which the event loop was running", () => {
  assert.equal(
    sampled(0, 3000).withoutStalls(2000, () => 3000),
    2000,
  );
  assert.equal(
    sampled(0, 1000).withoutStalls(2000, () => 3000),
    0,
  );
  assert.equal(
    sampled(2500, 3000, sampled(0, 1000)).withoutStalls(2000, () => 3000),
    500,
  );
});
