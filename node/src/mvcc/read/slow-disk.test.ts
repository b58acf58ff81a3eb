/** Tests reads from a disk that takes milliseconds for each row, as when nothing is cached. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { bytes, commandEntry, ORIGIN, put, readerOf } from "../../../testing/mvcc/state.ts";
import { StateMachine } from "../state-machine.ts";

const ROW_MS = 2;
const KEYS = 500;
/** The longest that one database call may block, well below the 100 ms heartbeat interval. */
const ENGINE_CALL_MS_MAX = 50;

class SlowEngine extends MemoryEngine {
  longestMs = 0;

  override getMany(
    keys: readonly Uint8Array[],
    msMax: number = Number.POSITIVE_INFINITY,
  ): readonly (Uint8Array | undefined)[] {
    const inTime = keys.slice(0, Math.max(1, msMax / ROW_MS));
    this.longestMs = Math.max(this.longestMs, inTime.length * ROW_MS);
    return super.getMany(inTime);
  }
}

for (const { size, length } of [
  { size: "small", length: 10 },
  { size: "large", length: 2_000 },
]) {
  test(`reading many ${size} values from a slow disk never blocks the event loop for long at a time`, async () => {
    const engine = new SlowEngine();
    const state = StateMachine.open(engine);
    const keys = Array.from({ length: KEYS }, (_, n) => `key ${n}`).sort();
    const value = "x".repeat(length);
    state.apply(
      keys.map((key, at) => commandEntry(1 + at, put(key, value))),
      ORIGIN,
    );
    engine.longestMs = 0;
    const reader = readerOf(engine);
    let found = 0;
    while (found < KEYS) {
      const records = reader.getMany(keys.slice(found).map(bytes));
      for (const record of records) assert.equal(record?.value.length, length);
      found += records.length;
    }
    const everything = { start: new Uint8Array(0), end: new Uint8Array(0) };
    const limits = { limit: KEYS, bytesMax: 1e9, countMax: 0 };
    const page = await reader.scan({ ...everything, ...limits, revision: null, keysOnly: false });
    assert.ok(page.type === "page" && page.rows.length === KEYS);
    assert.ok(engine.longestMs <= ENGINE_CALL_MS_MAX, `${engine.longestMs} ms in one step`);
  });
}
