import assert from "node:assert/strict";
import { test } from "node:test";
import { isLong, seed } from "../../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { drawFrom } from "../../../testing/kv/random-command.ts";
import { toOrder } from "./changes.ts";
import { RangeIndex, WatchedRange } from "./range-index.ts";
import { SortedChanges } from "./sorted-changes.ts";

test("the range index finds the same first and last events as a linear search", () => {
  const draw = drawFrom(seededRandom(seed));
  const key = () => Buffer.from(Array.from({ length: draw(4) }, () => 85 * draw(4)));
  const index = new RangeIndex();
  const model = new Set<WatchedRange<unknown>>();
  for (let step = 0; step < (isLong ? 3000 : 1000); step += 1) {
    const keys = { start: key(), end: draw(3) === 0 ? null : key() };
    const added = index.intern(new WatchedRange(keys, draw(4) === 0 ? "delete" : null));
    assert.deepEqual(added.keys, keys);
    model.add(added);
    const removed = [...model][draw(200)];
    if (removed !== undefined && model.delete(removed)) index.delete(removed);
    assert.equal(index.all().length, model.size);
    const events = Array.from({ length: draw(12) }, (_, at) => {
      return { at, type: draw(2) === 0 ? "put" : "delete", order: toOrder(key()) } as const;
    });
    const sorted = new SortedChanges(events);
    const found = index.containing(sorted.keys);
    for (const range of model) {
      const matching = events.filter((event) => range.matches(event));
      assert.deepEqual(
        (found.includes(range) ? sorted.matching(range) : null)?.map(({ at }) => at).join(),
        matching.length === 0 ? undefined : `${matching[0]?.at},${matching.at(-1)?.at}`,
      );
    }
  }
});

test("a key is compared with only a few of 20,000 unrelated watched prefixes", (t) => {
  const index = new RangeIndex();
  for (let n = 10_000; n < 30_000; n += 1) {
    index.intern(
      new WatchedRange({ start: Buffer.from(`${n}/`), end: Buffer.from(`${n}0`) }, null),
    );
  }
  const { mock } = t.mock.method(WatchedRange.prototype, "contains");
  assert.equal(index.containing(["29000/a"]).length, 1);
  assert.ok(mock.callCount() <= 20, `${mock.callCount()} comparisons`);
});

test("finding the watched ranges that contain any of many changed keys takes only one comparison per range", (t) => {
  const index = new RangeIndex();
  for (let n = 0; n < 500; n += 1)
    index.intern(new WatchedRange({ start: Buffer.from("a"), end: Buffer.from(`z${n}`) }, null));
  const keys = Array.from({ length: 500 }, (_, n) => `b${n}`).sort();
  const { mock } = t.mock.method(WatchedRange.prototype, "contains");
  assert.equal(index.containing(keys).length, 500);
  assert.equal(mock.callCount(), 500);
});
