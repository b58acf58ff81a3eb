import assert from "node:assert/strict";
import { test } from "node:test";
import { HEAVY, LoadMeter } from "./load-meter.ts";

/** Returns a function that runs a load for some seconds, and returns the meter's verdict. */
function startMeter() {
  const usage = { atMs: 0, cpuMs: 0, borrowedBytes: 0, requests: 0, entries: 0, logBytes: 0 };
  const meter = new LoadMeter({ ...usage }, HEAVY);
  const run = (seconds: number, { requests = 0, cores = 0, entries = 0 }) => {
    for (let second = 0; second < seconds; second += 1) {
      usage.atMs += 1000;
      usage.cpuMs += 1000 * cores;
      usage.requests += requests;
      usage.entries += entries;
      const before = meter.load;
      assert.equal(meter.sample({ ...usage }), meter.load !== before);
    }
    return meter.load;
  };
  assert.equal(run(3, { cores: 2 }), "light", "starting isn't a load");
  return run;
}

test("a load is heavy after three busy seconds, and light again after twenty quiet ones", () => {
  const run = startMeter();
  for (const busy of [{ requests: 5000 }, { cores: 1 }, { entries: 500 }]) {
    assert.deepEqual([run(2, busy), run(4, {}), run(2, busy)], ["light", "light", "light"]);
    assert.deepEqual([run(1, busy), run(19, {}), run(1, {})], ["heavy", "heavy", "light"]);
  }
});

test("a load near the threshold doesn't switch back and forth", () => {
  const run = startMeter();
  assert.equal(run(100, { requests: 390 }), "light");
  run(3, { requests: 410 });
  assert.equal(run(100, { requests: 390 }), "heavy");
});
