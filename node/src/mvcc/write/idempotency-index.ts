/**
 * An in-memory hash table of the IDs of idempotency records. Without it, every idempotent write
 * would need a disk lookup, and every ID its own row.
 */
import { ID_CLIENT_BYTES } from "../../kv/index.ts";
import { keyedHash, randomHashSecret } from "./keyed-hash.ts";

const ID_BYTES = 16;
/** Enough for tests and idle clusters. */
const CAPACITY_FIRST = 1_024;

/** A record's slot is its number modulo the capacity. A link is a slot plus one, or 0 for none. */
interface Table {
  readonly capacity: number;
  readonly ids: Uint8Array;
  readonly timesMs: Float64Array;
  /** To the latest record of each hash. */
  readonly latest: Uint32Array;
  /** From each record to the one before it with the same hash. */
  readonly earlier: Uint32Array;
}

function tableOf(capacity: number): Table {
  return {
    capacity,
    ids: new Uint8Array(capacity * ID_BYTES),
    timesMs: new Float64Array(capacity),
    latest: new Uint32Array(capacity),
    earlier: new Uint32Array(capacity),
  };
}

function clientAt(ids: Uint8Array, start: number): number {
  let client = 0;
  for (let at = start; at < start + ID_CLIENT_BYTES; at += 1)
    client = 256 * client + (ids[at] ?? 0);
  return client;
}

export class IdempotencyIndex {
  readonly #secret = randomHashSecret();
  readonly #capacityMax: number;
  readonly #sizesByClient = new Map<number, number>();
  #table: Table;
  #first: number;
  #next: number;

  /** @param first the number of the first record to come */
  constructor(first: number, capacityMax: number) {
    this.#capacityMax = capacityMax;
    this.#table = tableOf(Math.min(CAPACITY_FIRST, capacityMax));
    this.#first = first;
    this.#next = first;
  }

  /** The number of the oldest record. */
  get first(): number {
    return this.#first;
  }

  /** The number that the next record gets. */
  get next(): number {
    return this.#next;
  }

  get size(): number {
    return this.#next - this.#first;
  }

  /** When the oldest record was made. There must be one. */
  get oldestMs(): number {
    return this.#table.timesMs[this.#first % this.#table.capacity] ?? Number.NaN;
  }

  /** The number of records whose client is that of this ID. */
  sizeOfClient(id: Uint8Array): number {
    return this.#sizesByClient.get(clientAt(id, 0)) ?? 0;
  }

  /** The number of records whose client is that of the oldest one. There must be one. */
  get sizeOfOldestClient(): number {
    const { capacity, ids } = this.#table;
    return this.#sizesByClient.get(clientAt(ids, (this.#first % capacity) * ID_BYTES)) ?? 0;
  }

  /** The number of the record with this id; null: there is none. */
  find(id: Uint8Array): number | null {
    const { capacity, latest, earlier } = this.#table;
    let link = latest[this.#hash(id)] ?? 0;
    while (link > 0) {
      if (this.#isAt(link - 1, id)) {
        // The records from `first` on fill the slots as a ring.
        return this.#first + ((link - 1 - (this.#first % capacity) + capacity) % capacity);
      }
      link = earlier[link - 1] ?? 0;
    }
    return null;
  }

  /** @throws RangeError if the index is full */
  add(id: Uint8Array, atMs: number): void {
    if (this.size === this.#table.capacity) this.#grow();
    this.#put(id, atMs);
    this.#count(clientAt(id, 0), 1);
  }

  /** Forgets the oldest record. */
  drop(): void {
    const { capacity, ids, latest, earlier } = this.#table;
    const slot = this.#first % capacity;
    const hash = this.#hash(ids.subarray(slot * ID_BYTES, (slot + 1) * ID_BYTES));
    // The oldest of its hash: the last link.
    let at = latest[hash] ?? 0;
    if (at === slot + 1) latest[hash] = 0;
    else {
      while (at > 0 && earlier[at - 1] !== slot + 1) at = earlier[at - 1] ?? 0;
      earlier[at - 1] = 0;
    }
    this.#first += 1;
    this.#count(clientAt(ids, slot * ID_BYTES), -1);
  }

  #count(client: number, change: 1 | -1): void {
    this.#sizesByClient.set(client, (this.#sizesByClient.get(client) ?? 0) + change);
  }

  #put(id: Uint8Array, atMs: number): void {
    const { capacity, ids, timesMs, latest, earlier } = this.#table;
    const slot = this.#next % capacity;
    const hash = this.#hash(id);
    ids.set(id, slot * ID_BYTES);
    timesMs[slot] = atMs;
    earlier[slot] = latest[hash] ?? 0;
    latest[hash] = slot + 1;
    this.#next += 1;
  }

  /**
   * To its full size at once. Growing step by step would copy hundreds of thousands of records in
   * the end, and nothing is written meanwhile. The system gives memory only where it's used.
   */
  #grow(): void {
    const old = this.#table;
    const end = this.#next;
    if (old.capacity === this.#capacityMax) throw new RangeError(`index full: ${this.size} IDs`);
    this.#table = tableOf(this.#capacityMax);
    this.#next = this.#first;
    while (this.#next < end) {
      const slot = this.#next % old.capacity;
      const id = old.ids.subarray(slot * ID_BYTES, (slot + 1) * ID_BYTES);
      this.#put(id, old.timesMs[slot] ?? Number.NaN);
    }
  }

  #hash(id: Uint8Array): number {
    return (keyedHash(this.#secret, id) >>> 0) % this.#table.capacity;
  }

  #isAt(slot: number, id: Uint8Array): boolean {
    const { ids } = this.#table;
    for (let at = 0; at < ID_BYTES; at += 1) {
      if (ids[slot * ID_BYTES + at] !== id[at]) return false;
    }
    return true;
  }
}
