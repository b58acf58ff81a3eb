/** A RocksDB write batch, built with either the npm binding or the native add-on. */
import binding from "rocksdb/binding.js";
import type { EngineBatch, WriteOptions } from "../../mvcc/index.ts";
import type { StorageAddon } from "../../native/index.ts";
import type { DatabaseContext } from "./rocksdb-reads.ts";

/** The number 1 in the format of RocksDB's add operator: 64 bits, little-endian. */
const ONE = Uint8Array.of(1, 0, 0, 0, 0, 0, 0, 0);
const NO_VALUE = new Uint8Array(0);
/** The record types of a write batch, from `ValueType` in RocksDB's db/dbformat.h. */
const types = { delete: 0, put: 1, merge: 2, deleteRange: 15 } as const;

interface Records {
  add(type: number, key: Uint8Array, value: Uint8Array): void;
  write(database: DatabaseContext, options: WriteOptions, count: number): void;
  clear(): void;
}

export class RocksBatch implements EngineBatch {
  operations = 0;
  bytes = 0;
  readonly canDeleteRange: boolean;
  readonly #records: Records;

  /**
   * Creates a write batch.
   * @param native our C++ add-on, or null for the slower npm binding
   */
  constructor(native: StorageAddon | null) {
    this.canDeleteRange = native !== null;
    this.#records = native === null ? createBindingRecords() : new PackedRecords(native);
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.#add(types.put, key, value);
  }

  delete(key: Uint8Array): void {
    this.#add(types.delete, key, NO_VALUE);
  }

  deleteRange(start: Uint8Array, end: Uint8Array): void {
    if (!this.canDeleteRange) throw new TypeError("the binding's batch can't delete a range");
    this.#add(types.deleteRange, start, end);
  }

  increment(key: Uint8Array): void {
    this.#add(types.merge, key, ONE);
  }

  /**
   * Writes the batch to the database.
   * @throws RocksDB's own errors
   */
  writeTo(database: DatabaseContext, options: WriteOptions): void {
    this.#records.write(database, options, this.operations);
  }

  clear(): void {
    this.#records.clear();
    this.operations = 0;
    this.bytes = 0;
  }

  #add(type: number, key: Uint8Array, value: Uint8Array): void {
    this.#records.add(type, key, value);
    this.operations += 1;
    this.bytes += key.length + value.length;
  }
}

function createBindingRecords(): Records {
  const batch = binding.batch_init();
  return {
    add(type, key, value) {
      // Pass no options object, because the binding would look up each of its properties.
      if (type === types.put) binding.batch_put(batch, key, value, undefined);
      else if (type === types.merge) binding.batch_merge(batch, key, value, undefined);
      else binding.batch_del(batch, key, undefined);
    },
    write: (database, options) => binding.batch_write(database, batch, options),
    clear: () => binding.batch_clear(batch),
  };
}

const COUNT_AT = 8;
const HEADER_BYTES = 12;
/** The maximum overhead of a batch record: its type and two lengths. */
const RECORD_OVERHEAD_BYTES = 11;
/** The largest buffer that is kept for reuse. A larger one is released after use. */
const KEPT_BYTES_MAX = 2 * 1024 * 1024;

/**
 * The format of db/write_batch.cc, which is stable because write-ahead logs contain it: a sequence
 * number u64 and a count u32, then each record's type, key and value, with varint lengths.
 */
class PackedRecords implements Records {
  readonly #native: StorageAddon;
  #buffer = Buffer.alloc(HEADER_BYTES);
  #at = HEADER_BYTES;

  constructor(native: StorageAddon) {
    this.#native = native;
  }

  add(type: number, key: Uint8Array, value: Uint8Array): void {
    const needed = this.#at + RECORD_OVERHEAD_BYTES + key.length + value.length;
    if (needed > this.#buffer.length) this.#resize(needed + this.#at);
    this.#buffer[this.#at++] = type;
    this.#append(key);
    if (type !== types.delete) this.#append(value);
  }

  write(database: DatabaseContext, { sync }: WriteOptions, count: number): void {
    this.#buffer.writeUInt32LE(count, COUNT_AT);
    const handle = binding.db_get_handle(database);
    this.#native.write(handle, this.#buffer.subarray(0, this.#at), sync ? 1 : 0);
  }

  clear(): void {
    this.#at = HEADER_BYTES;
    if (this.#buffer.length > KEPT_BYTES_MAX) this.#resize(KEPT_BYTES_MAX);
  }

  #append(bytes: Uint8Array): void {
    let rest = bytes.length;
    for (; rest >= 128; rest >>>= 7) this.#buffer[this.#at++] = rest | 128;
    this.#buffer[this.#at++] = rest;
    this.#buffer.set(bytes, this.#at);
    this.#at += bytes.length;
  }

  #resize(bytes: number): void {
    const resized = Buffer.allocUnsafeSlow(bytes);
    this.#buffer.copy(resized, 0, 0, this.#at);
    // Free the old buffer now, or a large delete's buffers would pile up until the next GC.
    this.#buffer.buffer.transfer(0);
    this.#buffer = resized;
  }
}
