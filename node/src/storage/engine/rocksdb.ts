/**
 * The `Engine` on RocksDB, through the binding (npm `rocksdb`, an alias of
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
  EngineLoader,
  EngineRange,
  EngineRow,
  Load,
  WriteOptions,
} from "../../mvcc/index.ts";
import { corrupt, createBatchLoader, StorageError } from "../../mvcc/index.ts";
import { addon } from "../../native/index.ts";
import type { EngineStats } from "../../replica/index.ts";
import { RocksBatch } from "./rocksdb-batch.ts";
import { RocksLoader } from "./rocksdb-loader.ts";
import {
  createReads,
  type DatabaseContext,
  type RawIterator,
  type RocksReads,
} from "./rocksdb-reads.ts";
import { RocksWal } from "./rocksdb-wal.ts";

/** RocksDB's memory, threads and compaction style. */
export interface RocksOptions {
  /** Block cache size. It includes index and filter blocks, so memory doesn't grow with keys. */
  readonly cacheBytes: number;
  /** Total size of four write buffers. RocksDB may use 50% more before it slows down writers. */
  readonly memtableBytes: number;
  /** The number of threads for flushes and compactions. */
  readonly backgroundThreads: number;
  /**
   * The compaction style, which can change between opens. `level` keeps the files close to the size
   * of the data. `universal` rewrites each row less often, but needs more space for a while
   * (docs/adr/0002-state-layout.md).
   */
  readonly compaction: "level" | "universal";
  /** Whether RocksDB compactions may take twice the disk space, to run half as often. */
  readonly hasLargeMerges?: boolean;
}

export const ROCKS_DEFAULTS: RocksOptions = {
  cacheBytes: 16 * 1024 * 1024,
  memtableBytes: 32 * 1024 * 1024,
  backgroundThreads: 2,
  compaction: "level",
};

/** The sizes under a light load. The kernel's page cache then has what these caches lack. */
const LIGHT = {
  /** The block cache also gets a share of the files' size, for their indexes and filters. */
  cacheBytes: 2 * 1024 * 1024,
  cacheShare: 1 / 64,
  memtableBytes: 3 * 1024 * 1024,
  /** A burst of writes must not make so many small files that RocksDB slows it down. */
  flushEveryMs: 5000,
} as const;

const EMPTY = new Uint8Array(0);
/** The key of the filler row for `flush`. It sorts before the state's rows, and is never read. */
const FILLER_KEY = Uint8Array.of(0);
const FILLER = new Uint8Array(256 * 1024);

function codeOf(cause: unknown): string {
  return cause instanceof Error && "code" in cause && typeof cause.code === "string"
    ? cause.code
    : "";
}

/** Converts a RocksDB error. Its message names the affected file if RocksDB knows it. */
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
    // Attaching to an open database returns at once and never calls the callback.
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

/**
 * Sets the RocksDB options that only the native add-on can set. They last until it closes.
 * @returns how many bytes are written between two of RocksDB's level 0 compactions
 */
function tune(context: DatabaseContext, options: RocksOptions): number {
  const { memtableBytes, compaction, hasLargeMerges } = options;
  if (addon.storage === null || compaction !== "level") return memtableBytes;
  const scale = hasLargeMerges ? 2 : 1;
  const settings = [
    // Turn compression off at every level, which the binding's `compression: false` doesn't do.
    "compression_per_level=kNoCompression",
    `level0_file_num_compaction_trigger=${2 * scale}`,
    // Keep the base level small: new files overlap all of it, so each compaction rewrites it.
    `max_bytes_for_level_base=${Math.floor(memtableBytes / scale)}`,
    // Split files by the key's first byte, so append-only key types move down without rewrites.
    "sst_partitioner_factory={id=SstPartitionerFixedPrefixFactory;length=1}",
    // Shrink the index blocks so that they fit in the cache, or each lookup reads one from disk.
    "block_based_table_factory={index_block_restart_interval=16}",
    // By default, RocksDB's manifest file grows to 1 GiB, and a restart reads all of it.
    `max_manifest_file_size=${memtableBytes}`,
  ];
  addon.storage.reopen(binding.db_get_handle(context), Buffer.from(settings.join(";")));
  return scale * memtableBytes;
}

export class RocksEngine implements Engine {
  readonly path: string;
  readonly #context: DatabaseContext;
  readonly #reads: RocksReads;
  /** The write-ahead log. Set in the writing thread, and null in threads that only read. */
  readonly #log: RocksWal | null;
  readonly #flushBytes: number;
  /** The bulk loader. Set only in the writing thread, and only with the native add-on. */
  readonly #loader: RocksLoader | null;
  readonly #iterators = new Set<RocksIterator>();
  readonly #cacheBytes: number;
  #load: Load = "heavy";
  /** The bytes that were written since the last requested flush, and when that was. */
  #unflushed = { bytes: 0, sinceMs: 0 };
  #isClosed = false;

  private constructor(
    path: string,
    context: DatabaseContext,
    writer: {
      readonly log: RocksWal;
      readonly flushBytes: number;
      readonly tableBytes: number;
      readonly cacheBytes: number;
    } | null,
  ) {
    this.path = path;
    this.#context = context;
    this.#reads = createReads(context, addon.storage);
    this.#log = writer?.log ?? null;
    this.#flushBytes = writer?.flushBytes ?? 0;
    this.#cacheBytes = writer?.cacheBytes ?? 0;
    const target = writer && { path, handle: () => this.handle, tableBytes: writer.tableBytes };
    this.#loader = target && addon.storage && new RocksLoader(addon.storage, target);
  }

  /**
   * Opens a database directory for reading and writing, and creates it if it's missing.
   * @throws StorageError CORRUPT, LOCKED, DISK_FULL or IO
   */
  static async open(path: string, options: RocksOptions): Promise<RocksEngine> {
    try {
      mkdirSync(path, { recursive: true });
      const context = binding.db_init(path);
      await openDatabase(context, {
        createIfMissing: true,
        compaction: options.compaction,
        // Adds a hash index to data blocks and a bloom filter to memtables. Most reads are of one
        // key, and each put of a new key first looks it up without finding it.
        optimize: "point-lookup",
        memtableMemoryBudget: options.memtableBytes,
        cacheSize: options.cacheBytes,
        cacheIndexAndFilterBlocks: true,
        parallelism: options.backgroundThreads,
        // Values are encrypted, so compressing them costs time and saves no space.
        compression: false,
        walCompression: false,
        // `EngineBatch.increment` needs this merge operator.
        mergeOperator: "uint64add",
      });
      const flushBytes = tune(context, options);
      // Bulk loads write table files of the same size as RocksDB's compactions do.
      const tableBytes = options.memtableBytes / 8;
      const sizes = { flushBytes, tableBytes, cacheBytes: options.cacheBytes };
      return new RocksEngine(path, context, { log: new RocksWal(path), ...sizes });
    } catch (cause) {
      throw toStorageError(path, "open the state", cause);
    }
  }

  /** Attaches read-only to a database that another thread has opened, through its `handle`. */
  static async attach(path: string, handle: bigint): Promise<RocksEngine> {
    const context = binding.db_init(handle);
    await openDatabase(context, {});
    return new RocksEngine(path, context, null);
  }

  /** The database's handle, which another thread of this process can pass to `attach`. */
  get handle(): bigint {
    this.#assertOpen();
    return binding.db_get_handle(this.#context);
  }

  getMany(
    keys: readonly Uint8Array[],
    msMax?: number,
    target?: Uint8Array,
  ): readonly (Uint8Array | undefined)[] {
    this.#assertOpen();
    if (keys.length === 0) return [];
    try {
      const rows = this.#reads.getMany(keys, msMax, target);
      // If the time limit passed before any key was read, read one without it to make progress.
      return rows.length > 0 ? rows : this.getMany(keys.slice(0, 1));
    } catch (cause) {
      throw toStorageError(this.path, `read ${keys.length} keys`, cause);
    }
  }

  getCached(keys: readonly Uint8Array[]): readonly (Uint8Array | undefined)[] | null {
    this.#assertOpen();
    try {
      const rows = this.#reads.getCached(keys);
      return rows.length === keys.length ? rows : null;
    } catch (cause) {
      throw toStorageError(this.path, `read ${keys.length} keys`, cause);
    }
  }

  iterate(range: EngineRange): EngineIterator {
    this.#assertOpen();
    const iterator = new RocksIterator(this.path, range.start, {
      raw: this.#reads.iterate(range),
      onClose: (closed) => this.#iterators.delete(closed),
    });
    this.#iterators.add(iterator);
    return iterator;
  }

  createBatch(): EngineBatch {
    return new RocksBatch(addon.storage);
  }

  createLoader(): EngineLoader {
    this.#writableLog();
    const loader = this.#loader;
    if (loader === null) return createBatchLoader(this);
    const load = (step: () => void): void => {
      this.#assertOpen();
      try {
        step();
      } catch (cause) {
        throw toStorageError(this.path, "write a table file", cause);
      }
    };
    return {
      put: (key, value) => load(() => loader.put(key, value)),
      finish: () => load(() => loader.finish()),
    };
  }

  write(batch: EngineBatch, options: WriteOptions): void {
    const log = this.#writableLog();
    if (!(batch instanceof RocksBatch)) throw new TypeError("a batch of another engine");
    try {
      batch.writeTo(this.#context, options);
    } catch (cause) {
      throw toStorageError(this.path, `write ${batch.operations} rows`, cause);
    }
    if (options.sync) log.recordSynced();
    this.#unflushed.bytes += batch.bytes;
    batch.clear();
    const { bytes, sinceMs } = this.#unflushed;
    const isFull = this.#load === "light" && bytes >= LIGHT.memtableBytes;
    if (isFull && performance.now() - sinceMs >= LIGHT.flushEveryMs) this.sizeFor("light");
  }

  /** Needs the add-on. Without it, the sizes are always those for a heavy load. */
  sizeFor(load: Load): void {
    this.#load = load;
    const lightBytes = LIGHT.cacheBytes + LIGHT.cacheShare * this.approximateBytes();
    const bytesMax = load === "light" ? lightBytes : Number.POSITIVE_INFINITY;
    addon.storage?.resizeCache(this.handle, Math.min(this.#cacheBytes, bytesMax));
    if (load === "light" && this.#unflushed.bytes >= LIGHT.memtableBytes) this.suggestFlush();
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
   * Forces a RocksDB flush, which the binding has no call for. It fills the write buffers by
   * repeatedly putting and deleting a dummy row.
   */
  flush(): void {
    const batch = this.createBatch();
    for (let bytes = 0; bytes <= this.#flushBytes; bytes += FILLER.length) {
      batch.put(FILLER_KEY, FILLER);
      batch.delete(FILLER_KEY);
      this.write(batch, { sync: false });
    }
  }

  suggestFlush(waits = false): void {
    this.#writableLog();
    this.#unflushed = { bytes: 0, sinceMs: performance.now() };
    try {
      addon.storage?.startFlush(this.handle, waits ? 1 : 0);
    } catch (cause) {
      throw toStorageError(this.path, "start a flush", cause);
    }
  }

  approximateBytes(): number {
    this.#assertOpen();
    const files = Number(binding.db_get_property(this.#context, "rocksdb.total-sst-files-size"));
    const memory = binding.db_get_property(this.#context, "rocksdb.size-all-mem-tables");
    return files + Number(memory);
  }

  stats(): EngineStats {
    this.#assertOpen();
    const property = (name: string) => binding.db_get_property(this.#context, `rocksdb.${name}`);
    // Without its statistics, which slow down every read, RocksDB reports stalls only in this text.
    const stall = /Cumulative stall: ([\d:.]+)/.exec(property("dbstats"))?.[1] ?? "0";
    const { storage } = addon;
    return {
      stalledMs: 1000 * stall.split(":").reduce((sum, part) => 60 * sum + Number(part), 0),
      isStopped: property("is-write-stopped") === "1",
      compactionDebtBytes: Number(property("estimate-pending-compaction-bytes")),
      cache: storage && { hits: storage.countBlocks(1), misses: storage.countBlocks(0) },
    };
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    for (const iterator of [...this.#iterators]) iterator.close();
    if (this.#log === null) return;
    this.#loader?.close();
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
    // Reject calls on a closed database, because the native code would read freed memory.
    if (this.#isClosed) throw new StorageError("CLOSED", `${this.path}: the engine is closed`);
  }
}

class RocksIterator implements EngineIterator {
  readonly #path: string;
  readonly #start: Uint8Array;
  readonly #onClose: (iterator: RocksIterator) => void;
  #raw: RawIterator | null;

  constructor(
    path: string,
    start: Uint8Array,
    native: {
      readonly raw: RawIterator;
      readonly onClose: (iterator: RocksIterator) => void;
    },
  ) {
    this.#path = path;
    this.#start = start;
    this.#raw = native.raw;
    this.#onClose = native.onClose;
  }

  next(rowsMax: number): readonly EngineRow[] {
    return toRows(this.#read((raw) => raw.next(rowsMax)));
  }

  skip(rowsMax: number): number {
    return this.#read((raw) => raw.skip(rowsMax));
  }

  skipDeleted(): boolean {
    return this.#read((raw) => raw.skipDeleted());
  }

  #read<T>(read: (raw: RawIterator) => T): T {
    const raw = this.#requireOpen();
    try {
      return read(raw);
    } catch (cause) {
      throw toStorageError(this.#path, "read a range", cause);
    }
  }

  seek(target: Uint8Array): void {
    this.#requireOpen().seek(Buffer.compare(target, this.#start) < 0 ? this.#start : target);
  }

  close(): void {
    this.#raw?.close();
    this.#raw = null;
    this.#onClose(this);
  }

  #requireOpen(): RawIterator {
    if (this.#raw === null) throw new StorageError("CLOSED", `${this.#path}: iterator is closed`);
    return this.#raw;
  }
}

/** Converts a list of alternating keys and values to rows. */
function toRows(flat: readonly (Uint8Array | undefined)[]): readonly EngineRow[] {
  const rows: EngineRow[] = [];
  for (let at = 0; at < flat.length; at += 2) {
    rows.push({ key: flat[at] ?? EMPTY, value: flat[at + 1] ?? EMPTY });
  }
  return rows;
}
