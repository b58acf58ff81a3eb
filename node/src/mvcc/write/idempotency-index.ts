/**
 * An in-memory hash table of the IDs of idempotency records. Without it, every idempotent write
 * would need a disk lookup, and every ID its own row.
 */
import { ID_CLIENT_BYTES } from "../../kv/index.ts";
import { keyedHash, randomHashSecret } from "./keyed-hash.ts";

const ID_BYTES = 16;
/** The index's initial capacity, which is enough for tests and idle clusters. */
const CAPACITY_FIRST = 1_024;

/** A hash table in a ring buffer. A link is a record's position plus one, or 0 for none. */
interface Table {
  readonly capacity: number;
  readonly ids: Uint8Array;
  readonly timesMs: Float64Array;
  /** For each hash bucket, a link to its latest record. */
  readonly latest: Uint32Array;
  /** For each record, a link to the previous record in the same hash bucket. */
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

  /**
   * Creates an empty index.
   * @param first the sequence number of the first record to add
   */
  constructor(first: number, capacityMax: number) {
    this.#capacityMax = capacityMax;
    this.#table = tableOf(Math.min(CAPACITY_FIRST, capacityMax));
    this.#first = first;
    this.#next = first;
  }

  /** The sequence number of the oldest record. */
  get first(): number {
    return this.#first;
  }

  /** The sequence number that the next idempotency record gets. */
  get next(): number {
    return this.#next;
  }

  get size(): number {
    return this.#next - this.#first;
  }

  /** When the oldest record was created. The index must not be empty. */
  get oldestMs(): number {
    return this.#table.timesMs[this.#first % this.#table.capacity] ?? Number.NaN;
  }

  /** The ID of the oldest record, as a view. The index must not be empty. */
  get oldestId(): Uint8Array {
    const start = (this.#first % this.#table.capacity) * ID_BYTES;
    return this.#table.ids.subarray(start, start + ID_BYTES);
  }

  /** Returns how many records belong to the same client as this ID. */
  sizeOfClient(id: Uint8Array): number {
    return this.#sizesByClient.get(clientAt(id, 0)) ?? 0;
  }

  /** How many records belong to the client of the oldest record. The index must not be empty. */
  get sizeOfOldestClient(): number {
    const { capacity, ids } = this.#table;
    return this.#sizesByClient.get(clientAt(ids, (this.#first % capacity) * ID_BYTES)) ?? 0;
  }

  /** Returns the sequence number of the record with this ID, or null if there is none. */
  find(id: Uint8Array): number | null {
    const { capacity, latest, earlier } = this.#table;
    let link = latest[this.#hash(id)] ?? 0;
    while (link > 0) {
      if (this.#isAt(link - 1, id)) {
        // Convert the table slot to the record's sequence number. The slots form a ring.
        return this.#first + ((link - 1 - (this.#first % capacity) + capacity) % capacity);
      }
      link = earlier[link - 1] ?? 0;
    }
    return null;
  }

  /**
   * Adds the ID of a new idempotency record.
   * @throws RangeError if the index is full
   */
  add(id: Uint8Array, atMs: number): void {
    if (this.size === this.#table.capacity) this.#grow();
    this.#put(id, atMs);
    this.#count(clientAt(id, 0), 1);
  }

  /** Removes the oldest idempotency record from the index. */
  drop(): void {
    const { capacity, ids, latest, earlier } = this.#table;
    const slot = this.#first % capacity;
    const hash = this.#hash(this.oldestId);
    // The oldest record is the last link in its hash chain, so unlink it from the end.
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
   * Grows the table to its full size at once. Gradual growth would end up copying hundreds of
   * thousands of records while writes wait. The OS only allocates the pages that are used.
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
