/**
 * The current records as a command sees them: first the changes of the current batch, then a cache
 * of recently written records. Keys are hashed once and compared as bytes, which is cheaper than
 * converting each to a string.
 */
import {
  readRecord,
  recordBytes,
  type Scratch,
  type StoredRecord,
  writeRecord,
} from "../../kv/index.ts";
import { type HashSecret, keyedHash } from "./keyed-hash.ts";

const HEADER_BYTES = 8;
const WAYS = 4;
/** One position for so many bytes of the ring at most: entries are seldom smaller. */
const BYTES_PER_SLOT = 128;
/** A larger entry would push out hundreds of others. */
export const CACHED_ENTRY_BYTES_MAX: number = 16 * 1024;
/** The ring's first byte is never used, so it can stand for no position. */
const NOWHERE = 0;

/** A key with its hash, which is worked out once. */
export interface HashedKey {
  readonly key: Uint8Array;
  /** See `keyedHash`. */
  readonly hash: number;
}

/**
 * Caches recently written records, so that an overwrite doesn't have to read the record that it
 * supersedes. Those reads took a quarter of the writer thread's time. The cache is one ring buffer
 * and arrays of positions, because a hundred thousand long-lived objects cost the garbage collector
 * as much as the reads did (docs/adr/0002-state-layout.md).
 *
 *   entry  key bytes u32 · record bytes u32 · key · record
 */
export class RecordCache {
  readonly #ring: Scratch;
  readonly #ringBytes: number;
  /** Buckets of `WAYS` positions. A position counts bytes over all rounds of the ring. */
  readonly #slots: Float64Array;
  /** The offset of each position in the ring. Computing it would cost as much as the lookup. */
  readonly #offsets: Int32Array;
  /** The hash of each slot's key, which avoids most key comparisons. */
  readonly #hashes: Int32Array;
  readonly #bucketMask: number;
  /** Where the next entry begins. */
  #head = 1;

  /**
   * @param bytesMax of the ring, which is taken as it is filled
   * @throws RangeError when not even a few of the largest entries fit
   */
  constructor(bytesMax: number) {
    if (!(bytesMax >= 4 * CACHED_ENTRY_BYTES_MAX)) {
      throw new RangeError(`a record cache of ${bytesMax} bytes is too small`);
    }
    const bytes = new Uint8Array(bytesMax);
    this.#ring = { bytes, view: new DataView(bytes.buffer) };
    this.#ringBytes = bytesMax;
    const buckets = 2 ** Math.floor(Math.log2(bytesMax / BYTES_PER_SLOT / WAYS));
    this.#slots = new Float64Array(buckets * WAYS);
    this.#offsets = new Int32Array(buckets * WAYS);
    this.#hashes = new Int32Array(buckets * WAYS);
    this.#bucketMask = buckets - 1;
  }

  /** @returns the record, whose value is a view that holds until the next `set` */
  get(hashed: HashedKey): StoredRecord | undefined {
    const slot = this.#find(hashed);
    if (slot < 0) return undefined;
    const at = this.#offsetOf(slot);
    const recordAt = at + HEADER_BYTES + hashed.key.length;
    return readRecord(this.#ring, recordAt, recordAt + this.#ring.view.getUint32(at + 4));
  }

  /** Takes a record in; its value must not be a view that `get` gave. */
  set(hashed: HashedKey, record: StoredRecord): void {
    const { key } = hashed;
    const bytes = recordBytes(record);
    const known = this.#find(hashed);
    if (HEADER_BYTES + key.length + bytes > CACHED_ENTRY_BYTES_MAX) {
      if (known >= 0) this.#slots[known] = NOWHERE;
    } else if (known >= 0 && this.#ring.view.getUint32(this.#offsetOf(known) + 4) === bytes) {
      writeRecord(this.#ring, this.#offsetOf(known) + HEADER_BYTES + key.length, record);
    } else {
      const slot = known >= 0 ? known : this.#oldestSlot(hashed.hash);
      this.#append(slot, hashed, record);
    }
  }

  delete(hashed: HashedKey): void {
    const slot = this.#find(hashed);
    if (slot >= 0) this.#slots[slot] = NOWHERE;
  }

  /** Slot of the entry with this key, if the ring still holds it; else -1. */
  #find({ key, hash }: HashedKey): number {
    const first = (hash & this.#bucketMask) * WAYS;
    for (let slot = first; slot < first + WAYS; slot += 1) {
      if (this.#hashes[slot] !== hash || !this.#isHeld(this.#slots[slot] ?? NOWHERE)) continue;
      if (this.#hasKey(slot, key)) return slot;
    }
    return -1;
  }

  /** The slot to reuse in a bucket. Free and overwritten slots come first. */
  #oldestSlot(hash: number): number {
    const first = (hash & this.#bucketMask) * WAYS;
    let oldest = first;
    for (let slot = first + 1; slot < first + WAYS; slot += 1) {
      if ((this.#slots[slot] ?? NOWHERE) < (this.#slots[oldest] ?? NOWHERE)) oldest = slot;
    }
    return oldest;
  }

  /** Writes an entry over the oldest ones. */
  #append(slot: number, { key, hash }: HashedKey, record: StoredRecord): void {
    const bytes = recordBytes(record);
    const size = HEADER_BYTES + key.length + bytes;
    const left = this.#ringBytes - (this.#head % this.#ringBytes);
    // An entry lies in one piece.
    if (left < size) this.#head += left;
    const at = this.#head % this.#ringBytes;
    this.#ring.view.setUint32(at, key.length);
    this.#ring.view.setUint32(at + 4, bytes);
    this.#ring.bytes.set(key, at + HEADER_BYTES);
    writeRecord(this.#ring, at + HEADER_BYTES + key.length, record);
    this.#slots[slot] = this.#head;
    this.#offsets[slot] = at;
    this.#hashes[slot] = hash;
    this.#head += size;
  }

  #offsetOf(slot: number): number {
    return this.#offsets[slot] ?? NOWHERE;
  }

  /** Nothing was written over it. */
  #isHeld(position: number): boolean {
    return position !== NOWHERE && position >= this.#head - this.#ringBytes;
  }

  #hasKey(slot: number, key: Uint8Array): boolean {
    const { bytes, view } = this.#ring;
    const at = this.#offsetOf(slot);
    if (view.getUint32(at) !== key.length) return false;
    for (let n = 0; n < key.length; n += 1) {
      if (bytes[at + HEADER_BYTES + n] !== key[n]) return false;
    }
    return true;
  }
}

/** What is known of one key; `record` is undefined when the key does not exist. */
export interface KnownRecord extends HashedKey {
  record: StoredRecord | undefined;
  isChanged: boolean;
  /** Another key of the same hash. */
  readonly next: KnownRecord | null;
}

export class RecordOverlay {
  readonly #cache: RecordCache;
  readonly #secret: HashSecret;
  #known = new Map<number, KnownRecord>();
  readonly #changed: KnownRecord[] = [];
  /** What was looked up last, which most often is what is changed next. */
  #last: KnownRecord | null = null;

  /** @param cacheBytes for records that were written last */
  constructor(cacheBytes: number, secret: HashSecret) {
    this.#cache = new RecordCache(cacheBytes);
    this.#secret = secret;
  }

  /** @returns undefined if the caller must read the key from the engine and `add` it */
  find(key: Uint8Array): KnownRecord | undefined {
    if (this.#last?.key === key) return this.#last;
    const hash = keyedHash(this.#secret, key);
    const known = this.#knownAs({ key, hash });
    if (known !== undefined) return known;
    const record = this.#cache.get({ key, hash });
    return record === undefined ? undefined : this.#insert({ key, hash }, record);
  }

  /** What the engine has of a key that `find` did not know. The key must not change. */
  add(key: Uint8Array, record: StoredRecord | undefined): KnownRecord {
    return this.#insert({ key, hash: keyedHash(this.#secret, key) }, record);
  }

  /** A command wrote it. */
  change(key: Uint8Array, record: StoredRecord): void {
    const known = this.find(key) ?? this.add(key, record);
    known.record = record;
    if (!known.isChanged) this.#changed.push(known);
    known.isChanged = true;
  }

  /**
   * A command deleted it. Nothing is kept of a key that no command has looked up: it was in a range
   * delete, which may have hundreds of thousands, and after which `settle` comes first.
   */
  delete(key: Uint8Array): void {
    const hashed = { key, hash: keyedHash(this.#secret, key) };
    const known = this.#knownAs(hashed);
    if (known !== undefined) known.record = undefined;
    this.#cache.delete(hashed);
  }

  /**
   * Everything is written: forgets the batch. Only now may the cache take records in, because those
   * that were read are views on it.
   */
  settle(): void {
    for (const known of this.#changed) {
      if (known.record !== undefined) this.#cache.set(known, known.record);
    }
    this.#changed.length = 0;
    // Not `clear`: V8 links the table that it empties to the next one, so that once one is old, all
    // later ones are kept with the entries that they held.
    this.#known = new Map();
    this.#last = null;
  }

  #knownAs({ key, hash }: HashedKey): KnownRecord | undefined {
    for (let known = this.#known.get(hash) ?? null; known !== null; known = known.next) {
      if (!isSameKey(known.key, key)) continue;
      this.#last = known;
      return known;
    }
    return undefined;
  }

  #insert({ key, hash }: HashedKey, record: StoredRecord | undefined): KnownRecord {
    const next = this.#known.get(hash) ?? null;
    const known = { key, hash, record, isChanged: false, next };
    this.#known.set(hash, known);
    this.#last = known;
    return known;
  }
}

function isSameKey(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false;
  for (let at = 0; at < a.length; at += 1) if (a[at] !== b[at]) return false;
  return true;
}
