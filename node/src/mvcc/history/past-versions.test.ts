import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { applyAll, bytes, EVERYTHING, put, readerOf, remove } from "../../../testing/mvcc/state.ts";
import { TAG_HISTORY, TAG_PACKED_HISTORY, tagRange, toRevision } from "../../kv/index.ts";
import type { Engine } from "../engine.ts";
import { READER_DEFAULTS } from "../read/range-scanner.ts";
import { EngineReader } from "../read/state-reader.ts";
import { STATE_MACHINE_DEFAULTS, StateMachine } from "../state-machine.ts";
import { storedSegments } from "./segments.ts";

const VERSIONS = 3000;
/** Maximum number of iterator steps that a historical read may take. */
const STEPS_MAX = 40;

function countRows(engine: Engine, tag: number): number {
  const rows = engine.iterate(tagRange(tag));
  const { length } = rows.next(2 * VERSIONS);
  rows.close();
  return length;
}

/** Counts the calls of `next` on all of an engine's iterators. */
function countSteps(engine: Engine): () => number {
  let steps = 0;
  const iterate = engine.iterate.bind(engine);
  engine.iterate = (range) => {
    const rows = iterate(range);
    const next = rows.next.bind(rows);
    rows.next = (rowsMax) => {
      steps += 1;
      return next(rowsMax);
    };
    return rows;
  };
  return () => steps;
}

test("reading a key at a past revision takes few iterator steps, however many versions the key has", async () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  const puts = Array.from({ length: VERSIONS }, (_, at) => put("key", `value ${at + 1}`));
  applyAll(state, ...puts);
  assert.equal(countRows(engine, TAG_HISTORY), Math.floor((VERSIONS - 1) / 8));
  const reader = readerOf(engine);
  const steps = countSteps(engine);
  for (let revision = 1; revision < VERSIONS; revision += 97) {
    const before = steps();
    const found = reader.getAt(bytes("key"), toRevision(revision));
    assert.ok(found.type === "found");
    assert.equal(Buffer.from(found.record.value).toString(), `value ${revision}`);
    assert.ok(steps() - before <= STEPS_MAX, `${steps() - before} steps to ${revision}`);
    const page = await reader.scan({ ...EVERYTHING, revision: toRevision(revision) });
    assert.ok(page.type === "page");
    assert.equal(page.rows[0]?.record.modRevision, revision);
  }
});

test("a historical scan yields to the event loop as often as a current one", async () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  // Give each key only 7 versions: few enough that a historical read steps through them all.
  const keys = Array.from({ length: 500 }, (_, at) => `key ${at}`);
  for (let round = 0; round < 7; round += 1) applyAll(state, ...keys.map((key) => put(key, "v")));
  const steps = countSteps(engine);
  let last = 0;
  let longest = 0;
  const reader = new EngineReader(engine, {
    ...READER_DEFAULTS,
    defer: async () => {
      longest = Math.max(longest, steps() - last);
      last = steps();
    },
  });
  const page = await reader.scan({ ...EVERYTHING, revision: toRevision(keys.length + 1) });
  assert.ok(page.type === "page" && page.rows.length === keys.length);
  assert.ok(
    longest > 0 && longest <= 2 * READER_DEFAULTS.rowsPerSlice,
    `${longest} steps in a turn`,
  );
});

test("the old versions that one write batch overwrites are stored together in a single database row", () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  applyAll(state, put("key", "1"), put("key", "2"));
  assert.equal(countRows(engine, TAG_PACKED_HISTORY), 1);
  applyAll(state, put("key", "3"));
  assert.equal(countRows(engine, TAG_PACKED_HISTORY), 2);
  const reader = readerOf(engine);
  for (const revision of [1, 2, 3]) {
    const found = reader.getAt(bytes("key"), toRevision(revision));
    assert.ok(found.type === "found" && found.record.modRevision === revision);
  }
});

test("old versions of up to 128 keys that one batch overwrites are stored together, and all stay readable", () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  const keys = Array.from({ length: 150 }, (_, at) => bytes(`key ${at}`));
  for (const text of ["first", "second", "third"]) {
    const operations = keys.map((key) => ({ type: "put", key, value: bytes(text) }) as const);
    applyAll(state, { type: "batch", operations });
  }
  assert.equal(countRows(engine, TAG_HISTORY), 2 * (keys.length - 128));
  const reader = readerOf(engine);
  for (const [at, text] of ["first", "second", "third"].entries()) {
    for (const key of keys) {
      const found = reader.getAt(key, toRevision(at + 1));
      assert.ok(found.type === "found");
      assert.deepEqual(found.record.value, bytes(text));
    }
  }
});

test("a scan at a recent revision skips the keys that were deleted before it", async () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  const keys = Array.from({ length: VERSIONS }, (_, at) => `lock/${at}`);
  applyAll(state, ...keys.flatMap((key) => [put(key, ""), remove(key)]));
  applyAll(state, put("lock/holder", ""), put("lock/waiter", ""));
  const { revision } = state.summary;
  applyAll(state, remove("lock/holder"), put("lock/newcomer", ""));
  const steps = countSteps(engine);
  const page = await readerOf(engine).scan({ ...EVERYTHING, revision });
  assert.ok(page.type === "page");
  const found = page.rows.map(({ key }) => Buffer.from(key).toString());
  assert.deepEqual(found, ["lock/holder", "lock/waiter"]);
  assert.ok(steps() <= STEPS_MAX, `${steps()} steps`);
});

test("a historical scan doesn't yield more often because the history has many segments", async () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine, { ...STATE_MACHINE_DEFAULTS, historySegmentBytes: 1 });
  applyAll(state, put("old", "v"));
  const keys = Array.from({ length: 1000 }, (_, at) => `key ${at}`);
  applyAll(state, ...keys.flatMap((key) => [put(key, "v"), remove(key)]));
  assert.ok(storedSegments(engine).length > 64);
  let turns = 0;
  const defer = async (): Promise<void> => void turns++;
  const reader = new EngineReader(engine, { ...READER_DEFAULTS, recentEventBytes: 0, defer });
  const page = await reader.scan({ ...EVERYTHING, revision: toRevision(1) });
  assert.ok(page.type === "page" && page.rows.length === 1);
  const turnsMax = (2 * countRows(engine, TAG_HISTORY)) / READER_DEFAULTS.rowsPerSlice;
  assert.ok(turns <= turnsMax, `${turns} turns`);
});
