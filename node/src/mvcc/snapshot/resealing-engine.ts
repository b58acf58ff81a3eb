/**
 * Re-encrypts values as they are written to an engine, so that a restore into a new key ring writes
 * each value only once. A log replay still passes its hash checks, which cover the values in the
 * commands, not the stored ones. A command that reads a stored value (`readsValue`) must not be
 * replayed through this wrapper. The history ends up with values under both encryption keys.
 */

import {
  decodeRecordIn,
  encodeRecord,
  RECORD_HEADER_BYTES,
  TAG_KEY,
  TAG_VALUE,
  USERS_SEALING_NAME,
  valueOwner,
} from "../../kv/index.ts";
import type {
  Engine,
  EngineBatch,
  EngineIterator,
  EngineLoader,
  EngineRange,
  WriteOptions,
} from "../engine.ts";
import { USERS_KEY } from "../meta.ts";

export interface Resealer {
  /** Decrypts a value and encrypts it with the new key. The result is valid until the next call. */
  reseal(key: Uint8Array, sealed: Uint8Array): Uint8Array;
  /** How many bytes longer a value gets when the restore re-encrypts it. Can be negative. */
  readonly addedBytes: number;
}

/** Thrown if a restore can't re-encrypt values as it writes them, and must do so afterwards. */
export class ResealingFailed extends Error {}

/** Upper bound on the bytes of a key's stored record, if it contains its (small) value. */
const RECORD_BYTES_MAX = 4096;

/** An engine wrapper that re-encrypts values. Its batches and loader throw ResealingFailed. */
export class ResealingEngine implements Engine {
  readonly path: string;
  readonly #engine: Engine;
  readonly #resealer: Resealer;
  readonly #bytes = new Uint8Array(RECORD_BYTES_MAX);
  /** One buffer for decoding all rows, as allocating one each costs as much as decrypting. */
  readonly #scratch = { bytes: this.#bytes, view: new DataView(this.#bytes.buffer) };
  /** The number of records seen whose separately stored value hasn't arrived yet. */
  #unmatched = 0;

  constructor(engine: Engine, resealer: Resealer) {
    this.path = engine.path;
    this.#engine = engine;
    this.#resealer = resealer;
  }

  createBatch(): EngineBatch {
    return new ConvertingBatch(this.#engine.createBatch(), (key, row) => this.#convert(key, row));
  }

  write(batch: EngineBatch, options: WriteOptions): void {
    if (!(batch instanceof ConvertingBatch)) throw new TypeError("a batch of another engine");
    this.#engine.write(batch.target, options);
  }

  createLoader(): EngineLoader {
    const loader = this.#engine.createLoader();
    return {
      put: (key, row) => loader.put(key, this.#convert(key, row)),
      finish: () => {
        if (this.#unmatched !== 0) throw new ResealingFailed("records and values don't match");
        loader.finish();
      },
    };
  }

  /** Re-encrypts the value in a row, if it has one. The result is valid until the next call. */
  #convert(key: Uint8Array, row: Uint8Array): Uint8Array {
    try {
      if (key[0] === TAG_KEY) return this.#convertRecord(key.subarray(1), row);
      if (key[0] === TAG_VALUE) return this.#convertDetached(valueOwner(key), row);
      const isUsers = key.length === USERS_KEY.length && Buffer.compare(key, USERS_KEY) === 0;
      return isUsers ? this.#resealer.reseal(USERS_SEALING_NAME, row) : row;
    } catch (cause) {
      // Make the restore re-encrypt after the log replay, which may overwrite this bad value.
      throw new ResealingFailed("a value can't be re-encrypted", { cause });
    }
  }

  /** Re-encrypts a key's record. A value stored inside it stays there, even if it grows. */
  #convertRecord(key: Uint8Array, row: Uint8Array): Uint8Array {
    this.#bytes.set(row);
    const record = decodeRecordIn(this.#scratch, row.length);
    if (record.value === null) {
      this.#unmatched += 1;
      // A large value has its own row, so record the length it will have once re-encrypted.
      return encodeRecord({ ...record, valueBytes: record.valueBytes + this.#resealer.addedBytes });
    }
    const value = this.#resealer.reseal(key, record.value);
    this.#bytes.set(value, RECORD_HEADER_BYTES);
    return this.#bytes.subarray(0, RECORD_HEADER_BYTES + value.length);
  }

  #convertDetached(key: Uint8Array, sealed: Uint8Array): Uint8Array {
    this.#unmatched -= 1;
    const value = this.#resealer.reseal(key, sealed);
    if (value.length === sealed.length + this.#resealer.addedBytes) return value;
    throw new RangeError("the ID of the value's key has another length");
  }

  getMany(keys: readonly Uint8Array[], msMax?: number): readonly (Uint8Array | undefined)[] {
    return this.#engine.getMany(keys, msMax);
  }

  getCached(keys: readonly Uint8Array[]): readonly (Uint8Array | undefined)[] | null {
    return this.#engine.getCached(keys);
  }

  iterate(range: EngineRange): EngineIterator {
    return this.#engine.iterate(range);
  }

  deleteRange(start: Uint8Array, end: Uint8Array): void {
    this.#engine.deleteRange(start, end);
  }

  writeBack(done: (error: unknown) => void): void {
    this.#engine.writeBack(done);
  }

  flush(): void {
    this.#engine.flush();
  }

  suggestFlush(waits?: boolean): void {
    this.#engine.suggestFlush(waits);
  }

  approximateBytes(): number {
    return this.#engine.approximateBytes();
  }

  close(): Promise<void> {
    return this.#engine.close();
  }
}

type Convert = (key: Uint8Array, row: Uint8Array) => Uint8Array;

class ConvertingBatch implements EngineBatch {
  readonly target: EngineBatch;
  readonly canDeleteRange: boolean;
  readonly #convert: Convert;

  constructor(target: EngineBatch, convert: Convert) {
    this.target = target;
    this.canDeleteRange = target.canDeleteRange;
    this.#convert = convert;
  }

  get operations(): number {
    return this.target.operations;
  }

  get bytes(): number {
    return this.target.bytes;
  }

  put(key: Uint8Array, value: Uint8Array): void {
    this.target.put(key, this.#convert(key, value));
  }

  delete(key: Uint8Array): void {
    this.target.delete(key);
  }

  deleteRange(start: Uint8Array, end: Uint8Array): void {
    this.target.deleteRange(start, end);
  }

  increment(key: Uint8Array): void {
    this.target.increment(key);
  }
}
