import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { bytes, ORIGIN, put, readerOf, remove, termAt } from "../../../testing/mvcc/state.ts";
import {
  type Command,
  encodeCommand,
  type RetryableCommand,
  TAG_IDEMPOTENCY,
  tagRange,
  toRevision,
} from "../../kv/index.ts";
import { toLogIndex } from "../../raft/index.ts";
import { SnapshotImport } from "../snapshot/import.ts";
import { STATE_MACHINE_DEFAULTS, StateMachine } from "../state-machine.ts";
import { EXPIRED_PER_WRITE_MAX } from "./pending-idempotency.ts";

const LIMITS = { recordsMax: 3, recordMsMax: 1000 };
const options = { ...STATE_MACHINE_DEFAULTS, idempotency: LIMITS };

function markOf(name: string): { readonly id: Uint8Array; readonly fingerprint: Uint8Array } {
  return {
    id: bytes(name.padEnd(16)),
    fingerprint: bytes("the same request"),
  };
}

function once(name: string, command: Command): Command {
  return {
    type: "idempotent",
    mark: markOf(name),
    command: command as RetryableCommand,
  };
}

interface Timed {
  readonly command: Command;
  readonly atMs: number;
}

/**
 * Applies commands in one batch.
 * @returns their results
 */
function applyAt(state: StateMachine, ...commands: readonly Timed[]): readonly unknown[] {
  const first = state.summary.appliedIndex + 1;
  const entries = commands.map(({ command, atMs }, at) => {
    const header = { origin: ORIGIN, sequence: first + at, timestampMs: atMs };
    const index = toLogIndex(first + at);
    const data = encodeCommand(header, command);
    return { index, term: termAt(first + at), type: "command", data } as const;
  });
  return state.apply(entries, ORIGIN).proposalResults.map(({ result }) => result);
}

function now(command: Command): Timed {
  return { command, atMs: 5000 };
}

function repeated(revision: number, record = 0): unknown {
  return {
    type: "repeated",
    revision,
    record,
  };
}

test("a write with an idempotency key takes effect once, even if repeated in one batch", () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine, options);
  const write = now(once("k", put("a", "1")));
  const created = { type: "put", revision: 1, created: true };
  assert.deepEqual(applyAt(state, write, write), [created, repeated(1)]);
  applyAt(state, now(put("a", "2")));
  const restarted = StateMachine.open(engine, options);
  assert.deepEqual(applyAt(restarted, write), [repeated(2)]);
  assert.equal(restarted.summary.revision, 2);
});

test("a retry after a snapshot is not applied again", () => {
  const state = StateMachine.open(new MemoryEngine(), options);
  const write = now(once("k", put("a", "1")));
  applyAt(state, write);
  const source = state.exportSnapshot();
  const engine = new MemoryEngine();
  const target = new SnapshotImport(engine, source.metadata);
  for (let chunk = source.next(); chunk !== null; chunk = source.next()) {
    assert.ok(target.write(chunk));
  }
  source.close();
  assert.ok(target.finish() !== null);
  assert.deepEqual(applyAt(StateMachine.open(engine, options), write), [repeated(1)]);
});

test("a write that fails its condition is recorded under its idempotency key, but a transaction conflict isn't", () => {
  const state = StateMachine.open(new MemoryEngine(), options);
  const onlyNew = { ...put("a", "2"), condition: { type: "absent" } } as Command;
  applyAt(state, now(put("a", "1")), now(once("rejected", onlyNew)), now(remove("a")));
  assert.deepEqual(applyAt(state, now(once("rejected", onlyNew))), [repeated(2)]);
  const range = { start: bytes("b"), end: null };
  const guarded = (keys: number): Command => ({
    ...{ type: "transaction", keysMax: 9, bytesMax: 99 },
    comparisons: [{ range, target: "value", holds: true, keys, revision: toRevision(2) }],
    success: [{ type: "put", key: bytes("b"), value: bytes("1"), returnsPrevious: false }],
    failure: [],
  });
  const conflict = { type: "failed", code: "CONFLICT", revision: 2, current: 0 };
  const changed = { type: "transaction", revision: 3, succeeded: true, changes: 1 };
  const [first, second] = [guarded(1), guarded(0)].map((one) => now(once("txn", one)));
  assert.ok(first !== undefined && second !== undefined);
  assert.deepEqual(applyAt(state, first, second, second), [conflict, changed, repeated(3, 1)]);
});

test("once a rejection is recorded under an idempotency key, a later write with that key takes no effect", () => {
  const state = StateMachine.open(new MemoryEngine(), options);
  const reject: Command = { type: "reject", code: "LEASE_NOT_FOUND" };
  const rejected = { type: "failed", code: "LEASE_NOT_FOUND", revision: 0, current: 0 };
  assert.deepEqual(applyAt(state, now(once("k", reject)), now(once("k", put("a", "1")))), [
    rejected,
    repeated(0),
  ]);
});

test("the oldest idempotency records are evicted by count and by age", () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine, options);
  const write = (name: string, atMs: number): Timed => ({
    command: once(name, put(name, "1")),
    atMs,
  });
  const isRepeated = (at: StateMachine, name: string, atMs: number): boolean =>
    JSON.stringify(applyAt(at, write(name, atMs))).includes("repeated");
  // Records "a" and "b" share a storage block. The next two writes evict only "a".
  applyAt(state, write("a", 5000), write("b", 5000));
  applyAt(state, write("c", 5001), write("d", 5001));
  assert.deepEqual(
    ["b", "c", "d"].map((name) => isRepeated(state, name, 5001)),
    [true, true, true],
  );
  const restarted = StateMachine.open(engine, options);
  assert.equal(isRepeated(restarted, "a", 5001), false);
  assert.equal(isRepeated(restarted, "c", 5001), true);
  // A leader whose clock is behind doesn't set the replicated clock back.
  applyAt(restarted, write("e", 6002), write("f", 4000));
  assert.deepEqual(
    ["e", "f"].map((name) => isRepeated(restarted, name, 0)),
    [true, true],
  );
  applyAt(restarted, write("g", 9000));
  const rows = engine.iterate(tagRange(TAG_IDEMPOTENCY));
  assert.equal(rows.next(100).length, 1);
  rows.close();
});

test("one write reads and expires only a few idempotency records, even among thousands", () => {
  const engine = new MemoryEngine();
  const settings = { ...options, idempotency: { recordsMax: 5000, recordMsMax: 1000 } };
  const state = StateMachine.open(engine, settings);
  const write = (number: number, atMs: number): Timed => ({
    command: once(`${number}`, put("a", `${number}`)),
    atMs,
  });
  const numbers = Array.from({ length: 4000 }, (_, number) => number);
  applyAt(state, ...numbers.map((number) => write(number, 5000)));
  const reader = readerOf(engine);
  for (const number of [0, 31, 32, 3999]) {
    const record = reader.idempotencyRecord(number);
    assert.deepEqual(record?.id, markOf(`${number}`).id);
    assert.equal(record?.result.revision, number + 1);
  }
  assert.equal(reader.idempotencyRecord(4000), undefined);
  const rows = engine.iterate(tagRange(TAG_IDEMPOTENCY));
  assert.ok(rows.next(1000).every(({ value }) => value.length < 4096));
  rows.close();
  applyAt(state, write(4000, 9000));
  const [kept, forgotten] = [EXPIRED_PER_WRITE_MAX, EXPIRED_PER_WRITE_MAX - 1];
  assert.deepEqual(applyAt(state, write(kept, 9000)), [repeated(4001, kept)]);
  assert.notDeepEqual(applyAt(state, write(forgotten, 9000)), [repeated(4001, forgotten)]);
});

test("one client's flood doesn't evict the idempotency records of a quiet client", () => {
  const engine = new MemoryEngine();
  const idempotency = { recordsMax: 256, recordMsMax: 1000, shareRecords: 32 };
  const write = (name: string): Timed => now(once(name, put("a", "1")));
  const quiet = Array.from({ length: 32 }, (_, at) => write(`quiet ${at}`));
  let state = StateMachine.open(engine, { ...options, idempotency });
  const results = applyAt(state, ...quiet);
  for (let at = 0; at < 1000; at += 1) {
    if (at === 500) state = StateMachine.open(engine, { ...options, idempotency });
    applyAt(state, write(`flood ${at}`));
  }
  const numbers = applyAt(state, ...quiet).map((result) => Object(result).record);
  const reader = readerOf(engine);
  assert.deepEqual(
    numbers.map((number) => reader.idempotencyRecord(number)?.result),
    results,
  );
  const [oldest, latest] = applyAt(state, write("flood 0"), write("flood 999"));
  assert.deepEqual([Object(oldest).type, Object(latest).type], ["put", "repeated"]);
});
