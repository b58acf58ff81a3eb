/**
 * A process that applies puts to a state until it's killed: `node state-writer.test-kit.ts
 * DIRECTORY`. Entry n writes the key n, so after a crash every key up to the applied index must be
 * there. It reports `recovered n` once it has checked that, then `synced n` or `written n` after
 * each batch.
 */

import type { Engine } from "../../../node/src/mvcc/index.ts";
import { STATE_MACHINE_DEFAULTS, StateMachine } from "../../../node/src/mvcc/state-machine.ts";
import { ROCKS_DEFAULTS } from "../../../node/src/storage/engine/rocksdb.ts";
import { RocksDirectories } from "../../../node/src/storage/engine/rocksdb-directories.ts";
import { bytes, commandEntry, ORIGIN, put } from "../../../node/testing/mvcc/state.ts";

const MIB = 1_048_576;
/** With these settings, RocksDB starts a new WAL file after each MiB. */
const ROCKS = { ...ROCKS_DEFAULTS, memtableBytes: 4 * MIB };
const OPTIONS = { ...STATE_MACHINE_DEFAULTS, writeBackBytes: MIB / 4 };
const ENTRIES_OF_BATCH = 50;
const BATCHES_BETWEEN_SYNCS = 150;
const VALUE = "v".repeat(200);

function report(text: string): void {
  process.stdout.write(`${text}\n`);
}

function fail(error: unknown): never {
  report(`failed ${error instanceof Error ? error.message : error}`);
  process.exit(1);
}

/** Numbers of keys that are missing although their entries were applied. */
function findMissing(engine: Engine, applied: number): readonly number[] {
  const numbers = Array.from({ length: applied }, (_, at) => at + 1);
  const rows = engine.getMany(numbers.map((n) => Buffer.concat([Uint8Array.of(2), bytes(`${n}`)])));
  return numbers.filter((_, at) => rows[at] === undefined);
}

async function write(engine: Engine): Promise<void> {
  const state = StateMachine.open(engine, OPTIONS);
  const missing = findMissing(engine, state.summary.appliedIndex);
  if (missing.length > 0) throw new Error(`${missing.length} keys from ${missing[0]} are missing`);
  report(`recovered ${state.summary.appliedIndex}`);
  for (let batch = 1; ; batch += 1) {
    const next = state.summary.appliedIndex + 1;
    const entries = Array.from({ length: ENTRIES_OF_BATCH }, (_, at) =>
      commandEntry(next + at, put(`${next + at}`, VALUE)),
    );
    state.apply(entries, ORIGIN);
    if (state.isWriteBackDue) {
      await new Promise<void>((resolve) => {
        state.writeBack((error) => (error === undefined ? resolve() : fail(error)));
      });
    }
    const isSynced = batch % BATCHES_BETWEEN_SYNCS === 0;
    if (isSynced) state.sync();
    report(`${isSynced ? "synced" : "written"} ${state.summary.appliedIndex}`);
  }
}

const [directory = ""] = process.argv.slice(2);
new RocksDirectories(directory, ROCKS, fail).open("state-1", (engine) => {
  write(engine).catch(fail);
});
