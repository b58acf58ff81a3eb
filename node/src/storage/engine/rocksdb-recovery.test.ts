// Evidence for docs/adr/0001-segmented-log.md: why the Raft log is not kept in RocksDB.

import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { copyOpenDatabase } from "../../../testing/storage/open-database.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "./rocksdb.ts";

const BATCHES = 200;

function keyOf(index: number): Uint8Array {
  return new TextEncoder().encode(`entry ${String(index).padStart(6, "0")}`);
}

function keysOf(engine: RocksEngine): number {
  const rows = engine.iterate({ start: Uint8Array.of(0), end: Uint8Array.of(255) });
  let count = 0;
  for (;;) {
    const step = rows.next(100);
    if (step.length === 0) break;
    count += step.length;
  }
  rows.close();
  return count;
}

/** Writes synced data and copies the open directory, as kill -9 would leave it. */
async function writeSynced(directory: string, copy: string): Promise<void> {
  const engine = await RocksEngine.open(directory, ROCKS_DEFAULTS);
  for (let index = 1; index <= BATCHES; index += 1) {
    const batch = engine.createBatch();
    batch.put(keyOf(index), new Uint8Array(256).fill(index));
    engine.write(batch, { sync: true });
  }
  copyOpenDatabase(directory, copy);
  await engine.close();
}

function flipInTheMiddle(directory: string): void {
  const sizes = readdirSync(directory)
    .filter((name) => name.endsWith(".log"))
    .map((name) => ({ path: join(directory, name), bytes: readFileSync(join(directory, name)) }))
    .sort((a, b) => b.bytes.length - a.bytes.length);
  const log = sizes[0];
  assert.ok(log !== undefined && log.bytes.length > BATCHES * 256);
  const middle = Math.floor(log.bytes.length / 2);
  log.bytes[middle] = (log.bytes[middle] ?? 0) ^ 0x10;
  writeFileSync(log.path, log.bytes);
}

describe("how RocksDB recovers from a damaged write-ahead log with the options that the binding uses", () => {
  it("RocksDB silently loses all later synced writes after one flipped bit in its log", async () => {
    const parent = await mkdtemp(join(tmpdir(), "kv-wal-"));
    try {
      const directory = join(parent, "state");
      const copy = join(parent, "copy");
      await writeSynced(directory, copy);
      flipInTheMiddle(copy);
      const engine = await RocksEngine.open(copy, ROCKS_DEFAULTS);
      const kept = keysOf(engine);
      await engine.close();
      assert.ok(kept > 0 && kept < BATCHES * 0.6, `${kept} of ${BATCHES} are left`);
    } finally {
      await rm(parent, { recursive: true });
    }
  });
});
