/** Tests the per-prefix usage counters against a full count of the keys. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { drawFrom } from "../../../testing/kv/random-command.ts";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import {
  applyAll,
  bytes,
  drawEntry,
  EVERYTHING,
  ORIGIN,
  put,
  readerOf,
} from "../../../testing/mvcc/state.ts";
import { STATE_MACHINE_DEFAULTS, StateMachine } from "../state-machine.ts";

function startsWith(key: Uint8Array, prefix: Uint8Array): boolean {
  return Buffer.from(key).subarray(0, prefix.length).equals(prefix);
}

async function countAll(engine: MemoryEngine, prefix: Uint8Array): Promise<readonly number[]> {
  const page = await readerOf(engine).scan(EVERYTHING);
  assert.ok(page.type === "page" && !page.more);
  const own = page.rows.filter(({ key }) => startsWith(key, prefix));
  const sizes = own.map(({ key, record }) => key.length + record.value.length);
  return [own.length, sizes.reduce((sum, size) => sum + size, 0)];
}

test("prefix usage is exact, whatever changes during the initial scan", async () => {
  const prefixes = ["a\0", "", "a", "\xff", "a", "ab", "b", "none"].map(bytes);
  for (let seed = 1; seed <= 40; seed += 1) {
    const draw = drawFrom(seededRandom(seed));
    const engine = new MemoryEngine();
    const state = StateMachine.open(engine, { ...STATE_MACHINE_DEFAULTS, valuesPerStep: 2 });
    const apply = (count: number): void => {
      for (let n = 0; n < count; n += 1) {
        const index = state.summary.appliedIndex + 1;
        state.apply([drawEntry(draw, index, state.summary.revision)], ORIGIN);
      }
    };
    apply(60);
    state.countUsage(prefixes);
    while (state.usage?.isReading === true) {
      state.readUsage();
      apply(draw(4));
    }
    apply(20);
    const expected = await Promise.all(prefixes.map((prefix) => countAll(engine, prefix)));
    assert.deepEqual([...(state.usage?.stats ?? [])], expected.flat(), `seed ${seed}`);
  }
});

test("a large value counts toward prefix usage with its full size", () => {
  const state = StateMachine.open(new MemoryEngine());
  state.countUsage([bytes("a")]);
  state.readUsage();
  applyAll(state, put("a", "v".repeat(5000)), put("ab", "v"), put("b", "v"));
  assert.deepEqual([...(state.usage?.stats ?? [])], [2, 5004]);
  applyAll(state, put("a", "short"));
  assert.deepEqual([...(state.usage?.stats ?? [])], [2, 9]);
  state.countUsage([]);
  assert.equal(state.usage, null);
});

test("a prefix that was counted isn't scanned again when the set of prefixes changes", () => {
  const state = StateMachine.open(new MemoryEngine());
  applyAll(state, put("a", "v"), put("b", "v"));
  state.countUsage([bytes("a")]);
  state.readUsage();
  state.countUsage([bytes("b"), bytes("a")]);
  assert.deepEqual([...(state.usage?.stats ?? [])], [0, 0, 1, 2]);
  applyAll(state, put("a", "longer"));
  state.readUsage();
  assert.deepEqual([...(state.usage?.stats ?? [])], [1, 2, 1, 7]);
});
