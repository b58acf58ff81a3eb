import assert from "node:assert/strict";
import { test } from "node:test";
import { at, summaryAt } from "../../testing/replica/replica.ts";
import { Applier } from "./applier.ts";
import type { Applied } from "./ports.ts";

function createApplier() {
  const asked: number[] = [];
  const pending: ((applied: Applied) => void)[] = [];
  const applied: number[] = [];
  const storage = { isSwitching: false };
  const applier = new Applier(summaryAt(10), {
    storage: {
      apply: (index, done) => {
        asked.push(index);
        pending.push(done);
      },
    },
    clock: { monotonicMs: () => 0 },
    paused: () => storage.isSwitching,
    applied: ({ summary }) => applied.push(summary.appliedIndex),
  });
  const complete = (index: number): void =>
    pending.shift()?.({
      summary: summaryAt(index),
      proposalResults: [],
      leases: [],
      divergence: null,
    });
  return { storage, applier, asked, applied, complete };
}

test("the applier asks storage to apply each commit index at most once, and limits how many requests are pending", () => {
  const { applier, asked, complete } = createApplier();
  for (const index of [10, 11, 11, 12, 13, 14, 15, 16]) applier.request(at(index));
  assert.deepEqual(asked, [11, 12, 13, 14]);
  complete(11);
  assert.deepEqual(asked, [11, 12, 13, 14, 16]);
});

test("the applier counts as stalled only while no pending apply completes", () => {
  const { applier, complete } = createApplier();
  assert.equal(applier.stalledMs(0), 0);
  for (const index of [11, 12]) applier.request(at(index));
  assert.deepEqual([applier.stalledMs(100), applier.stalledMs(5100)], [0, 5000]);
  complete(11);
  assert.deepEqual([applier.stalledMs(5200), applier.stalledMs(5300)], [0, 100]);
  complete(12);
  assert.equal(applier.stalledMs(9000), 0);
});

test("the applied index and the count of applied entries advance only once storage has finished applying", () => {
  const { applier, applied, complete } = createApplier();
  applier.request(at(12));
  assert.equal(applier.summary.appliedIndex, 10);
  complete(12);
  assert.equal(applier.summary.appliedIndex, 12);
  assert.equal(applier.entriesApplied, 2);
  assert.deepEqual(applied, [12]);
});

test("after a snapshot, the applier continues from the snapshot's index", () => {
  const { applier, asked } = createApplier();
  applier.restart(summaryAt(50));
  applier.request(at(40));
  applier.request(at(51));
  assert.deepEqual(asked, [51]);
});

test("the applier requests nothing during a snapshot install, even one that fails", () => {
  const { storage, applier, asked, complete } = createApplier();
  for (const index of [11, 12, 13, 14, 15]) applier.request(at(index));
  storage.isSwitching = true;
  complete(11);
  applier.request(at(16));
  assert.deepEqual(asked, [11, 12, 13, 14]);
  storage.isSwitching = false;
  applier.resume();
  assert.deepEqual(asked, [11, 12, 13, 14, 16]);
});
