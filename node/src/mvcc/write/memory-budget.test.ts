/** Tests the memory use of applying commands, by the size of each engine read and write. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { bytes, commandEntry, ORIGIN, put, readerOf, remove } from "../../../testing/mvcc/state.ts";
import { type Command, toRevision } from "../../kv/index.ts";
import type { Entry } from "../../raft/index.ts";
import type { EngineBatch, WriteOptions } from "../engine.ts";
import { StateMachine } from "../state-machine.ts";

const MIB = 1_048_576;
const EVERYTHING = { start: new Uint8Array(0), end: new Uint8Array(0) };

const DELETION_BYTES_MAX = 2 ** 24;

function deleteAll(keysMax: number): Command {
  return { type: "deleteRange", ...EVERYTHING, keysMax, bytesMax: DELETION_BYTES_MAX };
}

/** An in-memory engine that records the size of its largest read and its largest write. */
class MeasuredEngine extends MemoryEngine {
  largestRead = 0;
  largestWrite = 0;

  override getMany(keys: readonly Uint8Array[]): readonly (Uint8Array | undefined)[] {
    const rows = super.getMany(keys);
    const total = rows.reduce((sum, row) => sum + (row?.length ?? 0), 0);
    this.largestRead = Math.max(this.largestRead, total);
    return rows;
  }

  override write(batch: EngineBatch, options: WriteOptions): void {
    this.largestWrite = Math.max(this.largestWrite, batch.bytes);
    super.write(batch, options);
  }

  forget(): void {
    this.largestRead = 0;
    this.largestWrite = 0;
  }
}

function open(): {
  readonly engine: MeasuredEngine;
  readonly state: StateMachine;
  readonly apply: (...commands: readonly Command[]) => ReturnType<StateMachine["apply"]>;
} {
  const engine = new MeasuredEngine();
  const state = StateMachine.open(engine);
  const apply = (...commands: readonly Command[]): ReturnType<StateMachine["apply"]> => {
    const first = state.summary.appliedIndex + 1;
    const entries: Entry[] = commands.map((command, at) => commandEntry(first + at, command));
    return state.apply(entries, ORIGIN);
  };
  return { engine, state, apply };
}

function keyOf(n: number): string {
  return `key ${String(n).padStart(6, "0")}`;
}

test("deletes and overwrites neither read nor copy large values, which stay readable", () => {
  const { engine, state, apply } = open();
  const large = "x".repeat(MIB);
  for (let n = 0; n < 30; n += 1) apply(put(keyOf(n), large));
  const { revision } = state.summary;
  engine.forget();
  apply(put(keyOf(0), "small"), ...Array.from({ length: 9 }, (_, n) => remove(keyOf(n + 1))));
  apply(deleteAll(30));
  assert.equal(state.summary.keys, 0);
  assert.ok(engine.largestRead < 10_000, `${engine.largestRead} bytes were read at once`);
  assert.ok(engine.largestWrite < 10_000, `${engine.largestWrite} bytes were written at once`);
  for (const n of [0, 1, 29]) {
    const found = readerOf(engine).getAt(bytes(keyOf(n)), revision);
    assert.equal(found.type === "found" && found.record.value.length, MIB);
  }
});

test("a long run of deletes reads its records in limited batches", () => {
  const { engine, state, apply } = open();
  const keys = Array.from({ length: 12_000 }, (_, n) => keyOf(n));
  for (let from = 0; from < keys.length; from += 4000) {
    apply(...keys.slice(from, from + 4000).map((key) => put(key, "x".repeat(1000))));
  }
  engine.forget();
  apply(...keys.map(remove));
  assert.equal(state.summary.keys, 0);
  assert.ok(engine.largestRead < 5 * MIB, `${engine.largestRead} bytes were read at once`);
});

test("a range delete that needs more than its budget is rejected and changes nothing", () => {
  const { engine, state, apply } = open();
  const longKey = (n: number): string => keyOf(n) + "k".repeat(4000);
  const count = Math.ceil(DELETION_BYTES_MAX / 2 / 4000);
  apply(...Array.from({ length: count }, (_, n) => put(longKey(n), "")));
  const before = state.summary;
  engine.forget();
  const [rejected] = apply(deleteAll(count)).proposalResults;
  const { revision } = before;
  assert.deepEqual(rejected?.result, {
    type: "failed",
    code: "RANGE_TOO_LARGE",
    revision,
    current: toRevision(0),
  });
  assert.deepEqual({ ...state.summary, appliedIndex: 0 }, { ...before, appliedIndex: 0 });
  const half = { start: bytes(longKey(0)), end: bytes(longKey(Math.floor(count / 2))) };
  const [deleted] = apply({
    type: "deleteRange",
    ...half,
    keysMax: count,
    bytesMax: DELETION_BYTES_MAX,
  }).proposalResults;
  assert.equal(deleted?.result.type, "deleted");
  assert.ok(engine.largestWrite < 1.5 * DELETION_BYTES_MAX);
});

test("a range delete of 6 MB of values writes less than 2 MiB to the database at a time", () => {
  const { engine, state, apply } = open();
  apply(...Array.from({ length: 6000 }, (_, n) => put(keyOf(n), "x".repeat(1000))));
  engine.forget();
  apply(deleteAll(6000));
  assert.equal(state.summary.keys, 0);
  assert.ok(engine.largestWrite < 2 * MIB, `${engine.largestWrite} bytes were written at once`);
});
