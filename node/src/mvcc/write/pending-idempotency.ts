/**
 * Stores and expires idempotency records while commands are applied (compare the client sessions of
 * the Raft thesis, §6.3). All members must agree on whether a write is a duplicate, so expiry
 * depends only on the commands and on their leaders' timestamps.
 *
 * Records form a queue. One client's flood doesn't evict the records of other clients: those are
 * requeued at the end, as in the second-chance algorithm for page replacement.
 */
import {
  type CommandResult,
  decodeRecordBlock,
  decodeRecordInBlock,
  encodeIdempotencyRecord,
  encodeRecordBlock,
  firstRecordAt,
  type IdempotencyMark,
  type IdempotencyRecord,
  RECORDS_PER_BLOCK,
  recordBlockKey,
  recordBlockRange,
} from "../../kv/index.ts";
import type { Engine, EngineBatch } from "../engine.ts";
import { corrupt, decodeRow } from "../errors.ts";
import {
  decodeIdempotencyStats,
  encodeIdempotencyStats,
  IDEMPOTENCY_KEY,
  type IdempotencyStats,
} from "../meta.ts";
import type { IdempotencyFilter } from "./idempotency-filter.ts";
import { IdempotencyIndex } from "./idempotency-index.ts";

/** Limits on idempotency records. They must be the same on all members. */
export interface IdempotencyLimits {
  /** Maximum age of a record. Older records expire when a new one is added. */
  readonly recordMsMax: number;
  /** Maximum number of records, at 32 bytes of memory each. Above it, the oldest expire early. */
  readonly recordsMax: number;
  /**
   * The number of idempotency records that each client is guaranteed. Clients with more can't evict
   * those, and must leave this many slots free. `recordsMax` must exceed this number by more than
   * one batch's records. If omitted, the oldest records are evicted, whoever owns them.
   */
  readonly shareRecords?: number;
}

export const IDEMPOTENCY_LIMITS: IdempotencyLimits = {
  recordMsMax: 60 * 60 * 1000,
  recordsMax: 2 ** 19,
  shareRecords: 2 ** 16,
};

/**
 * Maximum number of records that one write expires. Otherwise the first write after a quiet hour
 * would expire hundreds of thousands and stall all others. Must be the same on all members.
 */
export const EXPIRED_PER_WRITE_MAX = 16;

/** Number of record blocks that are read from the engine at a time. */
const BLOCKS_READ = 256;

const NO_RECORDS: IdempotencyStats = { clockMs: 0, first: 0, next: 0 };

interface IdempotencyOptions {
  readonly idempotency: IdempotencyLimits;
  readonly filter?: IdempotencyFilter;
}

export class PendingIdempotency {
  readonly #engine: Engine;
  readonly #batch: EngineBatch;
  readonly #limits: IdempotencyLimits;
  readonly #index: IdempotencyIndex;
  readonly #filter: IdempotencyFilter | undefined;
  /** The latest leader timestamp at which a record was added. It never goes backwards. */
  #clockMs: number;
  /** The encoded records of the latest block, which may not be full. */
  #block: Uint8Array[];
  #isDirty = false;

  constructor(engine: Engine, batch: EngineBatch, options: IdempotencyOptions) {
    const { idempotency: limits, filter } = options;
    this.#filter = filter;
    this.#engine = engine;
    this.#batch = batch;
    this.#limits = limits;
    const [row] = engine.getMany([IDEMPOTENCY_KEY]);
    const location = { path: engine.path, key: IDEMPOTENCY_KEY };
    const stats = row === undefined ? NO_RECORDS : decodeRow(location, row, decodeIdempotencyStats);
    this.#clockMs = stats.clockMs;
    const { index, block } = load(engine, stats, options);
    this.#index = index;
    this.#block = block;
  }

  /** Returns the sequence number of the record with this idempotency ID, or null. */
  find({ id }: IdempotencyMark): number | null {
    return this.#index.find(id);
  }

  /**
   * Adds a record at the leader's timestamp.
   * @returns the encoded record, for hashing
   */
  add(
    mark: IdempotencyMark & { readonly atMs?: number },
    result: CommandResult,
    timestampMs: number,
  ): Uint8Array {
    this.#clockMs = Math.max(this.#clockMs, timestampMs);
    this.#forgetOldest(mark);
    const atMs = Math.min(this.#clockMs, mark.atMs ?? this.#clockMs);
    this.#filter?.count(mark.id, 1);
    return this.#append({ ...mark, atMs, result });
  }

  #append(added: IdempotencyRecord): Uint8Array {
    this.#index.add(added.id, added.atMs);
    const record = encodeIdempotencyRecord(added);
    this.#block.push(record);
    this.#isDirty = true;
    if (this.#block.length === RECORDS_PER_BLOCK) {
      this.#putBlock();
      this.#block = [];
    }
    return record;
  }

  /** Adds the latest records, and the stats, to the batch. */
  write(): void {
    if (!this.#isDirty) return;
    this.#isDirty = false;
    const { first, next } = this.#index;
    if (this.#block.length > 0) this.#putBlock();
    this.#batch.put(
      IDEMPOTENCY_KEY,
      encodeIdempotencyStats({ clockMs: this.#clockMs, first, next }),
    );
  }

  #putBlock(): void {
    this.#batch.put(recordBlockKey(this.#index.next - 1), encodeRecordBlock(this.#block));
  }

  /** Expires old records, and at least one if the index is full. */
  #forgetOldest({ id }: IdempotencyMark): void {
    const index = this.#index;
    const { recordsMax, recordMsMax, shareRecords = 0 } = this.#limits;
    const sizeMax = index.sizeOfClient(id) > shareRecords ? recordsMax - shareRecords : recordsMax;
    for (let count = 0; count < EXPIRED_PER_WRITE_MAX && index.size > 0; count += 1) {
      const isExpired = this.#clockMs - index.oldestMs > recordMsMax;
      if (index.size < sizeMax && !isExpired) return;
      const isKept =
        !isExpired && index.size < recordsMax && index.sizeOfOldestClient <= shareRecords;
      const kept = isKept ? this.#readOldest() : null;
      // A record that is requeued stays in the filter, which the main thread may be reading.
      if (kept === null) this.#filter?.count(index.oldestId, -1);
      index.drop();
      // Delete a stored block of idempotency records once its last record has been dropped.
      if (index.first % RECORDS_PER_BLOCK === 0)
        this.#batch.delete(recordBlockKey(index.first - 1));
      if (kept !== null) this.#append(kept);
    }
  }

  /**
   * Reads the oldest idempotency record from the engine.
   * @throws StorageError CORRUPT
   */
  #readOldest(): IdempotencyRecord {
    const { first } = this.#index;
    const { path } = this.#engine;
    const key = recordBlockKey(first);
    const [row] = this.#engine.getMany([key]);
    const decode = (block: Uint8Array): IdempotencyRecord | undefined =>
      decodeRecordInBlock(block, first % RECORDS_PER_BLOCK);
    const record = row === undefined ? undefined : decodeRow({ path, key }, row, decode);
    if (record === undefined) throw corrupt(path, `idempotency record ${first} is missing`);
    return record;
  }
}

/**
 * Loads the index of idempotency records.
 * @throws StorageError CORRUPT if one is missing
 */
function load(
  engine: Engine,
  { first, next }: IdempotencyStats,
  { idempotency: { recordsMax }, filter }: IdempotencyOptions,
): { readonly index: IdempotencyIndex; readonly block: Uint8Array[] } {
  const { path } = engine;
  const index = new IdempotencyIndex(first, recordsMax);
  let block: Uint8Array[] = [];
  const blocks = engine.iterate(recordBlockRange(first));
  try {
    for (let rows = blocks.next(BLOCKS_READ); rows.length > 0; rows = blocks.next(BLOCKS_READ)) {
      for (const { key, value } of rows) {
        const records = decodeRow({ path, key }, value, decodeRecordBlock);
        const before = Math.max(0, first - firstRecordAt(key));
        for (const { id, atMs } of records.slice(before)) {
          index.add(id, atMs);
          filter?.count(id, 1);
        }
        const isFull = records.length === RECORDS_PER_BLOCK;
        if (index.next === next) block = isFull ? [] : records.map(encodeIdempotencyRecord);
      }
    }
  } finally {
    blocks.close();
  }
  if (index.next === next) return { index, block };
  throw corrupt(
    path,
    `idempotency records ${first} to ${index.next} found, expected up to ${next}`,
  );
}
