/**
 * The current records as a command sees them: first the changes of the current batch, then a cache
 * of recently written records. Keys are hashed once and compared as bytes, which is cheaper than
 * converting each to a string.
 */
import {
  type KeyRange,
  readRecord,
  recordBytes,
  type Scratch,
  type StoredRecord,
  writeRecord,
} from "../../kv/index.ts";
import { type HashSecret, keyedHash } from "./keyed-hash.ts";

const HEADER_BYTES = 8;
const WAYS = 4;
/** Bytes of cache memory per hash table slot. Few cache entries are smaller than this. */
const BYTES_PER_SLOT = 128;
/** Maximum size of a cached entry. A larger one would evict hundreds of others. */
export const CACHED_ENTRY_BYTES_MAX: number = 16 * 1024;
/** The cache position that means "no entry". No real entry starts at byte 0 of the buffer. */
const NOWHERE = 0;

/** A key with its hash, so that the hash is computed only once. */
export interface HashedKey {
  readonly key: Uint8Array;
  /** The key's hash, computed by `keyedHash`. */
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
  /** The hash table. Each slot has an entry's position: the total bytes written before it. */
  readonly #slots: Float64Array;
  /** Each cached entry's offset in the ring buffer, stored to avoid a costly modulo per read. */
  readonly #offsets: Int32Array;
  /** The hash of each slot's key, which avoids most key comparisons. */
  readonly #hashes: Int32Array;
  readonly #bucketMask: number;
  /** The position in the ring buffer at which the next entry begins. */
  #head = 1;

  /**
   * Allocates the cache as a ring buffer of `bytesMax` bytes.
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

  /** @returns the cached record. Its value is a view that is valid until the next `set`. */
  get(hashed: HashedKey): StoredRecord | undefined {
    const slot = this.#find(hashed);
    if (slot < 0) return undefined;
    const at = this.#offsetOf(slot);
    const recordAt = at + HEADER_BYTES + hashed.key.length;
    return readRecord(this.#ring, recordAt, recordAt + this.#ring.view.getUint32(at + 4));
  }

  /** Caches a record. Its value must not be a view that `get` returned. */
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

  clear(): void {
    this.#slots.fill(NOWHERE);
  }

  /** Returns the slot of this key's entry, or -1 if the ring buffer doesn't hold it. */
  #find({ key, hash }: HashedKey): number {
    const first = (hash & this.#bucketMask) * WAYS;
    for (let slot = first; slot < first + WAYS; slot += 1) {
      if (this.#hashes[slot] !== hash || !this.#isHeld(this.#slots[slot] ?? NOWHERE)) continue;
      if (this.#hasKey(slot, key)) return slot;
    }
    return -1;
  }

  /** Returns the slot to reuse in a hash bucket: a free one, or else the oldest entry's. */
  #oldestSlot(hash: number): number {
    const first = (hash & this.#bucketMask) * WAYS;
    let oldest = first;
    for (let slot = first + 1; slot < first + WAYS; slot += 1) {
      if ((this.#slots[slot] ?? NOWHERE) < (this.#slots[oldest] ?? NOWHERE)) oldest = slot;
    }
    return oldest;
  }

  /** Appends an entry to the ring buffer, overwriting the oldest entries. */
  #append(slot: number, { key, hash }: HashedKey, record: StoredRecord): void {
    const bytes = recordBytes(record);
    const size = HEADER_BYTES + key.length + bytes;
    const left = this.#ringBytes - (this.#head % this.#ringBytes);
    // An entry is contiguous, so wrap around early if it doesn't fit before the ring's end.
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

  /** Whether the cache entry at this ring buffer position hasn't been overwritten yet. */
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

/** A key's record as the current batch sees it. `record` is undefined if there's no such key. */
export interface OverlayEntry extends HashedKey {
  record: StoredRecord | undefined;
  /** False until the record has been read from the engine, unless it was cached or written. */
  isKnown: boolean;
  isChanged: boolean;
  /** The next key with the same hash, in a collision chain. */
  readonly next: OverlayEntry | null;
}

export class RecordOverlay {
  #cache: RecordCache;
  readonly #secret: HashSecret;
  #known = new Map<number, OverlayEntry>();
  readonly #changed: OverlayEntry[] = [];
  /** The last key that was looked up, cached because it's usually changed next. */
  #last: OverlayEntry | null = null;

  /**
   * Creates the in-memory layer of records.
   * @param cacheBytes its cache size for recent writes
   */
  constructor(cacheBytes: number, secret: HashSecret) {
    this.#cache = new RecordCache(cacheBytes);
    this.#secret = secret;
  }

  /** Replaces the cache with an empty one. Call it only between batches. */
  resize(cacheBytes: number): void {
    this.#cache = new RecordCache(cacheBytes);
  }

  /** Returns a key's entry, and adds one if there is none. Don't modify `key` afterwards. */
  find(key: Uint8Array): OverlayEntry {
    if (this.#last?.key === key) return this.#last;
    const hashed = { key, hash: keyedHash(this.#secret, key) };
    return this.#knownAs(hashed) ?? this.#insert(hashed, this.#cache.get(hashed));
  }

  /** Records that a command wrote the key. */
  change(key: Uint8Array, record: StoredRecord): void {
    const known = this.find(key);
    known.isKnown = true;
    known.record = record;
    if (!known.isChanged) this.#changed.push(known);
    known.isChanged = true;
  }

  /**
   * Records that a command deleted the key. If the batch never looked the key up, it's only evicted
   * from the cache, to save memory: it's part of a range delete, after which the batch ends.
   */
  delete(key: Uint8Array): void {
    const hashed = { key, hash: keyedHash(this.#secret, key) };
    const known = this.#knownAs(hashed);
    if (known !== undefined) known.record = undefined;
    this.#cache.delete(hashed);
  }

  /** Records that a command deletes a large range. That empties the cache, which has no order. */
  deleteRange({ start, end }: KeyRange): void {
    this.#cache.clear();
    for (const first of this.#known.values()) {
      for (let known: OverlayEntry | null = first; known !== null; known = known.next) {
        const isBeforeEnd = end.length === 0 || Buffer.compare(known.key, end) < 0;
        if (isBeforeEnd && Buffer.compare(known.key, start) >= 0) known.record = undefined;
      }
    }
  }

  /**
   * Moves the batch's changes into the cache, after the batch has been written. This can't happen
   * earlier, because records that the batch read are views of the cache's buffer.
   */
  settle(): void {
    for (const known of this.#changed) {
      if (known.record !== undefined) this.#cache.set(known, known.record);
    }
    this.#changed.length = 0;
    // Avoid `Map.clear`: V8 links the emptied table to its successor, so once one table reaches the
    // old generation, all later ones are retained with their entries.
    this.#known = new Map();
    this.#last = null;
  }

  #knownAs({ key, hash }: HashedKey): OverlayEntry | undefined {
    for (let known = this.#known.get(hash) ?? null; known !== null; known = known.next) {
      if (!isSameKey(known.key, key)) continue;
      this.#last = known;
      return known;
    }
    return undefined;
  }

  #insert({ key, hash }: HashedKey, record: StoredRecord | undefined): OverlayEntry {
    const next = this.#known.get(hash) ?? null;
    const known = { key, hash, record, isKnown: record !== undefined, isChanged: false, next };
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
