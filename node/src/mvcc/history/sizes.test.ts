import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { applyAll, put } from "../../../testing/mvcc/state.ts";
import { toRevision } from "../../kv/index.ts";
import { STATE_MACHINE_DEFAULTS, StateMachine } from "../state-machine.ts";

const MIB = 1_048_576;
const OPTIONS = { ...STATE_MACHINE_DEFAULTS, historySegmentBytes: 4 * MIB };

test("the store finds the revision to compact at to bring its history under a size limit, even after a restart", () => {
  const engine = new MemoryEngine();
  let state = StateMachine.open(engine, OPTIONS);
  const overwrite = (count: number): void => {
    for (let n = 0; n < count; n += 1) applyAll(state, put("a", "x".repeat(MIB)));
  };
  overwrite(10);
  assert.equal(state.historyBeyond(20 * MIB), 0, "9 MiB are history");
  overwrite(30);
  state = StateMachine.open(engine, OPTIONS);
  overwrite(10);
  const target = state.historyBeyond(20 * MIB);
  assert.ok(target > 20 && target < 35, `compacts at ${target} of 50`);
  applyAll(state, { type: "compact", revision: toRevision(target) });
  while (state.isCompactionPending) state.removeCompacted();
  assert.equal(state.historyBeyond(20 * MIB), 0, "which was enough");
  assert.notEqual(state.historyBeyond(0), 0, "and not everything");
  const { revision } = state.summary;
  applyAll(state, { type: "compact", revision });
  while (state.isCompactionPending) state.removeCompacted();
  assert.equal(state.historyBeyond(0), 0, "nothing is left");
  overwrite(1);
  assert.equal(state.historyBeyond(2 * MIB), 0, "the newest segment stays");
});

test("a range delete that alone exceeds the history's size limit is compacted at once", () => {
  const state = StateMachine.open(new MemoryEngine(), OPTIONS);
  for (let n = 0; n < 30; n += 1) applyAll(state, put(`key ${n}`, "x".repeat(MIB)));
  const everything = { start: new Uint8Array(0), end: new Uint8Array(0) };
  applyAll(state, { type: "deleteRange", ...everything, keysMax: 100, bytesMax: 2 ** 24 });
  const { revision } = state.summary;
  assert.equal(state.historyBeyond(20 * MIB), revision);
  applyAll(state, { type: "compact", revision });
  while (state.isCompactionPending) state.removeCompacted();
  assert.equal(state.historyBeyond(0), 0, "nothing is left");
});
