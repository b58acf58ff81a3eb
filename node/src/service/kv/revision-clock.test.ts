import assert from "node:assert/strict";
import { test } from "node:test";
import { RevisionClock, SAMPLES_MAX } from "./revision-clock.ts";

test("a time gives the last revision seen by then, also after the clock was set back", () => {
  const clock = new RevisionClock();
  for (const [at, revision] of [5, 5, 7, 8].entries()) clock.record(1000 * (at + 1), revision);
  assert.deepEqual(clock.find(999), { revision: null, timeMs: 1000 });
  assert.deepEqual(clock.find(1500), { revision: 5, timeMs: 1500 });
  assert.deepEqual(clock.find(2999), { revision: 5, timeMs: 2000 });
  clock.record(2500, 9);
  assert.deepEqual(clock.find(5000), { revision: 9, timeMs: 2500 });
});

test("after a busy day, a result is never late, and early by at most 1 % of its age", () => {
  const [clock, day, found] = [new RevisionClock(), 86_400, new Set()];
  for (let second = 0; second <= day; second += 1) clock.record(second * 1000, second);
  for (let second = 0; second <= day; second += 17) {
    const revision = clock.find(second * 1000).revision ?? assert.fail();
    assert.ok(revision <= second && second - revision <= (day - second) / 100, `at ${second}`);
    found.add(revision);
  }
  assert.ok(found.size <= SAMPLES_MAX);
});
