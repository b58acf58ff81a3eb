/** Reads RocksDB with the npm binding or the native add-on. Both throw RocksDB's own errors. */
import binding from "rocksdb/binding.js";
import { type EngineRange, ITERATOR_BATCH_BYTES_MAX } from "../../mvcc/index.ts";
import type { StorageAddon } from "../../native/index.ts";

export type DatabaseContext = ReturnType<typeof binding.db_init>;
type Items = readonly (Uint8Array | undefined)[];

/** A RocksDB iterator without safety checks: never use it closed, or seek before its range. */
export interface RawIterator {
  /** Returns the next rows as alternating keys and values. */
  next(rowsMax: number): Items;
  skip(rowsMax: number): number;
  skipDeleted(): boolean;
  seek(target: Uint8Array): void;
  close(): void;
}

/** The read operations on a RocksDB database, which must be open. */
export interface RocksReads {
  /** Returns the keys' values, stopping at the first one that wasn't read within `msMax`. */
  getMany(keys: readonly Uint8Array[], msMax: number | undefined, target?: Uint8Array): Items;
  /** Stops at the first key that isn't in memory. Without the add-on, it reads from the disk. */
  getCached(keys: readonly Uint8Array[]): Items;
  iterate(range: EngineRange): RawIterator;
}

/**
 * Creates RocksDB's read functions.
 * @param native our C++ add-on, or null for the npm binding
 */
export function createReads(context: DatabaseContext, native: StorageAddon | null): RocksReads {
  if (native === null) {
    return {
      getMany: (keys, timeout) =>
        untilLate(binding.db_get_many_sync(context, keys, timeout ? { timeout } : undefined)),
      getCached: (keys) => untilLate(binding.db_get_many_sync(context, keys, undefined)),
      iterate: (range) => iterateByRow(context, range),
    };
  }
  const handle = binding.db_get_handle(context);
  return {
    getMany: (keys, msMax = 0, target = NO_TARGET) => {
      const read = native.getMany(handle, pack(keys), msMax, target);
      return unpack(typeof read === "number" ? target.subarray(0, read) : read);
    },
    getCached: (keys) => unpack(native.getCached(handle, pack(keys))),
    iterate: (range) =>
      range.sharesMemory && !range.reverse && range.values !== false
        ? iteratePacked(native, handle, range)
        : iterateByRow(context, range),
  };
}

function untilLate(rows: readonly (Uint8Array | undefined | null)[]): Items {
  const inTime: (Uint8Array | undefined)[] = [];
  for (const row of rows) {
    if (row === null) break;
    inTime.push(row);
  }
  return inTime;
}

function iterateByRow(context: DatabaseContext, range: EngineRange): RawIterator {
  const iterator = binding.iterator_init(context, {
    gte: range.start,
    lt: range.end,
    reverse: range.reverse ?? false,
    values: range.values ?? true,
    fillCache: range.cached ?? false,
    highWaterMarkBytes: range.batchBytesMax ?? ITERATOR_BATCH_BYTES_MAX,
    keyEncoding: "buffer",
    valueEncoding: "buffer",
  });
  let isFinished = false;
  return {
    next(rowsMax) {
      if (isFinished) return [];
      const { rows, finished } = binding.iterator_nextv_sync(iterator, rowsMax);
      isFinished = finished;
      return rows;
    },
    skip(rowsMax) {
      return this.next(rowsMax).length / 2;
    },
    skipDeleted: () => true,
    seek(target) {
      binding.iterator_seek(iterator, target);
      isFinished = false;
    },
    close: () => binding.iterator_close(iterator),
  };
}

function iteratePacked(native: StorageAddon, handle: bigint, range: EngineRange): RawIterator {
  const { start, end, cached, batchBytesMax = ITERATOR_BATCH_BYTES_MAX } = range;
  const scan = native.openScan(handle, end, cached ? 1 : 0);
  try {
    native.seekScan(scan, start);
  } catch (error) {
    // Close the iterator if the seek fails: nothing else would, before the database closes.
    native.closeScan(scan);
    throw error;
  }
  return {
    next: (rowsMax) => unpack(native.readScan(scan, rowsMax, batchBytesMax)),
    skip: (rowsMax) => native.skipScan(scan, rowsMax),
    skipDeleted: () => native.skipDeleted(scan),
    seek: (target) => native.seekScan(scan, target),
    close: () => native.closeScan(scan),
  };
}

const LENGTH_BYTES = 4;
const NO_TARGET = new Uint8Array(0);
const scratch = Buffer.allocUnsafeSlow(64 * 1024);

/** Packs items into a shared buffer. The result is valid until the next call. */
function pack(items: readonly Uint8Array[]): Uint8Array {
  let bytes = 0;
  for (const item of items) bytes += LENGTH_BYTES + item.length;
  const packed = bytes <= scratch.length ? scratch : Buffer.allocUnsafeSlow(bytes);
  let at = 0;
  for (const item of items) {
    at = packed.writeInt32LE(item.length, at);
    packed.set(item, at);
    at += item.length;
  }
  return packed.subarray(0, at);
}

function unpack(packed: Uint8Array): Items {
  const { buffer, byteOffset } = packed;
  const view = new DataView(buffer, byteOffset, packed.length);
  const items: (Uint8Array | undefined)[] = [];
  for (let at = 0; at < packed.length; ) {
    const length = view.getInt32(at, true);
    at += LENGTH_BYTES;
    items.push(length < 0 ? undefined : new Uint8Array(buffer, byteOffset + at, length));
    at += Math.max(0, length);
  }
  return items;
}
