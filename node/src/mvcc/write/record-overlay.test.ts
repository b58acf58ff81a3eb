import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { type KvRecord, toRevision } from "../../kv/index.ts";
import { keyedHash } from "./keyed-hash.ts";
import { RecordOverlay } from "./record-overlay.ts";

const CACHE_BYTES = 64 * 1024;
const SECRET = [1, 2] as const;

function keyOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

function recordOf(revision: number): KvRecord {
  return {
    modRevision: toRevision(revision),
    createRevision: toRevision(1),
    version: 1,
    lease: 0n,
    value: Uint8Array.of(revision),
  };
}

/** Finds two keys with the same hash. A few hundred thousand random keys contain such a pair. */
function collidingKeys(): readonly [Uint8Array, Uint8Array] {
  const random = seededRandom(1);
  const seen = new Map<number, Uint8Array>();
  for (;;) {
    const key = Uint8Array.from({ length: 8 }, () => Math.floor(random() * 256));
    const hash = keyedHash(SECRET, key);
    const other = seen.get(hash);
    if (other !== undefined) return [other, key];
    seen.set(hash, key);
  }
}

/** The CRC-32 polynomial. XORing a key with a multiple of it leaves the key's CRC-32 unchanged. */
const CRC_POLYNOMIAL = 0x1_db71_0641n;

/** Returns the n-th of 65,536 keys that have the same CRC-32. */
function keyOfOneCrc(n: number): Uint8Array {
  let bits = 0n;
  for (let at = 0; at < 16; at += 1) {
    if (((n >> at) & 1) === 1) bits ^= CRC_POLYNOMIAL << BigInt(at);
  }
  return new Uint8Array(BigUint64Array.of(bits).buffer);
}

test("the write path's record cache remembers that a key doesn't exist after it has been looked up once", () => {
  const overlay = new RecordOverlay(CACHE_BYTES, SECRET);
  const key = keyOf("a");
  assert.equal(overlay.find(key).isKnown, false);
  Object.assign(overlay.find(key), { record: undefined, isKnown: true });
  assert.ok(overlay.find(key).isKnown);
  assert.equal(overlay.find(keyOf("a")).record, undefined);
});

test("a batch sees its own changes, and the next batch sees the final ones", () => {
  const overlay = new RecordOverlay(CACHE_BYTES, SECRET);
  Object.assign(overlay.find(keyOf("a")), { record: recordOf(1), isKnown: true });
  overlay.change(keyOf("a"), recordOf(2));
  assert.deepEqual(overlay.find(keyOf("a")).record, recordOf(2));
  overlay.settle();
  assert.deepEqual(overlay.find(keyOf("a")).record, recordOf(2));
  overlay.delete(keyOf("a"));
  overlay.settle();
  assert.equal(overlay.find(keyOf("a")).isKnown, false, "the engine knows that it is gone");
});

test("a key that was written and then deleted in one batch does not come back", () => {
  const overlay = new RecordOverlay(CACHE_BYTES, SECRET);
  overlay.change(keyOf("a"), recordOf(1));
  overlay.settle();
  overlay.change(keyOf("a"), recordOf(2));
  overlay.delete(keyOf("a"));
  assert.equal(overlay.find(keyOf("a")).record, undefined);
  overlay.settle();
  assert.equal(overlay.find(keyOf("a")).isKnown, false);
});

test("a record that a write batch has read but not changed isn't added to the record cache", () => {
  const overlay = new RecordOverlay(CACHE_BYTES, SECRET);
  Object.assign(overlay.find(keyOf("a")), { record: recordOf(1), isKnown: true });
  overlay.settle();
  assert.equal(overlay.find(keyOf("a")).isKnown, false);
});

test("keys with the same hash keep separate cached records, during a write batch and after it", () => {
  const [one, other] = collidingKeys();
  const overlay = new RecordOverlay(CACHE_BYTES, SECRET);
  overlay.change(one, recordOf(1));
  assert.equal(overlay.find(other).isKnown, false);
  overlay.change(other, recordOf(2));
  assert.deepEqual(overlay.find(one).record, recordOf(1));
  overlay.settle();
  assert.deepEqual(overlay.find(other).record, recordOf(2));
  assert.deepEqual(overlay.find(one).record, recordOf(1));
});

test("keys crafted to share a CRC-32 don't degrade lookups to a linear search", () => {
  const overlay = new RecordOverlay(CACHE_BYTES, SECRET);
  const first = keyOfOneCrc(0);
  let comparisons = 0;
  Object.defineProperty(first, "length", {
    get: () => {
      comparisons += 1;
      return 8;
    },
  });
  overlay.change(first, recordOf(1));
  comparisons = 0;
  for (let n = 1; n < 1000; n += 1) {
    const key = keyOfOneCrc(n);
    assert.equal(crc32(key), crc32(keyOfOneCrc(0)));
    overlay.change(key, recordOf(n + 1));
  }
  assert.equal(comparisons, 0);
});

test("records that a batch has read stay intact while it changes other records", () => {
  const overlay = new RecordOverlay(CACHE_BYTES, SECRET);
  const keys = Array.from({ length: 400 }, (_, n) => keyOf(`key-${n}`));
  const large = (revision: number): KvRecord => ({
    ...recordOf(revision),
    value: new Uint8Array(500).fill(revision % 256),
  });
  for (const [at, key] of keys.entries()) overlay.change(key, large(at + 1));
  overlay.settle();
  const read = keys.flatMap((key, at) => {
    const record = overlay.find(key).record;
    return record === undefined ? [] : [{ record, revision: at + 1 }];
  });
  assert.ok(read.length > 50, `${read.length} are in memory`);
  for (const [at, key] of keys.entries()) overlay.change(key, large(at + 1001));
  for (const { record, revision } of read) assert.deepEqual(record, large(revision));
});
