import assert from "node:assert/strict";
import { test } from "node:test";
import { isLong } from "../../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { drawCommand, drawFrom, HARD_KEYS } from "../../../testing/kv/random-command.ts";
import { InterleavedEngine } from "../../../testing/mvcc/interleaved-engine.ts";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { ReferenceState } from "../../../testing/mvcc/reference-state.ts";
import {
  applyAll,
  assertSame,
  bytes,
  commandEntry,
  EVERYTHING,
  groupingOf,
  put,
  readerOf,
  remove,
} from "../../../testing/mvcc/state.ts";
import { type Revision, toRevision } from "../../kv/index.ts";
import type { GetResult, ScanRequest, ScanResult } from "../../replica/index.ts";
import { StorageError } from "../errors.ts";
import { STATE_MACHINE_DEFAULTS, StateMachine } from "../state-machine.ts";
import { READER_DEFAULTS } from "./range-scanner.ts";
import { EngineReader } from "./state-reader.ts";

/** Asserts that a response matches the model, or that its revision was compacted meanwhile. */
function assertRight(
  response: GetResult | ScanResult,
  asked: { readonly revision: Revision; readonly highest: Revision; readonly lowest: Revision },
  expected: () => unknown,
): void {
  if (response.type !== "failed") {
    const { revision: _delivered, ...rest } = response;
    assertSame(rest, expected());
  } else if (response.code === "REVISION_COMPACTED") {
    assert.ok(asked.revision < asked.lowest, `${asked.revision} was never compacted`);
  } else {
    assert.ok(asked.revision > asked.highest, `${asked.revision} was there all the time`);
  }
}

test("reads return correct results even if writes and compactions happen while they are in progress", async () => {
  const outcomes = new Set<string>();
  for (let seed = 1; seed <= (isLong ? 60 : 10); seed += 1) {
    const draw = drawFrom(seededRandom(seed));
    const engine = new MemoryEngine();
    // For even seeds, store almost every old version in its own row instead of a shared one.
    const packedChangesMax = seed % 2 === 0 ? draw(2) : STATE_MACHINE_DEFAULTS.packedChangesMax;
    const state = StateMachine.open(engine, { ...STATE_MACHINE_DEFAULTS, packedChangesMax });
    // The model keeps its whole history, because the contents of a revision never change.
    const model = new ReferenceState();
    const work = (): void => {
      for (let n = draw(6); n > 0; n -= 1) {
        const command = drawCommand(draw, model.revision);
        model.apply(command, commandEntry(state.summary.appliedIndex + 1, command));
        applyAll(state, command);
      }
      if (draw(2) === 0) state.removeCompacted();
    };
    const reader = readerOf(new InterleavedEngine(engine, work));
    for (let round = 0; round < 40; round += 1) {
      work();
      const revision = toRevision(Math.max(0, model.revision + 2 - draw(12)));
      const highest = model.revision;
      const key = HARD_KEYS[draw(HARD_KEYS.length)] ?? bytes("a");
      const isLatest = draw(3) === 0;
      const response = reader.getAt(key, isLatest ? null : revision);
      const readAt = isLatest ? response.revision : revision;
      const lowest = model.compactRevision;
      outcomes.add(response.type === "failed" ? response.code : response.type);
      assertRight(response, { revision: readAt, highest, lowest }, () =>
        past(model, () => model.getAt(key, readAt)),
      );
      assert.ok(!isLatest || readAt >= highest, `read ${readAt}, which was not the latest`);
      const whole = { ...EVERYTHING, revision: draw(3) === 0 ? null : revision };
      const request = round % 2 === 0 ? whole : groupingOf(whole, seed + round);
      const highestBefore = model.revision;
      const page = await reader.scan(request);
      const seen = page.type === "page" ? page.revision : revision;
      outcomes.add(page.type === "failed" ? page.code : page.type);
      assertRight(
        page,
        { revision: seen, highest: highestBefore, lowest: model.compactRevision },
        () => past(model, () => model.scan({ ...request, revision: seen })),
      );
    }
  }
  assert.deepEqual([...outcomes].toSorted(), [
    "REVISION_COMPACTED",
    "REVISION_IN_FUTURE",
    "absent",
    "found",
    "page",
  ]);
});

/** Reads from the reference model, even before its compact revision. */
function past(model: ReferenceState, read: () => GetResult | ScanResult): unknown {
  const { compactRevision } = model;
  model.compactRevision = toRevision(0);
  const { revision: _delivered, ...rest } = read();
  model.compactRevision = compactRevision;
  return rest;
}

test("pages that are read at the first page's revision form a consistent result", async () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  const keys = Array.from({ length: 50 }, (_, n) => `key/${String(n).padStart(2, "0")}`);
  applyAll(state, ...keys.map((key) => put(key, "old")));
  const reader = readerOf(engine);
  const found: string[] = [];
  let request: ScanRequest = { ...EVERYTHING, limit: 7 };
  for (;;) {
    const page = await reader.scan(request);
    assert.ok(page.type === "page");
    for (const { key, record } of page.rows) {
      found.push(`${Buffer.from(key)}=${Buffer.from(record.value)}`);
    }
    // Between pages, overwrite keys, delete keys, and add new keys in the middle.
    applyAll(state, put("key/30", "new"), remove("key/40"), put("key/35a", "new"), put("a", "b"));
    const last = page.rows.at(-1);
    if (!page.more || last === undefined) break;
    request = {
      ...request,
      start: Buffer.concat([last.key, bytes("\0")]),
      revision: page.revision,
    };
  }
  assert.deepEqual(
    found,
    keys.map((key) => `${key}=old`),
  );
});

test("a page ends at its byte limit, but has at least one row", async () => {
  const engine = new MemoryEngine();
  applyAll(StateMachine.open(engine), put("a", "x".repeat(50)), put("b", "y"), put("c", "z"));
  const reader = readerOf(engine);
  const keysOf = async (request: Partial<ScanRequest>): Promise<unknown> => {
    const page = await reader.scan({ ...EVERYTHING, ...request });
    assert.ok(page.type === "page");
    return [page.rows.map(({ key }) => Buffer.from(key).toString()), page.more, page.count];
  };
  assert.deepEqual(await keysOf({ bytesMax: 1 }), [["a"], true, 0]);
  assert.deepEqual(await keysOf({ bytesMax: 53 }), [["a", "b"], true, 0]);
  assert.deepEqual(await keysOf({ bytesMax: 55 }), [["a", "b", "c"], false, 0]);
  assert.deepEqual(await keysOf({ bytesMax: 3, keysOnly: true }), [["a", "b", "c"], false, 0]);
  assert.deepEqual(await keysOf({ limit: 0, countMax: 2 }), [[], true, 2]);
  assert.deepEqual(await keysOf({ limit: 1, countMax: 9 }), [["a"], true, 3]);
});

test("a scan seeks past a key's long history instead of reading every version", async () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine, { ...STATE_MACHINE_DEFAULTS, packedChangesMax: 0 });
  const versions = 5000;
  applyAll(state, put("a", "first"));
  applyAll(state, ...Array.from({ length: versions }, (_, n) => put("b", `${n}`)));
  applyAll(state, put("c", "last"));
  const counting = new InterleavedEngine(engine);
  const reader = readerOf(counting);
  const middle = toRevision(versions / 2);
  const page = await reader.scan({ ...EVERYTHING, revision: middle });
  assert.ok(page.type === "page");
  assert.deepEqual(
    page.rows.map(({ record }) => Buffer.from(record.value).toString()),
    ["first", `${versions / 2 - 2}`],
  );
  assert.ok(counting.rowsRead < 300, `${counting.rowsRead} rows read`);
  const before = counting.rowsRead;
  assert.equal(reader.getAt(bytes("b"), middle).type, "found");
  const what =
    "the stats, the history segment, two steps back, the nearest newer version, and the version";
  assert.equal(counting.rowsRead - before, 6, what);
});

test("a scan with a delimiter seeks past each group instead of reading its keys", async () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  const directories = ["a/", "b//", "c"];
  const names = directories.flatMap((directory) =>
    Array.from({ length: 1000 }, (_, n) => `${directory}${n}${directory === "c" ? "" : "/x"}`),
  );
  applyAll(state, ...names.map((name) => put(name, "old")), put("d", "old"));
  applyAll(state, ...names.map((name) => put(name, "new")), remove("d"));
  const counting = new InterleavedEngine(engine);
  const reader = readerOf(counting);
  const grouping = { delimiter: bytes("/"), prefixBytes: 0 };
  const request = { ...EVERYTHING, end: bytes("c"), keysOnly: true, grouping };
  for (const revision of [null, toRevision(names.length + 1)]) {
    const before = counting.rowsRead;
    const page = await reader.scan({ ...request, revision });
    assert.ok(page.type === "page");
    const shown = page.groups.map((group) => Buffer.from(group).toString());
    assert.deepEqual([shown, page.rows.length, page.more], [["a/", "b/"], 0, false]);
    assert.ok(counting.rowsRead - before < 60, `${counting.rowsRead - before} rows read`);
  }
});

test("a scan yields to the event loop between time slices", async () => {
  const engine = new MemoryEngine();
  const puts = Array.from({ length: 1000 }, (_, n) => put(`${n}`, "v"));
  applyAll(StateMachine.open(engine), ...puts);
  let turns = 0;
  const reader = new EngineReader(engine, {
    ...READER_DEFAULTS,
    rowsPerSlice: 100,
    defer: async () => {
      turns += 1;
    },
  });
  await reader.scan(EVERYTHING);
  assert.ok(turns >= 9 && turns <= 21, `${turns} turns`);
});

test("a closed reader rejects new reads, and ends running scans", async () => {
  const engine = new MemoryEngine();
  applyAll(StateMachine.open(engine), put("a", "1"), put("b", "2"), put("c", "3"), put("d", "4"));
  const gate = Promise.withResolvers<void>();
  const reader = new EngineReader(engine, {
    ...READER_DEFAULTS,
    rowsPerSlice: 2,
    defer: () => gate.promise,
  });
  const scan = reader.scan(EVERYTHING);
  const closed = reader.close();
  gate.resolve();
  await assert.rejects(scan, /the reader is closed/);
  await closed;
  assert.throws(() => reader.getMany([bytes("a")]), /the reader is closed/);
  assert.throws(() => reader.getAt(bytes("a"), toRevision(1)), /the reader is closed/);
});

test("an undecodable row is reported as corruption, with the directory and the key", async () => {
  const engine = new MemoryEngine("/data/state");
  applyAll(StateMachine.open(engine), put("kk", "1"), put("kk", "2"));
  const reader = readerOf(engine);
  const stored = Uint8Array.of(2, ...bytes("kk"));
  const isCorrupt = (error: unknown): boolean =>
    error instanceof StorageError &&
    error.code === "CORRUPT" &&
    error.message.includes("/data/state: row 026b6b can't be decoded");
  for (const damaged of [
    Uint8Array.of(),
    Uint8Array.of(9),
    bytes("\x01\x02"),
    bytes("\x01\x01x"),
  ]) {
    engine.overwrite(stored, damaged);
    assert.throws(() => reader.getMany([bytes("kk")]), isCorrupt);
    assert.throws(() => reader.getAt(bytes("kk"), toRevision(2)), isCorrupt);
    await assert.rejects(reader.scan(EVERYTHING), isCorrupt);
  }
});
