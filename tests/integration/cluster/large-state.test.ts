/** Tests behavior that appears only in a large state, at the smallest size that shows it. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { globSync, mkdtempSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { toRevision } from "../../../node/src/kv/index.ts";
import { EngineReader, SnapshotImport, StateMachine } from "../../../node/src/mvcc/index.ts";
import { READER_DEFAULTS } from "../../../node/src/mvcc/read/range-scanner.ts";
import { addon } from "../../../node/src/native/index.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "../../../node/src/storage/engine/rocksdb.ts";
import { applyAll, bytes, EVERYTHING, put, remove } from "../../../node/testing/mvcc/state.ts";
import { draw } from "../../budget.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const KEYS = 60_000;
const keyOf = (number: number): string => `k${String(number).padStart(6, "0")}`;

async function openEngine(t: TestContext, memtableBytes = 2 ** 26): Promise<RocksEngine> {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-large-state-"));
  const options = { ...ROCKS_DEFAULTS, memtableBytes, cacheBytes: 2 ** 20, hasLargeMerges: true };
  const engine = await RocksEngine.open(directory, options);
  t.after(() => engine.close().then(() => rmSync(directory, { recursive: true })));
  return engine;
}

function fill(engine: RocksEngine, valueBytes: number): StateMachine {
  const state = StateMachine.open(engine);
  for (let from = 0; from < KEYS; from += 1000) {
    const keys = Array.from({ length: 1000 }, (_, at) => keyOf(from + at));
    applyAll(state, ...keys.map((key) => put(key, key.padEnd(valueBytes))));
  }
  return state;
}

function deleteAll(state: StateMachine): void {
  const range = { start: bytes("k"), end: bytes("l") };
  applyAll(state, { type: "deleteRange", ...range, keysMax: KEYS, bytesMax: 2 ** 24 });
}

function deleteEach(state: StateMachine): void {
  applyAll(state, ...Array.from({ length: KEYS }, (_, at) => remove(keyOf(at))));
}

function bytesOf(engine: RocksEngine, pattern: string): number {
  const files = globSync(join(engine.path, pattern));
  return files.reduce((sum, path) => sum + statSync(path).size, 0);
}

if (addon.storage !== null) {
  test("reads yield to other work while they skip deleted keys", async (t) => {
    const engine = await openEngine(t);
    const state = fill(engine, 0);
    deleteEach(state);
    const live = ["a", "b", keyOf(511), keyOf(1024), keyOf(30_000), "z"];
    const rewrite = (): void => {
      for (let n = 0; n < 600; n += 1)
        applyAll(state, ...[...live, "c"].map((key) => put(key, "")), remove("c"));
    };
    rewrite();
    let pauses = 0;
    const defer = async (): Promise<void> => {
      if (pauses++ === 0) rewrite();
    };
    const reader = new EngineReader(engine, { ...READER_DEFAULTS, defer });
    const pausing = async <T>(read: () => Promise<T>): Promise<T> => {
      pauses = 0;
      const result = await read();
      assert.ok(pauses >= 8, `${pauses} pauses`);
      return result;
    };
    const keysOf = (rows: readonly { key: Uint8Array }[]) =>
      rows.map(({ key }) => `${Buffer.from(key)}`);
    const page = await pausing(() => reader.scan(EVERYTHING));
    assert.deepEqual(page.type === "page" && keysOf(page.rows), live);
    assert.deepEqual(keysOf(await pausing(() => reader.sizes(EVERYTHING, 100))), live);
    const count = { ...EVERYTHING, revision: state.summary.revision, limit: 1, countMax: 100 };
    assert.partialDeepStrictEqual(await pausing(() => reader.scan(count)), { count: live.length });
  });

  test("listing keys skips large deleted ranges in RocksDB's table files without having to yield the event loop", async (t) => {
    const engine = await openEngine(t);
    const state = fill(engine, 0);
    // Flush first, because RocksDB only seeks past deleted rows outside the tombstone's memtable.
    engine.suggestFlush();
    await eventually("the keys are in a table file", () => bytesOf(engine, "*.sst") > 0);
    for (let at = 0; at < KEYS; at += 10_000) {
      const range = { start: bytes(keyOf(at)), end: bytes(keyOf(at + 10_000)) };
      applyAll(state, { type: "deleteRange", ...range, keysMax: KEYS, bytesMax: 2 ** 24 });
    }
    applyAll(state, put(keyOf(30_000), ""));
    const defer = () => assert.fail("the list took more than one time slice");
    const page = await new EngineReader(engine, { ...READER_DEFAULTS, defer }).scan(EVERYTHING);
    assert.equal(page.type === "page" && page.rows.length, 1);
  });

  const deletions = [1000, 2000].flatMap((size) =>
    [deleteAll, deleteEach].map((deletes) => [size, deletes] as const),
  );
  for (const [valueBytes, deleteKeys] of draw(deletions, 4)) {
    test(`an idle store frees the disk space of ${valueBytes}-byte values after a deletion (${deleteKeys.name}) and a compaction`, async (t) => {
      const engine = await openEngine(t);
      const state = fill(engine, valueBytes);
      deleteKeys(state);
      applyAll(state, { type: "compact", revision: toRevision(state.summary.revision) });
      while (state.isCompactionPending) state.removeCompacted();
      const isFree = () => bytesOf(engine, "*.{sst,log}") < (KEYS * valueBytes) / 10;
      await eventually("the space is free", isFree);
    });
  }

  test("keys that come from the disk are returned in order", async (t) => {
    const engine = await openEngine(t);
    fill(engine, 300);
    engine.suggestFlush();
    await eventually("the rows are in table files", () => bytesOf(engine, "*.log") === 0);
    for (const path of globSync(join(engine.path, "*.sst"))) {
      execFileSync("dd", [`if=${path}`, "iflag=nocache", "count=0", "status=none"]);
    }
    for (let round = 0; round < 20; round += 1) {
      const numbers = Array.from({ length: 64 }, (_, at) => (63 - at) * 1000 + round * 50);
      const rows = engine.getMany(numbers.map((number) => bytes(`\x02${keyOf(number)}`)));
      assert.deepEqual(
        rows.map((row) => row && `${Buffer.from(row.subarray(-300))}`.trim()),
        numbers.map((number) => (number < KEYS ? keyOf(number) : undefined)),
      );
    }
  });

  test("an imported snapshot is written directly to RocksDB table files, bypassing the write-ahead log", async (t) => {
    const snapshot = fill(await openEngine(t), 300).exportSnapshot();
    const engine = await openEngine(t, 2 ** 24);
    const imported = new SnapshotImport(engine, snapshot.metadata);
    for (let chunk = snapshot.next(); chunk !== null; chunk = snapshot.next()) {
      assert.ok(imported.write(chunk));
      assert.equal(bytesOf(engine, "*.log"), 0);
    }
    snapshot.close();
    assert.equal(imported.finish()?.keys, KEYS);
    assert.ok(globSync(join(engine.path, "*.sst")).length > 8);
    assert.ok(bytesOf(engine, "*") < 1.3 * KEYS * 350);
  });

  test("RocksDB's manifest doesn't grow with the writes", async (t) => {
    const memtableBytes = 256 * 1024;
    const engine = await openEngine(t, memtableBytes);
    const batch = engine.createBatch();
    for (let n = 0; n < 400; n += 1) {
      batch.put(Buffer.alloc(4096, 1), Buffer.alloc(memtableBytes / 4));
      engine.write(batch, { sync: false });
    }
    await engine.close();
    assert.ok(bytesOf(engine, "MANIFEST-*") < 2 * memtableBytes);
  });
}
