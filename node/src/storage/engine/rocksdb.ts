/**
 * The `Engine` on RocksDB, and the only file that uses the binding (npm `rocksdb`, an alias of
 * @nxtedition/rocksdb). It calls the native module directly, because the package's JavaScript is
 * built for callbacks and retains every iterator. One thread opens the directory and writes. Other
 * threads attach to its handle, only read, and must stop before the owner closes.
 *
 * Limitations of the binding:
 *
 *   - It can't disable the write-ahead log, flush, or sync only the log. `StateMachine.sync` writes
 *     a small synced batch instead, and rocksdb-wal.ts syncs the files in the background.
 *   - Recovery stops at the first damaged record of the write-ahead log, so the state may be older
 *     after a crash. The applied index shows that.
 *   - `decouplePartitionedFilters` and `walTotalSizeLimit` set the wrong fields. Don't use them.
 */
import { mkdirSync } from "node:fs";
import binding from "rocksdb/binding.js";
import type {
  Engine,
  EngineBatch,
  EngineIterator,
  EngineRange,
  EngineRow,
  WriteOptions,
} from "../../mvcc/index.ts";
import { corrupt, ITERATOR_BATCH_BYTES_MAX, StorageError } from "../../mvcc/index.ts";
import { RocksWal } from "./rocksdb-wal.ts";

type DatabaseContext = ReturnType<typeof binding.db_init>;
type BatchContext = ReturnType<typeof binding.batch_init>;
type IteratorContext = ReturnType<typeof binding.iterator_init>;

/** RocksDB's memory, threads and compaction style. */
export interface RocksOptions {
  /** Block cache, index and filter blocks included, so memory does not grow with the keys. */
  readonly cacheBytes: number;
  /** Four write buffers; RocksDB may use half as much again before it slows writers down. */
  readonly memtableBytes: number;
  /** Threads for flushes and compactions. */
  readonly backgroundThreads: number;
  /**
   * `level` keeps the files close to the size of the data. `universal` rewrites each row less
   * often, but needs more space for a while (docs/adr/0002-state-layout.md). A directory may
   * change.
   */
  readonly compaction: "level" | "universal";
}

export const ROCKS_DEFAULTS: RocksOptions = {
  cacheBytes: 16 * 1024 * 1024,
  memtableBytes: 32 * 1024 * 1024,
  backgroundThreads: 2,
  compaction: "level",
};

const EMPTY = new Uint8Array(0);
/** Sorts before all rows of the state, and is never read. */
const FILLER_KEY = Uint8Array.of(0);
const FILLER = new Uint8Array(256 * 1024);
/** As RocksDB's operator for adding wants it: 64 bits, little-endian. */
const ONE: Uint8Array = Uint8Array.of(1, 0, 0, 0, 0, 0, 0, 0);
const SYNC = { sync: true };
const NO_SYNC = { sync: false };

function codeOf(cause: unknown): string {
  return cause instanceof Error && "code" in cause && typeof cause.code === "string"
    ? cause.code
    : "";
}

/** RocksDB names the file in its message wherever it knows it. */
function toStorageError(path: string, attempted: string, cause: unknown): StorageError {
  const detail = cause instanceof Error ? cause.message : String(cause);
  const code = codeOf(cause);
  if (code === "LEVEL_CORRUPTION" || detail.startsWith("Corruption")) {
    return corrupt(path, `could not ${attempted}: ${detail}`, cause);
  }
  if (code === "LEVEL_LOCKED") {
    const message = `${path} is in use by another process: ${detail}`;
    return new StorageError("LOCKED", message, { cause });
  }
  if (/no space left|quota exceeded/i.test(detail)) {
    const message = `disk full: could not ${attempted} in ${path}: ${detail}`;
    return new StorageError("DISK_FULL", message, { cause });
  }
  return new StorageError("IO", `could not ${attempted} in ${path}: ${detail}`, { cause });
}

function openDatabase(context: DatabaseContext, options: object): Promise<void> {
  return new Promise((resolve, reject) => {
    // Attaching to an open database responds at once and never calls back.
    const columns = binding.db_open(context, options, (error) => {
      if (error) reject(error);
      else resolve();
    });
    if (columns) resolve();
  });
}

function closeDatabase(context: DatabaseContext): Promise<void> {
  return new Promise((resolve, reject) => {
    binding.db_close(context, (error) => {
      if (error) reject(error);
      else resolve();
    });
  });
}

export class RocksEngine implements Engine {
  readonly path: string;
  readonly #context: DatabaseContext;
  /** Of the thread that writes; null in those that only read. */
  readonly #log: RocksWal | null;
  readonly #memtableBytes: number;
  readonly #iterators = new Set<RocksIterator>();
  #isClosed = false;

  private constructor(
    path: string,
    context: DatabaseContext,
    writer: { readonly log: RocksWal; readonly memtableBytes: number } | null,
  ) {
    this.path = path;
    this.#context = context;
    this.#log = writer?.log ?? null;
    this.#memtableBytes = writer?.memtableBytes ?? 0;
  }

  /**
   * Opens a directory for reading and writing, made when missing.
   * @throws StorageError CORRUPT, LOCKED, DISK_FULL or IO
   */
  static async open(path: string, options: RocksOptions): Promise<RocksEngine> {
    try {
      mkdirSync(path, { recursive: true });
      const context = binding.db_init(path);
      await openDatabase(context, {
        createIfMissing: true,
        compaction: options.compaction,
        // Hash index in data blocks, bloom filter in memtables: the common read is of one key, and
        // each put of a fresh key first asks for it in vain.
        optimize: "point-lookup",
        memtableMemoryBudget: options.memtableBytes,
        cacheSize: options.cacheBytes,
        cacheIndexAndFilterBlocks: true,
        parallelism: options.backgroundThreads,
        // Values are ciphertext: compressing them costs and gives nothing.
        compression: false,
        walCompression: false,
        // For `EngineBatch.increment`.
        mergeOperator: "uint64add",
      });
      const { memtableBytes } = options;
      return new RocksEngine(path, context, { log: new RocksWal(path), memtableBytes });
    } catch (cause) {
      throw toStorageError(path, "open the state", cause);
    }
  }

  /** Reads, from another thread, what the thread that gave `handle` writes. */
  static async attach(path: string, handle: bigint): Promise<RocksEngine> {
    const context = binding.db_init(handle);
    await openDatabase(context, {});
    return new RocksEngine(path, context, null);
  }

  /** For `attach` in another thread of this process. */
  get handle(): bigint {
    this.#assertOpen();
    return binding.db_get_handle(this.#context);
  }

  getMany(keys: readonly Uint8Array[], msMax?: number): readonly (Uint8Array | undefined)[] {
    this.#assertOpen();
    if (keys.length === 0) return [];
    try {
      const options = msMax === undefined ? undefined : { timeout: msMax };
      const rows = untilLate(binding.db_get_many_sync(this.#context, keys, options));
      // The first row has no time limit, so that reads make progress on a slow disk.
      return rows.length > 0 ? rows : this.getMany(keys.slice(0, 1));
    } catch (cause) {
      throw toStorageError(this.path, `read ${keys.length} keys`, cause);
    }
  }

  iterate(range: EngineRange): EngineIterator {
    this.#assertOpen();
    const context = binding.iterator_init(this.#context, {
      gte: range.start,
      lt: range.end,
      reverse: range.reverse ?? false,
      values: range.values ?? true,
      fillCache: range.cached ?? false,
      highWaterMarkBytes: range.batchBytesMax ?? ITERATOR_BATCH_BYTES_MAX,
      keyEncoding: "buffer",
      valueEncoding: "buffer",
    });
    const iterator = new RocksIterator(this.path, range.start, {
      context,
      onClose: (closed) => this.#iterators.delete(closed),
    });
    this.#iterators.add(iterator);
    return iterator;
  }

  createBatch(): EngineBatch {
    return new RocksBatch();
  }

  write(batch: EngineBatch, options: WriteOptions): void {
    const log = this.#writableLog();
    if (!(batch instanceof RocksBatch)) throw new TypeError("a batch of another engine");
    try {
      binding.batch_write(this.#context, batch.context, options.sync ? SYNC : NO_SYNC);
    } catch (cause) {
      throw toStorageError(this.path, `write ${batch.operations} rows`, cause);
    }
    if (options.sync) log.recordSynced();
    batch.clear();
  }

  deleteRange(start: Uint8Array, end: Uint8Array): void {
    this.#writableLog();
    try {
      binding.db_clear(this.#context, { gte: start, lt: end });
    } catch (cause) {
      throw toStorageError(this.path, "remove a range of rows", cause);
    }
  }

  writeBack(done: (error: unknown) => void): void {
    this.#writableLog().writeBack(done);
  }

  /**
   * The binding has no flush. RocksDB flushes after two full write buffers and merges from the
   * second file on, so this fills all four with a row that the same batch deletes again.
   */
  flush(): void {
    const batch = this.createBatch();
    for (let bytes = 0; bytes <= this.#memtableBytes; bytes += FILLER.length) {
      batch.put(FILLER_KEY, FILLER);
      batch.delete(FILLER_KEY);
      this.write(batch, { sync: false });
    }
  }

  approximateBytes(): number {
    this.#assertOpen();
    const files = Number(binding.db_get_property(this.#context, "rocksdb.total-sst-files-size"));
    const memory = binding.db_get_property(this.#context, "rocksdb.size-all-mem-tables");
    return files + Number(memory);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const iterator of [...this.#iterators]) iterator.close();
    if (this.#log === null) return;
    this.#log.close();
    try {
      await closeDatabase(this.#context);
    } catch (cause) {
      throw toStorageError(this.path, "close the state", cause);
    }
  }

  #writableLog(): RocksWal {
    this.#assertOpen();
    if (this.#log === null) throw new TypeError("only the thread that opened the state may write");
    return this.#log;
  }

  #assertOpen(): void {
    // The native part would read freed memory.
    if (this.#isClosed) throw new StorageError("CLOSED", `${this.path}: the engine is closed`);
  }
}

class RocksBatch implements EngineBatch {
  readonly context: BatchContext = binding.batch_init();
  #operations = 0;
  #bytes = 0;

  get operations(): number {
    return this.#operations;
  }

  get bytes(): number {
    return this.#bytes;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    // No options object: the binding would look up each property in it.
    binding.batch_put(this.context, key, value, undefined);
    this.#operations += 1;
    this.#bytes += key.length + value.length;
  }

  delete(key: Uint8Array): void {
    binding.batch_del(this.context, key, undefined);
    this.#operations += 1;
    this.#bytes += key.length;
  }

  increment(key: Uint8Array): void {
    binding.batch_merge(this.context, key, ONE, undefined);
    this.#operations += 1;
    this.#bytes += key.length + ONE.length;
  }

  clear(): void {
    binding.batch_clear(this.context);
    this.#operations = 0;
    this.#bytes = 0;
  }
}

class RocksIterator implements EngineIterator {
  readonly #path: string;
  readonly #start: Uint8Array;
  readonly #onClose: (iterator: RocksIterator) => void;
  #context: IteratorContext | null;
  #isFinished = false;

  constructor(
    path: string,
    start: Uint8Array,
    native: {
      readonly context: IteratorContext;
      readonly onClose: (iterator: RocksIterator) => void;
    },
  ) {
    this.#path = path;
    this.#start = start;
    this.#context = native.context;
    this.#onClose = native.onClose;
  }

  next(rowsMax: number): readonly EngineRow[] {
    if (this.#context === null)
      throw new StorageError("CLOSED", `${this.#path}: iterator is closed`);
    if (this.#isFinished) return [];
    try {
      const { rows, finished } = binding.iterator_nextv_sync(this.#context, rowsMax);
      this.#isFinished = finished;
      return toRows(rows);
    } catch (cause) {
      throw toStorageError(this.#path, "read a range", cause);
    }
  }

  seek(target: Uint8Array): void {
    if (this.#context === null)
      throw new StorageError("CLOSED", `${this.#path}: iterator is closed`);
    // The binding ends the iteration if the target is before the range.
    const isBefore = Buffer.compare(target, this.#start) < 0;
    binding.iterator_seek(this.#context, isBefore ? this.#start : target);
    this.#isFinished = false;
  }

  close(): void {
    if (this.#context === null) return;
    binding.iterator_close(this.#context);
    this.#context = null;
    this.#onClose(this);
  }
}

/** The rows before the first one that wasn't read in time. */
function untilLate(
  rows: readonly (Uint8Array | undefined | null)[],
): readonly (Uint8Array | undefined)[] {
  const inTime: (Uint8Array | undefined)[] = [];
  for (const row of rows) {
    if (row === null) break;
    inTime.push(row);
  }
  return inTime;
}

/** The binding returns alternating keys and values. */
function toRows(flat: readonly (Uint8Array | undefined)[]): readonly EngineRow[] {
  const rows: EngineRow[] = [];
  for (let at = 0; at < flat.length; at += 2) {
    rows.push({ key: flat[at] ?? EMPTY, value: flat[at + 1] ?? EMPTY });
  }
  return rows;
}
