/**
 * Fills RocksDB by writing its table files directly, as CockroachDB and TiKV install snapshots. The
 * rows bypass the write-ahead log and the memtables, and are written once instead of twice. Other
 * threads build and sync the files. Needs the native add-on. It throws RocksDB's own errors.
 */
import { join } from "node:path";
import type { EngineLoader } from "../../mvcc/index.ts";
import type { StorageAddon, Table } from "../../native/index.ts";

/** RocksDB ignores files whose names aren't its own, and moves these when they're complete. */
const TABLE_FILE = "LOADING";
/** One file is built while the one before it waits for the disk. */
const PENDING_TABLES_MAX = 2;
const LENGTH_BYTES = 4;
const NO_ROWS: Buffer<ArrayBuffer> = Buffer.alloc(0);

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
  /** Oldest first. */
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
    // Several copies of such a row would exceed the memory for write buffers.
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
    // Frees it now, instead of at some later collection.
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
