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
  /** Inclusive. */
  readonly start: Uint8Array;
  /** Exclusive. */
  readonly end: Uint8Array;
  /** From the end to the start. Default false. */
  readonly reverse?: boolean;
  /** false: rows have empty values, which costs less. Default true. */
  readonly values?: boolean;
  /** Whether to keep the blocks that are read in the block cache. Default false. */
  readonly cached?: boolean;
  /** `next` also stops after this many bytes. Default 1 MiB. */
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
  /** Like `next`, but only returns the number of rows. */
  skip(rowsMax: number): number;
  /**
   * Passes a few thousand deleted rows at most, and returns false if more of them follow. `next`
   * blocks until it has passed them all, which takes seconds after a large delete. RocksDB can only
   * pause with the native add-on, in a forward iterator with `sharesMemory`.
   */
  skipDeleted(): boolean;
  /**
   * Continues at the first key at or after `target`. A reverse iterator continues at or before
   * `target`, which must be in its range.
   */
  seek(target: Uint8Array): void;
  /** Must be called, because an open iterator keeps old data on disk. Idempotent. */
  close(): void;
}

/** Writes that become visible together. Bytes are copied at once: the caller may reuse buffers. */
export interface EngineBatch {
  put(key: Uint8Array, value: Uint8Array): void;
  delete(key: Uint8Array): void;
  /** Whether `deleteRange` may be called. RocksDB needs the native add-on for it. */
  readonly canDeleteRange: boolean;
  /** Like `Engine.deleteRange`. `start` must be before `end`. */
  deleteRange(start: Uint8Array, end: Uint8Array): void;
  /**
   * Adds one to a counter (64 bits, little-endian) without reading it. Unlike a put of the total,
   * this reveals an earlier batch that was lost.
   */
  increment(key: Uint8Array): void;
  /** Puts, deletes and increments so far. */
  readonly operations: number;
  /** Bytes of keys and values so far. */
  readonly bytes: number;
}

/** Fills an empty engine. Until `finish`, any of the rows may be missing. */
export interface EngineLoader {
  /** Keys must be in ascending order. Bytes are copied at once. */
  put(key: Uint8Array, value: Uint8Array): void;
  /** Makes all rows visible. They're durable after the next synced write. */
  finish(): void;
}

export interface WriteOptions {
  /** true: this batch and all before it are durable when `write` returns. */
  readonly sync: boolean;
}

export interface Engine {
  /** The directory, for error messages. */
  readonly path: string;
  /**
   * Reads many keys from one consistent view. The result has undefined for a missing key. The
   * values may share a buffer.
   * @param msMax time limit in ms. When it is reached, the result covers only the first keys, but
   *   at least one.
   */
  getMany(keys: readonly Uint8Array[], msMax?: number): readonly (Uint8Array | undefined)[];
  iterate(range: EngineRange): EngineIterator;
  /** An empty batch of this engine. */
  createBatch(): EngineBatch;
  /** A faster way to fill an empty engine. Closing the engine abandons an unfinished load. */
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
   * Asks for a flush in the background. It costs little, and the engine may ignore it.
   * @param waits returns only when the flush is done. Default false.
   */
  suggestFlush(waits?: boolean): void;
  /** Estimated size on disk, in bytes. Cheap. */
  approximateBytes(): number;
  /** Nothing may be called afterwards. What was not synced may still be lost. */
  close(): Promise<void>;
}

/** The default of `EngineRange.batchBytesMax`. */
export const ITERATOR_BATCH_BYTES_MAX: number = 1024 * 1024;
