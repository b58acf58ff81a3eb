/**
 * Current records while commands are applied: first as earlier commands of the same batch left
 * them, then from the cache of those written last. Keys are compared as bytes and hashed once;
 * strings of them would be made, hashed and interned for each command.
 */
import type { StoredRecord } from "../../kv/index.ts";
import { type HashSecret, keyedHash } from "./keyed-hash.ts";
import { type HashedKey, RecordCache } from "./record-cache.ts";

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

  /** @returns undefined when it must be read from the engine, and then be told by `add` */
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
