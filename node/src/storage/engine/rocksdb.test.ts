import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { mkdtemp } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { Worker } from "node:worker_threads";
import { testEngineContract } from "../../../testing/mvcc/engine-contract.ts";
import { StorageError } from "../../mvcc/errors.ts";
import { addon } from "../../native/index.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "./rocksdb.ts";

function makeDirectory(): Promise<string> {
  return mkdtemp(join(tmpdir(), "kvcluster-rocksdb-"));
}

async function tempDirectory(context: TestContext): Promise<string> {
  const directory = await makeDirectory();
  context.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

testEngineContract("rocksdb", async (body) => {
  const directory = await makeDirectory();
  try {
    const engine = await RocksEngine.open(directory, ROCKS_DEFAULTS);
    try {
      body(engine);
    } finally {
      await engine.close();
    }
  } finally {
    rmSync(directory, { recursive: true });
  }
});

const ROWS = 20_000;
const SMALL = { ...ROCKS_DEFAULTS, memtableBytes: 256 * 1024, cacheBytes: 64 * 1024 };

function rowKey(n: number): Uint8Array {
  return Buffer.from(`key ${n.toString().padStart(6, "0")}`);
}

function rowValue(n: number): Uint8Array {
  return Buffer.from(`value of ${n}. `.repeat(8));
}

function read(engine: RocksEngine, n: number): Uint8Array | undefined {
  const [value] = engine.getMany([rowKey(n)]);
  return value && Buffer.from(value);
}

async function fill(directory: string): Promise<void> {
  const engine = await RocksEngine.open(directory, SMALL);
  const batch = engine.createBatch();
  for (let n = 0; n < ROWS; n += 1) {
    batch.put(rowKey(n), rowValue(n));
    if (n % 100 === 99) engine.write(batch, { sync: false });
  }
  await engine.close();
}

test("opening a RocksDB directory a second time fails with an error that explains why", async (context) => {
  const directory = await tempDirectory(context);
  const engine = await RocksEngine.open(directory, ROCKS_DEFAULTS);
  try {
    await assert.rejects(
      RocksEngine.open(directory, ROCKS_DEFAULTS),
      (error) => error instanceof StorageError && error.code === "LOCKED",
    );
  } finally {
    await engine.close();
  }
});

test("flipped bytes in a table file cause an error that names the file, never wrong data", async (t) => {
  const directory = await tempDirectory(t);
  await fill(directory);
  const tables = readdirSync(directory).filter((name) => name.endsWith(".sst"));
  assert.ok(tables.length > 0, "the test needs rows in table files");
  for (const name of tables) damage(join(directory, name));
  // Damage in a table's index or footer may already be found when the directory is opened.
  const opened = await RocksEngine.open(directory, SMALL).catch((error: unknown) => error);
  if (!(opened instanceof RocksEngine)) {
    assertNamesTable(opened, tables);
    return;
  }
  try {
    let rejected = 0;
    for (let n = 0; n < ROWS; n += 97) {
      try {
        assert.deepEqual(read(opened, n), rowValue(n));
      } catch (error) {
        assertNamesTable(error, tables);
        rejected += 1;
      }
    }
    assert.ok(rejected > 10, `only ${rejected} reads met the damage`);
    const rows = opened.iterate({ start: Uint8Array.of(0), end: Uint8Array.of(255) });
    assert.throws(
      () => {
        for (let n = 0; n < ROWS; n += 1) rows.next(1000);
      },
      (error) => {
        assertNamesTable(error, tables);
        return true;
      },
    );
    rows.close();
  } finally {
    await opened.close();
  }
});

/** Flips a bit in every second block of a file's first half, which holds data, not the index. */
function damage(path: string): void {
  const bytes = readFileSync(path);
  for (let at = 1000; at < bytes.length / 2; at += 8 * 1024) bytes[at] = (bytes[at] ?? 0) ^ 0x10;
  writeFileSync(path, bytes);
}

function assertNamesTable(error: unknown, tables: readonly string[]): void {
  assert.ok(error instanceof StorageError, String(error));
  assert.equal(error.code, "CORRUPT");
  assert.ok(
    tables.some((name) => error.message.includes(name)),
    error.message,
  );
}

test("a missing or truncated table file is found when the directory is opened", async (context) => {
  for (const spoil of [
    (path: string): void => rmSync(path),
    (path: string): void => {
      writeFileSync(path, readFileSync(path).subarray(0, statSync(path).size - 100));
    },
  ]) {
    const directory = await tempDirectory(context);
    await fill(directory);
    const [table = ""] = readdirSync(directory).filter((name) => name.endsWith(".sst"));
    spoil(join(directory, table));
    await assert.rejects(RocksEngine.open(directory, SMALL), (error) => {
      assertNamesTable(error, [table]);
      return true;
    });
  }
});

test("a database can switch between level and universal compaction", async (t) => {
  const directory = await tempDirectory(t);
  for (const [round, compaction] of (["level", "universal", "level"] as const).entries()) {
    const engine = await RocksEngine.open(directory, { ...SMALL, compaction });
    try {
      const batch = engine.createBatch();
      for (let n = round; n < ROWS; n += 3) {
        batch.put(rowKey(n), rowValue(n));
        if (n % 100 === 99) engine.write(batch, { sync: false });
      }
      engine.write(batch, { sync: false });
      for (let n = 0; n < ROWS; n += 1) {
        const expected = n % 3 <= round ? rowValue(n) : undefined;
        assert.deepEqual(read(engine, n), expected, `row ${n} in round ${round}`);
      }
    } finally {
      await engine.close();
    }
  }
});

test("a second thread that attaches by handle reads what the first thread writes", async (context) => {
  const directory = await tempDirectory(context);
  const engine = await RocksEngine.open(directory, ROCKS_DEFAULTS);
  try {
    const batch = engine.createBatch();
    batch.put(Uint8Array.of(1), Uint8Array.of(42));
    engine.write(batch, { sync: false });
    const reader = await RocksEngine.attach(directory, engine.handle);
    assert.equal(reader.getMany([Uint8Array.of(1)])[0]?.[0], 42);
    batch.put(Uint8Array.of(1), Uint8Array.of(43));
    assert.throws(() => reader.write(batch, { sync: false }), /only the thread that opened/);
    await reader.close();
    assert.throws(() => reader.getMany([Uint8Array.of(1)]), /closed/);
    assert.equal(engine.getMany([Uint8Array.of(1)])[0]?.[0], 42, "the owner is still open");
    assert.equal(await readInThread(directory, engine.handle), 42);
  } finally {
    await engine.close();
  }
  assert.throws(() => engine.getMany([Uint8Array.of(1)]), /closed/);
});

function readInThread(directory: string, handle: bigint): Promise<unknown> {
  const url = new URL("./rocksdb.ts", import.meta.url).href;
  const source = `
    import { parentPort, workerData } from "node:worker_threads";
    const { RocksEngine } = await import(workerData.url);
    const engine = await RocksEngine.attach(workerData.directory, workerData.handle);
    parentPort.postMessage(engine.getMany([Uint8Array.of(1)])[0][0]);
    await engine.close();`;
  const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(source)}`), {
    workerData: { url, directory, handle },
  });
  return new Promise((resolve, reject) => {
    let response: unknown;
    worker.once("message", (message) => {
      response = message;
    });
    worker.once("error", reject);
    worker.once("exit", () => resolve(response));
  });
}

test("a process can exit with an open RocksDB iterator", async (context) => {
  const program = `
    const { RocksEngine, ROCKS_DEFAULTS } = await import(process.argv[1]);
    const engine = await RocksEngine.open(process.argv[2], ROCKS_DEFAULTS);
    const range = { start: Buffer.of(1), end: Buffer.of(2), sharesMemory: true };
    globalThis.rows = engine.iterate(range);`;
  const args = [import.meta.resolve("./rocksdb.ts"), await tempDirectory(context)];
  const { status, stderr } = spawnSync(process.execPath, ["--eval", program, ...args]);
  assert.equal(status, 0, `${stderr}`);
});

test("a read of cached rows reports a miss for a row on the disk, and never a wrong value", async (context) => {
  const directory = await tempDirectory(context);
  await fill(directory);
  const engine = await RocksEngine.open(directory, { ...SMALL, cacheBytes: 8 * 1024 * 1024 });
  let misses = 0;
  for (let n = 0; n < ROWS; n += 97) {
    const cold = engine.getCached([rowKey(n)]);
    if (cold === null) misses += 1;
    else assert.deepEqual(Buffer.from(cold[0] ?? ""), rowValue(n));
    read(engine, n);
    assert.deepEqual(Buffer.from(engine.getCached([rowKey(n)])?.[0] ?? ""), rowValue(n));
    assert.equal(engine.getCached([rowKey(ROWS + n)])?.[0], undefined);
  }
  await engine.close();
  // Without the add-on, every row is read from the disk.
  assert.equal(misses > 100, addon.storage !== null);
});
