import assert from "node:assert/strict";
import { test } from "node:test";
import type { RestorablePeriod } from "@kvcluster/protocol";
import { fullAt, pointAt, segmentOf } from "../../testing/archive/sample-archive.ts";
import { advertised, mergeRanges, notRestorable, periodsOf, pointOf, restrict } from "./periods.ts";

function period(from: number, to: number): RestorablePeriod {
  return { from: pointOf(pointAt(from)), to: pointOf(pointAt(to)) };
}

test("a restorable period runs from a full backup to the next missing log entry", () => {
  const ranges = mergeRanges([
    segmentOf(11, 15),
    segmentOf(7, 9),
    segmentOf(1, 6),
    segmentOf(2, 3),
  ]);
  const periods = periodsOf({ ranges, fulls: [2, 9, 10, 20].map(fullAt) });
  assert.deepEqual(periods, [period(2, 9), period(10, 15), period(20, 20)]);
  assert.deepEqual(periodsOf({ ranges, fulls: [] }), []);
});

test("the latest restorable time doesn't move back when a new leader uploads the same log entries again", () => {
  const repeated = { ...segmentOf(1, 7), timeMs: 59 };
  assert.equal(mergeRanges([segmentOf(3, 6), repeated])[0]?.timeMs, 60);
  assert.equal(mergeRanges([segmentOf(1, 6), repeated])[0]?.timeMs, 60);
});

test("a full backup with a timestamp in the future doesn't hide the time span that can be restored from it", () => {
  const fulls = [{ ...fullAt(2), timeMs: 5000 }, fullAt(4)];
  const periods = advertised(periodsOf({ ranges: [segmentOf(1, 9)], fulls }));
  assert.deepEqual(periods, [{ ...period(2, 9), from: { revision: 2, timeMs: 40 } }]);
});

test("gaps in one shard's backups limit the store's restorable periods only while that shard belonged to the store", () => {
  const periods = restrict([period(1, 99)], [period(25, 30), period(40, 70)], period(20, 60));
  assert.deepEqual(
    periods.map(({ from, to }) => `${from.revision}-${to.revision}`),
    ["1-19", "25-30", "40-99"],
  );
});

test("the error for an unrestorable target names the nearest restorable points", () => {
  const at = (revision: number) =>
    notRestorable([period(2, 4), period(8, 9)], { type: "revision", revision }).message;
  assert.match(at(1), /before the oldest.* revision 2 /);
  assert.match(at(5), /in a gap.* revision 4 .* revision 8 /);
  assert.match(at(10), /after the end.* revision 9 .*pass 9 or "latest"/);
});

test("backups from before a shard was added stay restorable, even if it was added at the store's revision 1", () => {
  const between = (fromMs: number, toMs: number): RestorablePeriod => ({
    from: { revision: 1, timeMs: fromMs },
    to: { revision: 9, timeMs: toMs },
  });
  const periods = restrict([between(10, 90)], [between(20, 90)], between(30, 99));
  assert.deepEqual(advertised(periods), [between(10, 90)]);
});
