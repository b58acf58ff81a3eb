import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../testing/mvcc/memory-engine.ts";
import {
  applyAll,
  bytes,
  commandEntry,
  configurationEntry,
  members,
  noopEntry,
  ORIGIN,
  put,
  readerOf,
  remove,
} from "../../testing/mvcc/state.ts";
import { type Command, type ImportStep, toRevision } from "../kv/index.ts";
import { type Entry, toLogIndex } from "../raft/index.ts";
import { StorageError } from "./errors.ts";
import {
  blankStats,
  encodeStats,
  HASH_CHECKPOINT_ENTRIES,
  HASH_CHECKPOINTS_MAX,
  STATS_KEY,
} from "./meta.ts";
import { STATE_MACHINE_DEFAULTS, StateMachine } from "./state-machine.ts";

function open(): { readonly engine: MemoryEngine; readonly state: StateMachine } {
  const engine = new MemoryEngine();
  return { engine, state: StateMachine.open(engine) };
}

function entriesUpTo(from: number, to: number, make: (index: number) => Entry): Entry[] {
  return Array.from({ length: to - from + 1 }, (_, at) => make(from + at));
}

function isCorrupt(pattern: RegExp) {
  return (error: unknown) =>
    error instanceof StorageError && error.code === "CORRUPT" && pattern.test(error.message);
}

test("a blank state is at index 0 and knows no members", () => {
  const { state } = open();
  assert.deepEqual(state.summary, {
    appliedIndex: 0,
    appliedTerm: 0,
    revision: 0,
    compactRevision: 0,
    keys: 0,
    leases: 0,
    leaseClockMs: 0,
    hash: 0,
    checkpoint: null,
    settings: { featureVersion: 1, sealingKey: null },
  });
  assert.deepEqual(state.configuration, { members: [] });
  assert.equal(state.configurationIndex, 0);
});

test("entries must follow the applied index without a gap, a repeat or an older term", () => {
  const { state } = open();
  state.apply(entriesUpTo(1, 150, noopEntry), ORIGIN);
  for (const index of [150, 152]) {
    assert.throws(() => state.apply([noopEntry(index)], ORIGIN), /cannot follow applied entry 150/);
  }
  const older = { ...noopEntry(151), term: noopEntry(1).term };
  assert.throws(() => state.apply([older], ORIGIN), /term 1 cannot follow/);
});

test("applying log entries returns results only for the commands that this process proposed", () => {
  const { state } = open();
  const { proposalResults } = state.apply(
    [commandEntry(1, put("a", "1"), ORIGIN), commandEntry(2, put("a", "2"), ORIGIN + 1)],
    ORIGIN,
  );
  assert.deepEqual(proposalResults, [
    { sequence: 1, result: { type: "put", revision: 1, created: true } },
  ]);
});

test("commands that are applied together see each other's effects, even in ranges", () => {
  const { state } = open();
  const commands: Command[] = [
    put("a", "1"),
    put("b", "1"),
    { type: "deleteRange", start: bytes("a"), end: bytes("b"), keysMax: 1, bytesMax: 2 ** 24 },
    { ...put("a", "2"), condition: { type: "absent" } } as Command,
    { type: "deleteRange", start: bytes("a"), end: bytes(""), keysMax: 1, bytesMax: 2 ** 24 },
    remove("a"),
    remove("a"),
  ];
  const { proposalResults, summary } = state.apply(
    commands.map((command, at) => commandEntry(at + 1, command)),
    ORIGIN,
  );
  assert.deepEqual(
    proposalResults.map(({ result }) => result),
    [
      { type: "put", revision: 1, created: true },
      { type: "put", revision: 2, created: true },
      { type: "deleted", revision: 3, count: 1 },
      { type: "put", revision: 4, created: true },
      { type: "failed", code: "RANGE_TOO_LARGE", revision: 4, current: 0 },
      { type: "deleted", revision: 5, count: 1 },
      { type: "deleted", revision: 5, count: 0 },
    ],
  );
  assert.equal(summary.keys, 1);
});

test("an entry that is not a known command is corruption, and nothing is applied", () => {
  const { engine, state } = open();
  const good = commandEntry(1, put("a", "1"));
  const bad: Entry = { ...commandEntry(2, put("b", "1")), data: Uint8Array.of(1, 99) };
  assert.throws(() => state.apply([good, bad], ORIGIN), isCorrupt(/log entry 2 of term 1/));
  assert.equal(StateMachine.open(engine).summary.appliedIndex, 0);
});

test("the Raft configuration is stored with the index of the entry that set it", () => {
  const { engine, state } = open();
  state.apply([configurationEntry(1, members(1)), noopEntry(2)], ORIGIN);
  const { hash } = state.summary;
  state.apply([configurationEntry(3, members(1, 2))], ORIGIN);
  assert.notEqual(state.summary.hash, hash, "a configuration counts into the hash");
  for (const known of [state, StateMachine.open(engine)]) {
    assert.deepEqual(known.configuration, members(1, 2));
    assert.equal(known.configurationIndex, 3);
  }
});

test("synced state survives a crash that loses all unsynced writes", () => {
  const { engine, state } = open();
  state.apply([commandEntry(1, put("a", "1"))], ORIGIN);
  state.sync();
  const synced = state.summary;
  state.apply([commandEntry(2, put("a", "2"))], ORIGIN);
  assert.deepEqual(StateMachine.open(engine.crash(0)).summary, synced);
});

test("every replica records its state hash at the same indexes, and keeps the latest", () => {
  const { engine, state } = open();
  const last = HASH_CHECKPOINT_ENTRIES * (HASH_CHECKPOINTS_MAX + 2);
  state.apply([commandEntry(1, put("a", "1"))], ORIGIN);
  const { hash } = state.summary;
  for (let from = 2; from <= last; from += 8192) {
    state.apply(entriesUpTo(from, Math.min(last, from + 8191), noopEntry), ORIGIN);
  }
  const verify = (index: number, expected: number): unknown => {
    const next = state.summary.appliedIndex + 1;
    const command: Command = { type: "verifyHash", index, hash: expected };
    return state.apply([{ ...commandEntry(next, command), term: noopEntry(next).term }], ORIGIN)
      .divergence;
  };
  assert.deepEqual(state.summary.checkpoint, { index: last, hash });
  assert.equal(verify(last, hash), null);
  assert.deepEqual(verify(last, hash ^ 1), { index: last, expected: hash ^ 1, actual: hash });
  assert.equal(verify(last - 1, hash ^ 1), null, "no checkpoint: no verdict");
  assert.equal(verify(HASH_CHECKPOINT_ENTRIES * 2, hash ^ 1), null, "forgotten: no verdict");
  const oldest = HASH_CHECKPOINT_ENTRIES * 3;
  assert.notEqual(verify(oldest, hash ^ 1), null);
  const reopened = StateMachine.open(engine);
  assert.deepEqual(reopened.summary, state.summary);
});

test("metadata that does not match the data is reported as corruption on opening", () => {
  const stats = {
    ...blankStats(),
    revision: toRevision(1),
    appliedIndex: toLogIndex(9),
    batches: 1,
  };
  const spoilt: readonly [RegExp, (engine: MemoryEngine) => void][] = [
    [/can't be decoded/, (engine) => engine.overwrite(STATS_KEY, Uint8Array.of(1, 2))],
    [/format 9/, (engine) => engine.overwrite(STATS_KEY, Uint8Array.of(9))],
    [/the last event has revision 2/, (engine) => engine.overwrite(STATS_KEY, encodeStats(stats))],
    [
      /part of the state is missing: found 1 of 2 batches up to entry 9/,
      (engine) => engine.overwrite(STATS_KEY, encodeStats({ ...stats, batches: 2 })),
    ],
    [
      /not in order/,
      (engine) => {
        const removedRevision = toRevision(1);
        engine.overwrite(STATS_KEY, encodeStats({ ...stats, removedRevision }));
      },
    ],
  ];
  for (const [pattern, spoil] of spoilt) {
    const { engine, state } = open();
    state.apply([commandEntry(1, put("a", "1")), commandEntry(2, put("b", "1"))], ORIGIN);
    spoil(engine);
    assert.throws(() => StateMachine.open(engine), isCorrupt(pattern));
  }
});

test("a state with rows but no metadata is rejected as an unfinished import", () => {
  const engine = new MemoryEngine();
  engine.overwrite(Uint8Array.of(2, 1), Uint8Array.of(1));
  assert.throws(() => StateMachine.open(engine), isCorrupt(/has data but no applied index/));
});

test("the state machine asks for a background disk sync after a set number of bytes written since the last sync", () => {
  const engine = new MemoryEngine();
  const options = { ...STATE_MACHINE_DEFAULTS, writeBackBytes: 10_000 };
  const state = StateMachine.open(engine, options);
  const value = "x".repeat(4_000);
  const applyPut = (index: number): void => {
    state.apply([commandEntry(index, put(`key ${index}`, value))], ORIGIN);
  };
  for (const index of [1, 2]) applyPut(index);
  assert.equal(state.isWriteBackDue, false);
  applyPut(3);
  assert.equal(state.isWriteBackDue, true);
  const done: unknown[] = [];
  state.writeBack((error) => done.push(error));
  assert.deepEqual(done, [undefined]);
  assert.equal(state.isWriteBackDue, false);
  assert.equal(engine.unsyncedBatches, 3, "it promises nothing");
  for (const index of [4, 5, 6]) applyPut(index);
  assert.equal(state.isWriteBackDue, true);
  state.sync();
  assert.equal(state.isWriteBackDue, false);
});

/** Returns a state in which an import stored a large value, deleted it and stored it again. */
function reloaded(): ReturnType<typeof open> {
  const { engine, state } = open();
  const revisions = { modRevision: toRevision(5), createRevision: toRevision(5) };
  const record = { key: bytes("a"), ...revisions, lease: 0n, value: new Uint8Array(5000) };
  const steps: readonly ImportStep[] = [
    { type: "begin", source: "etcd" },
    { type: "rebase", revision: toRevision(10) },
    ...[1, 0, 1].map((version) => ({ type: "load", changes: [{ ...record, version }] }) as const),
    { type: "finish" },
  ];
  applyAll(
    state,
    ...steps.map((step, at) => ({ type: "import", run: "", sequence: at + 1, step }) as const),
  );
  return { engine, state };
}

test("a key that an import wrote a second time is still readable at a past revision after it's deleted", () => {
  const { engine, state } = reloaded();
  applyAll(state, remove("a"));
  assert.equal(readerOf(engine).getAt(bytes("a"), toRevision(10)).type, "found");
});

test("a compaction keeps the current value of a key that an import wrote, deleted and wrote again", () => {
  const { engine, state } = reloaded();
  while (state.isCompactionPending) state.removeCompacted();
  assert.equal(readerOf(engine).getAt(bytes("a"), null).type, "found");
});
