/** A read of a corrupt row must fail. No read may return wrong data. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../testing/mvcc/memory-engine.ts";
import {
  applyAll,
  assertSame,
  bytes,
  EVERYTHING,
  put,
  readerOf,
  remove,
} from "../../testing/mvcc/state.ts";
import { toRevision } from "../kv/index.ts";
import { StorageError } from "./errors.ts";
import { StateMachine } from "./state-machine.ts";

const KEYS = ["a", "b", "c"].map(bytes);

/** Fills an engine with a few rows of each kind. */
function fill(engine: MemoryEngine): void {
  const state = StateMachine.open(engine);
  applyAll(state, put("a", "1"), put("b", "2"), put("a", "3"), put("c", "4"), remove("b"));
  // Create rows of packed history, and one row that holds a single old version.
  for (let n = 0; n < 5; n += 1) applyAll(state, put("a", `a${n}`), put("c", `c${n}`));
  applyAll(state, put("a", "8"), put("a", "9"));
}

/** Returns every possible read of the test state, keyed by a description. */
function reads(engine: MemoryEngine): ReadonlyMap<string, () => unknown> {
  const reader = readerOf(engine);
  const found = new Map<string, () => unknown>();
  for (const [n, key] of KEYS.entries()) found.set(`key ${n}`, () => reader.getMany([key]));
  for (const revision of [1, 2, 3, 4, 5, 6, 9, 14, 16].map(toRevision)) {
    for (const [n, key] of KEYS.entries()) {
      found.set(`key ${n} at ${revision}`, () => reader.getAt(key, revision));
    }
    found.set(`all at ${revision}`, () => reader.scan({ ...EVERYTHING, revision, countMax: 100 }));
  }
  return found;
}

async function responseOf(read: () => unknown): Promise<unknown> {
  try {
    return await read();
  } catch (error) {
    assert.ok(error instanceof StorageError && error.code === "CORRUPT", String(error));
    return "rejected";
  }
}

test("with any one row corrupt, every read returns correct data or fails", async () => {
  const sound = new MemoryEngine("sound");
  fill(sound);
  const rows = sound.approximateBytes();
  let rejected = 0;
  for (let row = 0; row < rows; row += 1) {
    const engine = new MemoryEngine("rotten");
    fill(engine);
    engine.corrupt((row + 0.5) / rows);
    for (const [what, read] of reads(engine)) {
      const response = await responseOf(read);
      if (response === "rejected") rejected += 1;
      else assertSame(response, await reads(sound).get(what)?.(), `${what}, row ${row}`);
    }
  }
  assert.ok(rejected > rows, `${rejected} reads rejected over ${rows} rows`);
});
