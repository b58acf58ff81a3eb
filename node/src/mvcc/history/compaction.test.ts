/** Tests what compactions leave of the events and the history, and how both are split up. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { drawCommand, drawFrom } from "../../../testing/kv/random-command.ts";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { ReferenceState } from "../../../testing/mvcc/reference-state.ts";
import {
  applyAll,
  assertReadsAsModel,
  bytes,
  commandEntry,
  ORIGIN,
  put,
  readerOf,
  remove,
} from "../../../testing/mvcc/state.ts";
import {
  type Command,
  decodeEventBlock,
  decodeEventKey,
  decodeHistoryKey,
  type HistoryPosition,
  TAG_EVENT,
  TAG_HISTORY,
  TAG_LEASE,
  TAG_META,
  tagRange,
  toRevision,
} from "../../kv/index.ts";
import type { Entry } from "../../raft/index.ts";
import type { EngineRange, EngineRow } from "../engine.ts";
import { STATE_MACHINE_DEFAULTS, StateMachine } from "../state-machine.ts";
import { historySegmentsAfter } from "./segments.ts";

/** Returns the numbers from `first` to `last`. */
function numbers(first: number, last: number): readonly number[] {
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}

function putsOf(key: string, from: number, to: number): Entry[] {
  return numbers(from, to).map((index) => commandEntry(index, put(key, `${index}`)));
}

function rowsIn(engine: MemoryEngine, range: EngineRange): readonly EngineRow[] {
  const rows = engine.iterate(range);
  const found = rows.next(100_000);
  rows.close();
  return found;
}

type BlockEvent = ReturnType<typeof decodeEventBlock>[number];

/** Returns the stored events, grouped by block. */
function eventBlocks(engine: MemoryEngine): readonly (readonly BlockEvent[])[] {
  return rowsIn(engine, tagRange(TAG_EVENT)).map(({ key, value }) => {
    const events = decodeEventBlock(value);
    const { revision, sub } = decodeEventKey(key);
    const { revision: lastRevision, sub: lastSub } = events.at(-1) ?? {};
    assert.deepEqual({ revision, sub }, { revision: lastRevision, sub: lastSub });
    return events;
  });
}

function eventRevisions(engine: MemoryEngine): readonly number[] {
  return eventBlocks(engine).flatMap((events) => events.map(({ revision }) => revision));
}

/** Applies entries in groups of `portion`, each as one write batch. */
function applyIn(state: StateMachine, portion: number, entries: readonly Entry[]): void {
  for (let from = 0; from < entries.length; from += portion) {
    state.apply(entries.slice(from, from + portion), ORIGIN);
  }
}

function historyKeys(engine: MemoryEngine): readonly HistoryPosition[] {
  return rowsIn(engine, tagRange(TAG_HISTORY)).map(({ key }) => decodeHistoryKey(key));
}

test("a compaction completes, or is redone, after a crash at any point", () => {
  const outcomes = new Set<string>();
  for (let kept = 0; kept <= 4; kept += 1) {
    const engine = new MemoryEngine();
    const state = StateMachine.open(engine);
    applyIn(state, 1, putsOf("a", 1, 20));
    applyAll(state, { type: "compact", revision: toRevision(15) });
    state.sync();
    state.removeCompacted();
    const survivor = engine.crash(Math.min(kept, engine.unsyncedBatches));
    const reopened = StateMachine.open(survivor);
    outcomes.add(`${reopened.isCompactionPending} ${eventRevisions(survivor).length}`);
    reopened.removeCompacted();
    assert.equal(reopened.isCompactionPending, false);
    assert.deepEqual(eventRevisions(survivor), numbers(15, 20));
    for (const revision of [15, 19, 20]) {
      assert.equal(readerOf(survivor).getAt(bytes("a"), toRevision(revision)).type, "found");
    }
  }
  assert.deepEqual([...outcomes].toSorted(), ["false 6", "true 20", "true 6"]);
});

/** Disable packing, so that each superseded record has a row whose key shows its segment. */
const UNPACKED = { ...STATE_MACHINE_DEFAULTS, packedChangesMax: 0 };
const HISTORY_SEGMENTS = { ...UNPACKED, historySegmentRevisions: 5 };

test("a compaction deletes the history segments that no remaining revision needs", () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine, HISTORY_SEGMENTS);
  applyIn(state, 4, putsOf("a", 1, 20));
  const removed: { readonly start: Uint8Array; readonly end: Uint8Array }[] = [];
  const deleteRange = engine.deleteRange.bind(engine);
  engine.deleteRange = (start, end) => {
    removed.push({ start, end });
    deleteRange(start, end);
  };
  const historySegmentsLeft = (): readonly number[] => [
    ...new Set(historyKeys(engine).map(({ segment }) => segment)),
  ];
  assert.deepEqual(historySegmentsLeft(), [16, 11, 6, 1]);
  for (const [compactRevision, segments] of [
    [4, [16, 11, 6, 1]],
    [5, [16, 11, 6]],
    [14, [16, 11]],
    [19, [16]],
    [20, []],
  ] as const) {
    applyAll(state, { type: "compact", revision: toRevision(compactRevision) });
    state.removeCompacted();
    assert.deepEqual(historySegmentsLeft(), segments, `compacted at ${compactRevision}`);
    const firstOfBlock = compactRevision - ((compactRevision - 1) % 4);
    assert.deepEqual(eventRevisions(engine), numbers(firstOfBlock, 20));
    const reader = readerOf(engine);
    for (let revision = compactRevision; revision <= 20; revision += 1) {
      const found = reader.getAt(bytes("a"), toRevision(revision));
      assert.equal(found.type === "found" && found.record.modRevision, revision);
    }
  }
  assert.equal(StateMachine.open(engine, HISTORY_SEGMENTS).summary.revision, 20);
  const what = "events and packed records each time, and segments where one ended";
  assert.equal(removed.length, 14, what);
  removed.sort((one, other) => Buffer.compare(one.start, other.start));
  for (const [at, { start }] of removed.entries()) {
    const before = removed[at - 1]?.end ?? Uint8Array.of();
    assert.ok(Buffer.compare(before, start) <= 0, "ranges do not overlap");
  }
  state.apply(putsOf("a", state.summary.appliedIndex + 1, state.summary.appliedIndex + 1), ORIGIN);
  assert.deepEqual(historySegmentsLeft(), [21], "the next history begins a segment");
});

test("a history segment that one compaction had to keep is deleted by the next", () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine, HISTORY_SEGMENTS);
  const next = (command: Command): void => {
    applyAll(state, command);
    while (state.isCompactionPending) state.removeCompacted();
  };
  for (let n = 0; n < 5; n += 1) next(put("a", `${n}`));
  next(put("begins a segment and supersedes nothing", ""));
  next({ type: "compact", revision: toRevision(5) });
  next(remove("a"));
  next({ type: "compact", revision: toRevision(7) });
  assert.deepEqual(historyKeys(engine), []);
  assert.equal(readerOf(engine).getAt(bytes("a"), toRevision(7)).type, "absent");
});

test("the watch events of one applied batch are stored in order in one row, or in several rows if the batch is large", () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  state.apply([commandEntry(1, put("a", "1")), commandEntry(2, put("b", "1"))], ORIGIN);
  const everything = new Uint8Array(0);
  state.apply(
    [
      commandEntry(3, put("b", "2")),
      commandEntry(4, {
        type: "deleteRange",
        start: everything,
        end: everything,
        keysMax: 9,
        bytesMax: 2 ** 24,
      }),
    ],
    ORIGIN,
  );
  const shown = eventBlocks(engine).map((events) =>
    events.map(
      ({ revision, sub, type, key, previousRevision }) =>
        `${revision}.${sub} ${type} ${Buffer.from(key)} after ${previousRevision}`,
    ),
  );
  assert.deepEqual(shown, [
    ["1.0 put a after 0", "2.0 put b after 0"],
    ["3.0 put b after 2"],
    ["4.0 delete a after 1", "4.1 delete b after 3"],
  ]);
  state.apply(putsOf("k".repeat(1000), 5, 204), ORIGIN);
  const many = eventBlocks(engine).slice(3);
  assert.deepEqual(
    many.flat().map(({ revision }) => revision),
    numbers(5, 204),
  );
  const sizes = many.map((events) => events.length);
  assert.ok(
    sizes.every((size) => size * 1000 <= STATE_MACHINE_DEFAULTS.eventBlockBytes) &&
      sizes.length === 4,
    `${sizes}`,
  );
});

test("a compaction to just before the latest write leaves little old history on disk, and the next one deletes it", () => {
  for (let puts = 2000; puts < 2500; puts += 100) {
    const engine = new MemoryEngine();
    const state = StateMachine.open(engine, { ...UNPACKED, historySegmentBytes: 1_000 });
    const overwrite = (): void => applyAll(state, put("a", "x".repeat(300)));
    const compactBehindWrite = (): void => {
      const revision = toRevision(state.summary.revision);
      overwrite();
      applyAll(state, { type: "compact", revision });
      while (state.isCompactionPending) state.removeCompacted();
    };
    for (let n = 0; n < puts; n += 1) overwrite();
    compactBehindWrite();
    assert.ok(historyKeys(engine).length <= puts / 16 + 2, `after ${puts} puts`);
    compactBehindWrite();
    assert.ok(historyKeys(engine).length <= 4, `after ${puts} puts and two compactions`);
  }
});

test("the MVCC history is divided into size-limited segments that survive a restart and never split a revision", () => {
  const engine = new MemoryEngine();
  const options = { ...UNPACKED, historySegmentBytes: 1_000 };
  const state = StateMachine.open(engine, options);
  const value = "x".repeat(300);
  const overwrite = (on: StateMachine, key: string): void => {
    applyAll(on, put(key, value));
  };
  for (let n = 0; n < 8; n += 1) overwrite(state, "a");
  assert.deepEqual([...new Set(historyKeys(engine).map(({ segment }) => segment))], [8, 5, 1]);
  const reopened = StateMachine.open(engine, options);
  overwrite(reopened, "a");
  assert.equal(historyKeys(engine)[0]?.segment, 8);
  for (const key of ["b", "c", "d", "e", "f", "g"]) overwrite(reopened, key);
  const everything = new Uint8Array(0);
  reopened.apply(
    [
      commandEntry(16, {
        type: "deleteRange",
        start: everything,
        end: everything,
        keysMax: 9,
        bytesMax: 2 ** 24,
      }),
    ],
    ORIGIN,
  );
  const { revision } = reopened.summary;
  const newest = historyKeys(engine).filter((location) => location.revision === revision);
  assert.equal(newest.length, 7, "a tombstone of each key");
  assert.equal(new Set(newest.map(({ segment }) => segment)).size, 1);
  overwrite(reopened, "a");
  overwrite(reopened, "a");
  assert.equal(historyKeys(engine)[0]?.segment, revision + 1, "which had filled its segment");
});

test("a history that is never compacted has few segments", () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine, HISTORY_SEGMENTS);
  for (let from = 1; from <= 20_000; from += 1000) {
    state.apply(putsOf("a", from, from + 999), ORIGIN);
  }
  const rows = engine.iterate(tagRange(TAG_HISTORY));
  const segments = [...historySegmentsAfter("memory", rows, toRevision(0))];
  rows.close();
  assert.ok(segments.length > 20 && segments.length < 50, `${segments.length} segments`);
});

/** Counts all rows except those of metadata and leases. */
function countRows(engine: MemoryEngine): number {
  return rowsIn(engine, { start: Uint8Array.of(TAG_META + 1), end: Uint8Array.of(TAG_LEASE) })
    .length;
}

test("compaction removes everything that no read can reach", async () => {
  const draw = drawFrom(seededRandom(300));
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine, HISTORY_SEGMENTS);
  const model = new ReferenceState();
  const apply = (command: Command): void => {
    model.apply(command, commandEntry(state.summary.appliedIndex + 1, command));
    applyAll(state, command);
  };
  for (let count = 0; count < 350; count += 1) apply(drawCommand(draw, model.revision));
  const empty = new Uint8Array(0);
  apply({ type: "deleteRange", start: empty, end: empty, keysMax: 99, bytesMax: 2 ** 24 });
  apply(put("b", "last"));
  apply({ type: "compact", revision: state.summary.revision });
  assert.ok(countRows(engine) > 100, "there is something to remove");
  while (state.isCompactionPending) state.removeCompacted();
  assert.equal(countRows(engine), 2, "the record and its event, where a watch may still start");
  await assertReadsAsModel(draw, engine, model);
});
