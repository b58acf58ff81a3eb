import assert from "node:assert/strict";
import { test } from "node:test";
import { seed } from "../../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { drawFrom } from "../../../testing/kv/random-command.ts";
import { toOrder } from "./changes.ts";
import { RangeIndex, WatchedRange } from "./range-index.ts";

test("the index finds the same ranges as a linear search, while ranges come and go", () => {
  const draw = drawFrom(seededRandom(seed));
  const key = () => Buffer.from(Array.from({ length: draw(4) }, () => 85 * draw(4)));
  const index = new RangeIndex();
  const model = new Set<WatchedRange<unknown>>();
  for (let step = 0; step < 3000; step += 1) {
    const keys = { start: key(), end: draw(3) === 0 ? null : key() };
    const added = index.intern(new WatchedRange(keys, draw(4) === 0 ? "delete" : null));
    assert.deepEqual(added.keys, keys);
    model.add(added);
    const removed = [...model][draw(200)];
    if (removed !== undefined && model.delete(removed)) index.delete(removed);
    const event = { type: "put", order: toOrder(key()) } as const;
    assert.equal(index.all().length, model.size);
    const found = index.matching(event);
    for (const range of model) assert.equal(found.includes(range), range.matches(event));
  }
});

test("a key is compared with a few of 20,000 unrelated prefixes", (t) => {
  const index = new RangeIndex();
  for (let n = 10_000; n < 30_000; n += 1) {
    index.intern(
      new WatchedRange({ start: Buffer.from(`${n}/`), end: Buffer.from(`${n}0`) }, null),
    );
  }
  const { mock } = t.mock.method(WatchedRange.prototype, "matches");
  assert.equal(index.matching({ type: "put", order: "29000/a" }).length, 1);
  assert.ok(mock.callCount() <= 20, `${mock.callCount()} comparisons`);
});
