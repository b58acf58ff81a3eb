/**
 * The ordered key-value engine under the MVCC store, like etcd's `backend`. RocksDB implements it
 * (storage/engine/), and so does an in-memory fake. The calls are synchronous, because writes
 * happen in the writer thread, which may block.
 *
 * After a crash, the engine has every synced write and a prefix of the later writes.
 *
 * Every method may throw a StorageError: CORRUPT if it reads damaged data (it never returns wrong
 * data), DISK_FULL or IO if a system call fails. After a failed write the process must crash, and
 * must not retry. Keys and bounds must not be empty: RocksDB aborts when it compares an empty key.
 */

export interface EngineRow {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export interface EngineRange {
  /** The first key of the range, inclusive. */
  readonly start: Uint8Array;
  /** The end of the range, exclusive. */
  readonly end: Uint8Array;
  /** Whether to iterate from the end to the start. Default false. */
  readonly reverse?: boolean;
  /** Whether to read values. Without them, iterating is cheaper. Default true. */
  readonly values?: boolean;
  /** Whether to keep the blocks that are read in the block cache. Default false. */
  readonly cached?: boolean;
  /** Maximum number of bytes that one call of `next` reads. Default 1 MiB. */
  readonly batchBytesMax?: number;
  /**
   * Lets the rows of one `next` share a buffer, which is faster. Copy what you keep, because one
   * row keeps all of them in memory. Default false.
   */
  readonly sharesMemory?: boolean;
}

/** Iterates over the engine as it was when the iterator was opened. */
export interface EngineIterator {
  /** Returns 1 to `rowsMax` rows, or no rows at the end of the range. */
  next(rowsMax: number): readonly EngineRow[];
  /** Skips up to `rowsMax` rows, and returns how many it skipped. */
  skip(rowsMax: number): number;
  /**
   * Advances the iterator past at most a few thousand deleted rows, and returns false if more
   * follow. This avoids blocking for seconds after a large delete. With RocksDB, the limit works
   * only with the native add-on, in a forward iterator with `sharesMemory`.
   */
  skipDeleted(): boolean;
  /**
   * Continues at the first key at or after `target`. A reverse iterator continues at or before
   * `target`, which must be in its range.
   */
  seek(target: Uint8Array): void;
  /** Closes the iterator, which keeps old data on disk while it's open. Idempotent. */
  close(): void;
}

/** Writes that become visible together. Bytes are copied at once: the caller may reuse buffers. */
export interface EngineBatch {
  put(key: Uint8Array, value: Uint8Array): void;
  delete(key: Uint8Array): void;
  /** Whether `deleteRange` may be called. RocksDB needs the native add-on for it. */
  readonly canDeleteRange: boolean;
  /** Adds a range tombstone for [start, end) to the batch. `start` must be before `end`. */
  deleteRange(start: Uint8Array, end: Uint8Array): void;
  /**
   * Adds one to a counter (64 bits, little-endian) without reading it. If an earlier write batch
   * was lost, the counter ends up too low, which reveals the loss.
   */
  increment(key: Uint8Array): void;
  /** The number of puts, deletes and increments in the batch. */
  readonly operations: number;
  /** The total size of the keys and values in the batch. */
  readonly bytes: number;
}

/** Bulk-loads rows into an empty database. They may not be visible until the load finishes. */
export interface EngineLoader {
  /** Adds a row, and copies its bytes at once. Keys must be in ascending order. */
  put(key: Uint8Array, value: Uint8Array): void;
  /** Makes all rows visible. They're durable after the next synced write. */
  finish(): void;
}

export interface WriteOptions {
  /** If true, this batch and all earlier ones are durable when `write` returns. */
  readonly sync: boolean;
}

/** How busy a node is. It saves memory under a light load, and CPU time under a heavy one. */
export type Load = "light" | "heavy";

export interface Engine {
  /** The engine's directory, for error messages. */
  readonly path: string;
  /**
   * Reads many keys from one consistent view. The result has undefined for a missing key. The
   * values may share a buffer.
   * @param msMax time limit in ms. When it is reached, the result covers only the first keys, but
   *   at least one.
   * @param target memory that may be used for the values, if it also fits 4 more bytes for each
   */
  getMany(
    keys: readonly Uint8Array[],
    msMax?: number,
    target?: Uint8Array,
  ): readonly (Uint8Array | undefined)[];
  /** Reads keys without waiting for the disk. Returns null if one of them isn't in memory. */
  getCached(keys: readonly Uint8Array[]): readonly (Uint8Array | undefined)[] | null;
  iterate(range: EngineRange): EngineIterator;
  /** Creates an empty write batch. */
  createBatch(): EngineBatch;
  /** Creates a bulk loader for an empty engine. Closing the engine abandons an unfinished load. */
  createLoader(): EngineLoader;
  /** Writes the batch atomically and clears it for reuse. */
  write(batch: EngineBatch, options: WriteOptions): void;
  /**
   * Deletes [start, end) with one range tombstone, which isn't synced. The cost doesn't depend on
   * the number of rows, and an iterator seeks past them.
   */
  deleteRange(start: Uint8Array, end: Uint8Array): void;
  /**
   * Syncs earlier writes in the background, so that the next synced write is fast. Only a synced
   * write guarantees durability.
   * @param done called once; after an error the process must crash, as after a failed write
   */
  writeBack(done: (error: unknown) => void): void;
  /**
   * Flushes the memtables to table files, so that deletes can free disk space. Costs as much as
   * filling the write buffer.
   */
  flush(): void;
  /**
   * Requests a background flush of the memtables. It's cheap, and the engine may ignore it.
   * @param waits whether to return only when the flush is done. Default false.
   */
  suggestFlush(waits?: boolean): void;
  /** Sizes the caches and write buffers, if there are any. They start at the sizes for "heavy". */
  sizeFor?(load: Load): void;
  /** Returns the estimated size on disk, in bytes. It's cheap to call. */
  approximateBytes(): number;
  /** Closes the engine, which must not be used afterwards. Unsynced writes may still be lost. */
  close(): Promise<void>;
}

/** The default of `EngineRange.batchBytesMax`. */
export const ITERATOR_BATCH_BYTES_MAX: number = 1024 * 1024;
