import assert from "node:assert/strict";
import { test } from "node:test";
import { spanLengthsMs } from "@kvcluster/protocol";
import type { Durations } from "./duration-histogram.ts";
import {
  LEADER_CHANGES_MAX,
  LeaderLog,
  MetricHistory,
  quantileMs,
  SPANS_MAX,
  type Totals,
} from "./history.ts";

const bounds = [0.001, 0.01, 0.1];

function durations(...cells: number[]): Durations {
  return { bounds, cells };
}

const none = durations(0, 0, 0, 0);

function totalsAt(reads: number): Totals {
  return {
    reads,
    writes: 0,
    transactions: 0,
    writeDurations: none,
    syncDurations: durations(reads, 0, 0, 0),
    memoryBytes: 100,
    diskBytes: 200,
  };
}

test("a quantile covers only its own interval, not everything since startup", () => {
  const before = durations(1_000, 0, 0, 0);
  assert.equal(quantileMs(before, durations(1_000, 10, 0, 0), 0.5)?.toFixed(3), "5.500");
  assert.equal(quantileMs(before, before, 0.5), null);
  assert.equal(quantileMs(none, durations(0, 0, 0, 5), 0.99), 100, "beyond the last bound");
});

test("the metric history has a rate for each interval, and keeps an hour of them", () => {
  const history = new MetricHistory();
  for (let second = 0; second <= 5 * (SPANS_MAX + 10); second += 1) {
    history.tick(second * 1_000, () => totalsAt(second * 7));
  }
  const { at, stats, everyMs } = history.read(0, 0);
  assert.equal(everyMs, 5_000);
  assert.equal(at.length, SPANS_MAX);
  assert.equal(at.at(-1), 5_000 * (SPANS_MAX + 10));
  assert.ok(stats.reads.every((rate) => rate === 7));
  assert.deepEqual(stats.writeP99Ms.slice(-1), [null], "nothing was written");
  assert.equal(history.read(0, (at.at(-1) ?? 0) - 5_000).at.length, 1, "only what is new");
  assert.equal(history.read(60_000, 0).everyMs, spanLengthsMs[1]);
});

test("the metric history samples its counters once per interval, and records nothing when the clock goes back", () => {
  const history = new MetricHistory();
  let reads = 0;
  const read = (): Totals => {
    reads += 1;
    return totalsAt(reads);
  };
  for (let ms = 0; ms < 5_000; ms += 100) history.tick(ms, read);
  assert.equal(reads, 1);
  history.tick(5_000, read);
  history.tick(1_000, read);
  history.tick(6_000, read);
  assert.deepEqual(history.read(0, 0).at, [5_000, 6_000]);
});

test("the history of leaders gets an entry only when the leader changes, and has a maximum length", () => {
  const log = new LeaderLog();
  log.tick({ at: 1, term: 1, leader: "node-1" });
  log.tick({ at: 2, term: 1, leader: "node-1" });
  log.tick({ at: 3, term: 1, leader: null });
  assert.deepEqual(
    log.changes().map(({ at }) => at),
    [1, 3],
  );
  for (let term = 2; term < 2 * LEADER_CHANGES_MAX; term += 1) {
    log.tick({ at: term, term, leader: "node-2" });
  }
  assert.equal(log.changes().length, LEADER_CHANGES_MAX);
});
