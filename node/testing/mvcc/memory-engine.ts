/**
 * An in-memory `Engine` for the simulator and for tests. Like RocksDB's write-ahead log, a crash
 * keeps everything synced and any prefix of the later batches. A copy-on-write tree makes iterators
 * and crash points cheap.
 */
import sortedBTree from "sorted-btree";
import { createBatchLoader } from "../../src/mvcc/batch-loader.ts";
import type {
  Engine,
  EngineBatch,
  EngineIterator,
  EngineLoader,
  EngineRange,
  EngineRow,
  WriteOptions,
} from "../../src/mvcc/engine.ts";
import { ITERATOR_BATCH_BYTES_MAX } from "../../src/mvcc/engine.ts";
import { corrupt, StorageError } from "../../src/mvcc/errors.ts";

// The package is CommonJS: its default export is a property of what Node imports.
const BTree = sortedBTree.default;
/** Keys are strings of one character per byte, so that they sort in byte order. */
type Tree = InstanceType<typeof BTree<string, Uint8Array>>;
/** A change to one row. A null value deletes the row. */
type Operation =
  | { readonly type: "set"; readonly key: string; readonly value: Uint8Array | null }
  | { readonly type: "deleteRange"; readonly key: string; readonly end: string }
  | { readonly type: "increment"; readonly key: string };

/** Beyond this many unsynced batches, the oldest become durable, as in a memtable flush. */
export const UNSYNCED_BATCHES_MAX = 1024;
const EMPTY = new Uint8Array(0);
const COUNTER_BYTES = 8;

function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}

function toBytes(text: string): Buffer {
  return Buffer.from(text, "latin1");
}

export class MemoryEngine implements Engine {
  #cachedReads = 0;
  readonly path: string;
  #tree: Tree;
  #durable: Tree;
  /** The tree after each batch that is not durable yet, oldest first. */
  #unsynced: Tree[] = [];
  /** The keys of the rows that a test has corrupted, so that reading them fails. */
  readonly #corruptRows = new Set<string>();
  #rejection: Error | undefined;
  #isClosed = false;

  /**
   * Creates an empty in-memory engine.
   * @param path its name in error messages
   */
  constructor(path: string = "memory") {
    this.path = path;
    this.#tree = new BTree<string, Uint8Array>();
    this.#durable = this.#tree.clone();
  }

  /** The number of unsynced batches, which a crash may lose. */
  get unsyncedBatches(): number {
    return this.#unsynced.length;
  }

  /**
   * Simulates a power cut, and returns the engine as a restart would find it.
   * @param keepUnsynced how many batches after the last sync survive, starting with the oldest
   */
  crash(keepUnsynced: number): MemoryEngine {
    const survivor = new MemoryEngine(this.path);
    const kept = Math.min(keepUnsynced, this.#unsynced.length);
    survivor.#durable = this.#unsynced[kept - 1] ?? this.#durable;
    survivor.#tree = survivor.#durable.clone();
    for (const key of this.#corruptRows) survivor.#corruptRows.add(key);
    this.#isClosed = true;
    return survivor;
  }

  /** Returns an independent copy of the engine with everything that was written so far. */
  copy(): MemoryEngine {
    const copy = new MemoryEngine(this.path);
    copy.#durable = this.#tree.clone();
    copy.#tree = this.#tree.clone();
    return copy;
  }

  /** Simulates silent corruption by replacing the stored bytes of `key` with `value`. */
  overwrite(key: Uint8Array, value: Uint8Array): void {
    this.#tree.set(toText(key), Uint8Array.from(value));
  }

  /**
   * Simulates a row with a wrong checksum: reading it fails until it's written again.
   * @param fraction selects the row, from 0 to 1
   * @returns its key, or null if there are no rows
   */
  corrupt(fraction: number): Uint8Array | null {
    const key = this.#tree.keysArray()[Math.floor(fraction * this.#tree.size)];
    if (key === undefined) return null;
    this.#corruptRows.add(key);
    return toBytes(key);
  }

  getMany(keys: readonly Uint8Array[]): readonly (Uint8Array | undefined)[] {
    this.#assertOpen();
    return keys.map((key) => {
      const text = toText(key);
      this.#assertSound(text);
      return this.#tree.get(text);
    });
  }

  /** Misses its cache at every 16th call, as a large database sometimes does. */
  getCached(keys: readonly Uint8Array[]): readonly (Uint8Array | undefined)[] | null {
    this.#cachedReads += 1;
    return this.#cachedReads % 16 === 0 ? null : this.getMany(keys);
  }

  iterate(range: EngineRange): EngineIterator {
    this.#assertOpen();
    return new MemoryIterator(this.#tree.clone(), range, (key) => this.#assertSound(key));
  }

  createBatch(): EngineBatch {
    return new MemoryBatch();
  }

  createLoader(): EngineLoader {
    return createBatchLoader(this);
  }

  write(batch: EngineBatch, options: WriteOptions): void {
    this.#assertOpen();
    if (!(batch instanceof MemoryBatch)) throw new TypeError("a batch of another engine");
    for (const operation of batch.take()) this.#execute(operation);
    if (options.sync) {
      this.#durable = this.#tree.clone();
      this.#unsynced = [];
    } else {
      this.#unsynced.push(this.#tree.clone());
      if (this.#unsynced.length > UNSYNCED_BATCHES_MAX) {
        this.#durable = this.#unsynced.shift() ?? this.#durable;
      }
    }
  }

  deleteRange(start: Uint8Array, end: Uint8Array): void {
    const batch = new MemoryBatch();
    batch.deleteRange(start, end);
    this.write(batch, { sync: false });
  }

  /** An in-memory engine has nothing to write back to disk before a sync. */
  writeBack(done: (error: unknown) => void): void {
    this.#assertOpen();
    done(this.#rejection);
  }

  /** Simulates a disk failure: every later background sync fails with this error. */
  rejectWriteBacks(error: Error): void {
    this.#rejection = error;
  }

  flush(): void {
    // An in-memory engine has no files to flush to.
  }

  suggestFlush(): void {
    this.flush();
  }

  approximateBytes(): number {
    // Return the row count as the size, because adding up the bytes would need a full scan.
    return this.#tree.size;
  }

  close(): Promise<void> {
    this.#isClosed = true;
    return Promise.resolve();
  }

  #execute(operation: Operation): void {
    const { key } = operation;
    if (operation.type === "increment") {
      this.#tree.set(key, plusOne(this.#tree.get(key)));
      return;
    }
    if (operation.type === "deleteRange") {
      for (const [row] of this.#tree.getRange(key, operation.end, false)) {
        this.#execute({ type: "set", key: row, value: null });
      }
      return;
    }
    this.#corruptRows.delete(key);
    if (operation.value === null) this.#tree.delete(key);
    else this.#tree.set(key, operation.value);
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new StorageError("CLOSED", `${this.path}: the engine is closed`);
  }

  #assertSound(key: string): void {
    if (this.#corruptRows.size === 0 || !this.#corruptRows.has(key)) return;
    throw corrupt(this.path, `block checksum mismatch at row ${toBytes(key).toString("hex")}`);
  }
}

/** Increments a 64-bit little-endian counter. A missing row counts as zero. */
function plusOne(row: Uint8Array | undefined): Uint8Array {
  const sum = Buffer.alloc(COUNTER_BYTES);
  sum.writeBigUInt64LE(1n + (row === undefined ? 0n : Buffer.from(row).readBigUInt64LE()));
  return sum;
}

class MemoryBatch implements EngineBatch {
  readonly canDeleteRange = true;
  #operations: Operation[] = [];
  #bytes = 0;

  get operations(): number {
    return this.#operations.length;
  }

  get bytes(): number {
    return this.#bytes;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#operations.push({ type: "set", key: toText(key), value: Uint8Array.from(value) });
    this.#bytes += key.length + value.length;
  }

  delete(key: Uint8Array): void {
    this.#operations.push({ type: "set", key: toText(key), value: null });
    this.#bytes += key.length;
  }

  deleteRange(start: Uint8Array, end: Uint8Array): void {
    this.#operations.push({ type: "deleteRange", key: toText(start), end: toText(end) });
    this.#bytes += start.length + end.length;
  }

  increment(key: Uint8Array): void {
    this.#operations.push({ type: "increment", key: toText(key) });
    this.#bytes += key.length + COUNTER_BYTES;
  }

  take(): readonly Operation[] {
    const operations = this.#operations;
    this.#operations = [];
    this.#bytes = 0;
    return operations;
  }
}

class MemoryIterator implements EngineIterator {
  readonly #tree: Tree;
  readonly #start: string;
  readonly #end: string;
  readonly #isReverse: boolean;
  readonly #hasValues: boolean;
  readonly #bytesMax: number;
  readonly #assertSound: (key: string) => void;
  #rows: Iterator<[string, Uint8Array]>;
  #isClosed = false;

  constructor(tree: Tree, range: EngineRange, assertSound: (key: string) => void) {
    this.#assertSound = assertSound;
    this.#tree = tree;
    this.#start = toText(range.start);
    this.#end = toText(range.end);
    this.#isReverse = range.reverse ?? false;
    this.#hasValues = range.values ?? true;
    this.#bytesMax = range.batchBytesMax ?? ITERATOR_BATCH_BYTES_MAX;
    this.#rows = this.#isReverse ? this.#below(this.#end) : tree.entries(this.#start);
  }

  next(rowsMax: number): readonly EngineRow[] {
    this.#assertOpen();
    const rows: EngineRow[] = [];
    let bytes = 0;
    while (rows.length < rowsMax && bytes <= this.#bytesMax) {
      const { value: row, done } = this.#rows.next();
      if (done === true || row[0] < this.#start || row[0] >= this.#end) break;
      this.#assertSound(row[0]);
      rows.push({ key: toBytes(row[0]), value: this.#hasValues ? row[1] : EMPTY });
      bytes += row[0].length + row[1].length;
    }
    return rows;
  }

  skip(rowsMax: number): number {
    return this.next(rowsMax).length;
  }

  skipDeleted(): boolean {
    return true;
  }

  seek(target: Uint8Array): void {
    this.#assertOpen();
    const text = toText(target);
    if (this.#isReverse) {
      const isInside = text < this.#end;
      this.#rows = isInside ? this.#tree.entriesReversed(text) : this.#below(this.#end);
    } else {
      const isInside = text > this.#start;
      this.#rows = this.#tree.entries(isInside ? text : this.#start);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#rows = [][Symbol.iterator]();
  }

  #assertOpen(): void {
    if (this.#isClosed) throw new StorageError("CLOSED", "the iterator is closed");
  }

  #below(end: string): Iterator<[string, Uint8Array]> {
    return this.#tree.entriesReversed(end, undefined, true);
  }
}
