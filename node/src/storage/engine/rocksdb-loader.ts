/**
 * Fills RocksDB by writing its table files directly, as CockroachDB and TiKV install snapshots. The
 * rows bypass the write-ahead log and the memtables, and are written once instead of twice. Needs
 * the native add-on. It throws RocksDB's own errors.
 */
import { join } from "node:path";
import type { EngineLoader } from "../../mvcc/index.ts";
import type { StorageAddon, Table } from "../../native/index.ts";

/** RocksDB ignores files whose names aren't its own, and moves this one when it's complete. */
const TABLE_FILE = "LOADING";

interface Target {
  readonly path: string;
  /** Returns the handle of the database. Throws if it's closed. */
  readonly handle: () => bigint;
  /** Size of the rows at which a file ends. */
  readonly tableBytes: number;
}

export class RocksLoader implements EngineLoader {
  readonly #native: StorageAddon;
  readonly #target: Target;
  #table: Table | null = null;
  #bytes = 0;

  constructor(native: StorageAddon, target: Target) {
    this.#native = native;
    this.#target = target;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    const { path, handle, tableBytes } = this.#target;
    this.#table ??= this.#native.createTable(handle(), Buffer.from(join(path, TABLE_FILE)));
    this.#native.addToTable(this.#table, key, value);
    this.#bytes += key.length + value.length;
    if (this.#bytes >= tableBytes) this.finish();
  }

  finish(): void {
    if (this.#table !== null) this.#native.ingestTable(this.#target.handle(), this.#table);
    this.close();
  }

  /** Closes the file that is being written. Its rows are lost. */
  close(): void {
    if (this.#table !== null) this.#native.closeTable(this.#table);
    this.#table = null;
    this.#bytes = 0;
  }
}
