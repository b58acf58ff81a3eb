/** A large delete writes its history in several batches, and must still be atomic. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { applyAll, EVERYTHING, put, readerOf } from "../../../testing/mvcc/state.ts";
import { type Command, toRevision } from "../../kv/index.ts";
import { STATE_MACHINE_DEFAULTS, StateMachine } from "../state-machine.ts";

const KEYS = ["a", "b", "c", "d"];
const VALUES = ["first", "second", "detached".repeat(200), "last"];
const deleteAll: Command = { ...EVERYTHING, type: "deleteRange", keysMax: 9, bytesMax: 999 };

function putAll(values: readonly string[]): readonly Command[] {
  return KEYS.map((key, at) => put(key, values[at] ?? ""));
}

async function valuesAt(engine: MemoryEngine, revision: number): Promise<readonly string[]> {
  const page = await readerOf(engine).scan({ ...EVERYTHING, revision: toRevision(revision) });
  assert.ok(page.type === "page");
  return page.rows.map(({ record }) => Buffer.from(record.value).toString());
}

for (const isCompacted of [false, true]) {
  const name = isCompacted ? "a crash and a compaction" : "a crash";
  test(`a large range delete that is written in several batches loses no key version if interrupted by ${name}`, async () => {
    for (let kept = 0; kept < KEYS.length; kept += 1) {
      const before = new MemoryEngine();
      const options = { ...STATE_MACHINE_DEFAULTS, historyAheadBytes: 1 };
      // Use tiny history segments, so that the range delete starts a new segment.
      const first = StateMachine.open(before, { ...options, historySegmentRevisions: 1 });
      applyAll(first, ...putAll(KEYS), ...putAll(VALUES));
      const { revision } = first.summary;
      if (isCompacted) applyAll(first, { type: "compact", revision });
      first.sync();
      applyAll(first, deleteAll);
      // The range delete must have been written as one storage batch for each deleted key.
      assert.equal(before.unsyncedBatches, KEYS.length);

      const engine = before.crash(kept);
      const state = StateMachine.open(engine, options);
      while (state.isCompactionPending) state.removeCompacted();
      assert.equal(state.summary.revision, revision);
      assert.deepEqual(await valuesAt(engine, revision), VALUES);
      if (!isCompacted) assert.deepEqual(await valuesAt(engine, KEYS.length), KEYS);

      applyAll(state, deleteAll);
      assert.equal(state.summary.hash, first.summary.hash);
      applyAll(state, ...putAll(KEYS), deleteAll);
      assert.deepEqual(await valuesAt(engine, revision), VALUES);
      assert.deepEqual(await valuesAt(engine, revision + 1), []);
      assert.deepEqual(await valuesAt(engine, revision + 1 + KEYS.length), KEYS);
    }
  });
}

test("repeated scans after a range tombstone first request a memtable flush, and later block until it's done", (t) => {
  const engine = new MemoryEngine();
  const flushes = t.mock.method(engine, "suggestFlush").mock;
  const state = StateMachine.open(engine, { ...STATE_MACHINE_DEFAULTS, pointTombstonesMax: 2 });
  const emptyDeletes = Array.from({ length: 50 }, () => deleteAll);
  applyAll(state, ...emptyDeletes, ...putAll(KEYS), deleteAll);
  assert.equal(flushes.callCount(), 0);
  applyAll(state, ...emptyDeletes);
  assert.deepEqual(
    flushes.calls.map((call) => call.arguments),
    [[false], [true]],
  );
});
