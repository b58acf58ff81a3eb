/**
 * The leases as the commands of the current batch left them, and the index from leases to their
 * keys. Every change of a key's lease must go through `move`.
 */
import {
  creatorOf,
  currentKey,
  decodeLease,
  decodeRecord,
  deletionBytesMax,
  encodeLease,
  keyWithLease,
  type LeaseEnd,
  type LeaseMarks,
  leasedKey,
  leasedRange,
  leaseKey,
  NO_LEASE,
  type StoredLease,
  type StoredRecord,
  TAG_LEASE,
  tagRange,
} from "../../kv/index.ts";
import type { LeaseChange } from "../../replica/index.ts";
import type { Engine, EngineBatch } from "../engine.ts";
import { decodeRow } from "../errors.ts";

/** A dummy value for a lease's index row, whose key holds all the information. */
const HAS_LEASE = Uint8Array.of(1);
const NO_ROW = new Uint8Array(0);
/** Number of rows that are read at a time when counting leases. */
const COUNTED_ROWS_MAX = 1024;

export class PendingLeases {
  readonly #engine: Engine;
  readonly #batch: EngineBatch;
  /** Caches the leases that the current batch has read or changed. Undefined: no such lease. */
  #known = new Map<bigint, StoredLease | undefined>();
  readonly #changed = new Set<bigint>();
  #size = 0;
  readonly #sizesByCreator = new Map<string, number>();
  #changes: LeaseChange[] = [];

  constructor(engine: Engine, batch: EngineBatch) {
    this.#engine = engine;
    this.#batch = batch;
    this.#countStored();
  }

  /** How many leases there are. */
  get size(): number {
    return this.#size;
  }

  /** Returns the number of leases that this client created. */
  sizeOf(creator: string): number {
    return this.#sizesByCreator.get(creator) ?? 0;
  }

  get(id: bigint): StoredLease | undefined {
    if (this.#known.has(id)) return this.#known.get(id);
    const key = leaseKey(id);
    const [row] = this.#engine.getMany([key]);
    const lease =
      row === undefined ? undefined : decodeRow({ path: this.#engine.path, key }, row, decodeLease);
    this.#known.set(id, lease);
    return lease;
  }

  /**
   * Yields the lease's stored keys and their records.
   * @param rowsMax rows read at a time
   */
  *keysOf(
    id: bigint,
    rowsMax: number,
  ): Generator<{ readonly key: Uint8Array; readonly record: StoredRecord }, void> {
    const { path } = this.#engine;
    const rows = this.#engine.iterate(leasedRange(id));
    try {
      for (let batch = rows.next(rowsMax); batch.length > 0; batch = rows.next(rowsMax)) {
        const rowKeys = batch.map((row) => currentKey(keyWithLease(row.key)));
        const records = this.#engine.getMany(rowKeys);
        for (const [at, key] of rowKeys.entries()) {
          // If the key's record is missing, decode an invalid row, which throws a corruption error.
          const record = decodeRow({ path, key }, records[at] ?? NO_ROW, decodeRecord);
          yield { key: key.subarray(1), record };
        }
      }
    } finally {
      rows.close();
    }
  }

  /** Creates or updates a lease, and returns it. */
  grant(id: bigint, granted: Omit<StoredLease, "keyBytes">): StoredLease {
    const existing = this.get(id);
    const lease = { keyBytes: 0, ...existing, ...granted };
    this.#set(id, lease);
    if (existing !== undefined) this.#countLease(existing, -1);
    this.#countLease(lease, 1);
    const { ttlMs, grantedAt } = lease;
    this.#changes.push({ type: "granted", lease: id, ttlMs, grantedAt, owner: lease.owner });
    return lease;
  }

  /** Updates fields of an existing lease, and returns it. */
  mark(id: bigint, marks: LeaseMarks): StoredLease {
    const lease = { ...this.#existing(id), ...marks };
    this.#set(id, lease);
    return lease;
  }

  end(id: bigint, why: LeaseEnd): void {
    const lease = this.#existing(id);
    const { keyBytes } = lease;
    if (keyBytes !== 0) throw new Error(`lease ${id} ends with ${keyBytes} bytes of keys`);
    this.#set(id, undefined);
    this.#countLease(lease, -1);
    this.#changes.push({ type: why, lease: id });
  }

  /** Moves a key from one lease to another. */
  move(key: Uint8Array, from: bigint, to: bigint): void {
    if (from === to) return;
    if (from !== NO_LEASE) {
      this.#batch.delete(leasedKey(from, key));
      this.#count(from, -deletionBytesMax(key));
    }
    if (to !== NO_LEASE) {
      this.#batch.put(leasedKey(to, key), HAS_LEASE);
      this.#count(to, deletionBytesMax(key));
    }
  }

  /** Adds the rows of changed leases to the batch. */
  write(): void {
    for (const id of this.#changed) {
      const lease = this.#known.get(id);
      if (lease === undefined) this.#batch.delete(leaseKey(id));
      else this.#batch.put(leaseKey(id), encodeLease(lease));
    }
    this.#changed.clear();
  }

  /** Clears the cached leases after the batch has been written. */
  forget(): void {
    if (this.#known.size > 0) this.#known = new Map();
  }

  /** Returns the lease grants, revocations and expiries since the last call, in order. */
  takeChanges(): readonly LeaseChange[] {
    const changes = this.#changes;
    if (changes.length > 0) this.#changes = [];
    return changes;
  }

  /** Counts the stored leases. There are few enough that the counts needn't be stored. */
  #countStored(): void {
    const { path } = this.#engine;
    const rows = this.#engine.iterate(tagRange(TAG_LEASE));
    try {
      for (
        let all = rows.next(COUNTED_ROWS_MAX);
        all.length > 0;
        all = rows.next(COUNTED_ROWS_MAX)
      ) {
        for (const { key, value } of all)
          this.#countLease(decodeRow({ path, key }, value, decodeLease), 1);
      }
    } finally {
      rows.close();
    }
  }

  #countLease({ owner }: StoredLease, change: 1 | -1): void {
    this.#size += change;
    const { creator } = creatorOf(owner);
    if (creator === null) return;
    const size = this.sizeOf(creator) + change;
    if (size === 0) this.#sizesByCreator.delete(creator);
    else this.#sizesByCreator.set(creator, size);
  }

  #count(id: bigint, bytes: number): void {
    const lease = this.#existing(id);
    this.#set(id, { ...lease, keyBytes: lease.keyBytes + bytes });
  }

  #existing(id: bigint): StoredLease {
    const lease = this.get(id);
    if (lease === undefined) throw new Error(`a key has lease ${id}, which doesn't exist`);
    return lease;
  }

  #set(id: bigint, lease: StoredLease | undefined): void {
    this.#known.set(id, lease);
    this.#changed.add(id);
  }
}
