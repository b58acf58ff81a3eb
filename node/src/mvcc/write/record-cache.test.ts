import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { type KvRecord, type StoredRecord, toRevision } from "../../kv/index.ts";
import { keyedHash } from "./keyed-hash.ts";
import { CACHED_ENTRY_BYTES_MAX, type HashedKey, RecordCache } from "./record-overlay.ts";

/** The smallest ring buffer that the cache accepts. */
const RING_BYTES = 4 * CACHED_ENTRY_BYTES_MAX;
const SECRET = [1, 2] as const;

function keyOf(text: string): HashedKey {
  const key = new TextEncoder().encode(text);
  return { key, hash: keyedHash(SECRET, key) };
}

function recordOf(revision: number, valueBytes: number): KvRecord {
  return {
    modRevision: toRevision(revision),
    createRevision: toRevision(1),
    version: 1,
    lease: 0n,
    value: new Uint8Array(valueBytes).fill(revision % 256),
  };
}

/** Copies a record, because the cache returns a view of its ring buffer. */
function copyOf(record: StoredRecord | undefined): StoredRecord | undefined {
  return record?.value == null ? record : { ...record, value: Uint8Array.from(record.value) };
}

test("the cache returns a record from when it is set until it is deleted", () => {
  const cache = new RecordCache(RING_BYTES);
  const key = keyOf("a");
  assert.equal(cache.get(key), undefined);
  cache.set(key, recordOf(1, 10));
  assert.deepEqual(cache.get(key), recordOf(1, 10));
  cache.set(key, recordOf(2, 10));
  assert.deepEqual(cache.get(key), recordOf(2, 10), "of the same size, in place");
  cache.set(key, recordOf(3, 500));
  assert.deepEqual(cache.get(key), recordOf(3, 500), "of another size");
  cache.delete(key);
  assert.equal(cache.get(key), undefined);
});

test("keys with the same hash are distinguished", () => {
  const cache = new RecordCache(RING_BYTES);
  const names = ["a", "b", "c"];
  const keys = names.map((name) => ({ ...keyOf(name), hash: 7 }));
  for (const [at, key] of keys.entries()) cache.set(key, recordOf(at + 1, 10));
  assert.deepEqual(
    keys.map((key) => cache.get(key)?.modRevision),
    [1, 2, 3],
  );
});

test("when too many cached records have the same hash, the oldest of them is evicted", () => {
  const cache = new RecordCache(RING_BYTES);
  const keys = ["a", "b", "c", "d", "e"].map((name) => ({ ...keyOf(name), hash: 7 }));
  for (const [at, key] of keys.entries()) cache.set(key, recordOf(at + 1, 10));
  assert.deepEqual(
    keys.map((key) => cache.get(key)?.modRevision),
    [undefined, 2, 3, 4, 5],
  );
});

test("an oversized record isn't cached, and evicts the key's previous record", () => {
  const cache = new RecordCache(RING_BYTES);
  const key = keyOf("a");
  cache.set(key, recordOf(1, 10));
  cache.set(key, recordOf(2, CACHED_ENTRY_BYTES_MAX));
  assert.equal(cache.get(key), undefined);
});

test("the cache rejects a size too small for a few of the largest entries", () => {
  for (const bytes of [0, 1024, RING_BYTES - 1, Number.NaN]) {
    assert.throws(() => new RecordCache(bytes), RangeError, String(bytes));
  }
});

test("crafted key bytes that overwrite an old entry in the cache's ring buffer aren't mistaken for a cached record", () => {
  const cache = new RecordCache(RING_BYTES);
  const victim = keyOf("victim");
  cache.set(keyOf("first"), recordOf(1, 100));
  // The second entry's position: after the unused first byte and the first entry.
  const location = 1 + 8 + "first".length + 34 + 100;
  cache.set(victim, recordOf(2, 100));
  const forged = new Uint8Array(4096);
  const view = new DataView(forged.buffer);
  view.setUint32(location - 8, victim.key.length);
  view.setUint32(location - 4, 134);
  forged.set(victim.key, location);
  forged.set([1, 1, 0, 0, 0, 0, 0, 0, 0, 9], location + victim.key.length);
  // Fill the cache's ring buffer, so that the crafted key overwrites its oldest entries.
  for (let n = 0; n < 4; n += 1) cache.set(keyOf(`filler-${n}`), recordOf(3, 15_900));
  cache.set({ key: forged, hash: keyedHash(SECRET, forged) }, recordOf(4, 10));
  assert.equal(cache.get(victim), undefined);
});

test("the cache never returns an outdated record, however often its ring wraps around", () => {
  const random = seededRandom(1);
  // The size isn't a power of two, so the ring wraps around at varying offsets.
  const cache = new RecordCache(RING_BYTES + 4321);
  const last = new Map<string, KvRecord>();
  let hits = 0;
  for (let revision = 1; revision <= 30_000; revision += 1) {
    const name = `key/${Math.floor(random() * 300)}`;
    const key = keyOf(name);
    const found = copyOf(cache.get(key));
    if (found !== undefined) {
      hits += 1;
      assert.deepEqual(found, last.get(name));
    }
    if (random() < 0.1) {
      cache.delete(key);
      last.delete(name);
    } else {
      const record = recordOf(revision, random() < 0.5 ? 200 : Math.floor(random() * 2000));
      cache.set(key, record);
      last.set(name, record);
    }
  }
  // The ring holds about 110 of the 300 keys, which average 590 bytes.
  assert.ok(hits > 5_000 && hits < 25_000, `${hits} hits`);
});
