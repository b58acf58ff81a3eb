/**
 * Fills RocksDB by writing its table files directly, as CockroachDB and TiKV install snapshots. The
 * rows bypass the write-ahead log and the memtables, and are written once instead of twice. Other
 * threads build and sync the files. Needs the native add-on. It throws RocksDB's own errors.
 */
import { join } from "node:path";
import type { EngineLoader } from "../../mvcc/index.ts";
import type { StorageAddon, Table } from "../../native/index.ts";

/** The name of unfinished table files. RocksDB ignores them until they're moved into place. */
const TABLE_FILE = "LOADING";
/** Maximum unfinished table files: one is built while the previous one is being synced. */
const PENDING_TABLES_MAX = 2;
const LENGTH_BYTES = 4;
const NO_ROWS: Buffer<ArrayBuffer> = Buffer.alloc(0);

interface Target {
  readonly path: string;
  /** Returns the handle of the database. Throws if it's closed. */
  readonly handle: () => bigint;
  /** The total size of rows at which a table file is finished. */
  readonly tableBytes: number;
}

export class RocksLoader implements EngineLoader {
  readonly #native: StorageAddon;
  readonly #target: Target;
  /** The table files that are still being built or synced, oldest first. */
  readonly #pending: Table[] = [];
  #tables = 0;
  /** The packed rows of the next file. */
  #rows = NO_ROWS;
  #bytes = 0;

  constructor(native: StorageAddon, target: Target) {
    this.#native = native;
    this.#target = target;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    const { tableBytes } = this.#target;
    const rowBytes = 2 * LENGTH_BYTES + key.length + value.length;
    if (this.#bytes + rowBytes > tableBytes) this.#startTable();
    if (this.#rows.length < rowBytes) this.#replaceRows(Math.max(rowBytes, tableBytes));
    this.#append(key);
    this.#append(value);
    // Flush a row larger than a table file at once, so that its copies don't pile up in memory.
    if (rowBytes > tableBytes) this.finish();
  }

  finish(): void {
    this.#startTable();
    this.#replaceRows(0);
    this.#ingestAllBut(0);
  }

  /** Abandons the rows that aren't in the database yet. */
  close(): void {
    for (const table of this.#pending.splice(0)) this.#native.closeTable(table);
    this.#replaceRows(0);
  }

  #append(item: Uint8Array): void {
    const at = this.#rows.writeInt32LE(item.length, this.#bytes);
    this.#rows.set(item, at);
    this.#bytes = at + item.length;
  }

  #replaceRows(bytes: number): void {
    // Free the old buffer now instead of waiting for the garbage collector.
    if (this.#rows.length > 0) this.#rows.buffer.transfer(0);
    this.#rows = bytes === 0 ? NO_ROWS : Buffer.allocUnsafeSlow(bytes);
    this.#bytes = 0;
  }

  #startTable(): void {
    if (this.#bytes === 0) return;
    this.#ingestAllBut(PENDING_TABLES_MAX - 1);
    const { path, handle } = this.#target;
    this.#tables += 1;
    const file = Buffer.from(join(path, `${TABLE_FILE}-${this.#tables}`));
    this.#pending.push(
      this.#native.writeTable(handle(), file, this.#rows.subarray(0, this.#bytes)),
    );
    this.#bytes = 0;
  }

  #ingestAllBut(count: number): void {
    for (const table of this.#pending.slice(0, Math.max(0, this.#pending.length - count))) {
      this.#native.ingestTable(this.#target.handle(), table);
      this.#pending.shift();
    }
  }
}
