import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { drawFrom } from "../../../testing/kv/random-command.ts";
import { IdempotencyIndex } from "./idempotency-index.ts";

function idOf(number: number): Uint8Array {
  return Buffer.from(`${number}`.padStart(16));
}

test("the index of idempotency IDs finds exactly the IDs that it holds, while IDs are added and expire", () => {
  const draw = drawFrom(seededRandom(1));
  const index = new IdempotencyIndex(2 ** 40, 10_000);
  /** The sequence numbers of the index's oldest idempotency record and of the next one. */
  let first = 0;
  let next = 0;
  for (let step = 0; step < 30_000; step += 1) {
    // The index repeatedly grows to a few thousand records, and then shrinks to none.
    const grows = Math.floor(step / 5_000) % 2 === 0;
    if (draw(10) < (grows ? 9 : 1)) {
      index.add(idOf(next), next);
      next += 1;
    } else if (first < next) {
      assert.equal(index.oldestMs, first);
      index.drop();
      first += 1;
    }
    assert.deepEqual([index.first, index.next], [2 ** 40 + first, 2 ** 40 + next]);
    const number = draw(next + 2);
    const expected = number >= first && number < next ? 2 ** 40 + number : null;
    assert.equal(index.find(idOf(number)), expected);
  }
  assert.ok(next > 10_000);
});
