import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, key, rejects } from "../../testing/crypto/crypto.ts";
import { CryptoError } from "./crypto-error.ts";
import { generateKeyRing, type KeyRing, parseKeyRing } from "./key-ring.ts";
import { keyIdOf, ValueCipher } from "./value-cipher.ts";

function newRing(): KeyRing {
  return parseKeyRing(generateKeyRing(), "test");
}

function ringOf(active: string, keys: Record<string, number>, id = "ring-1"): KeyRing {
  const encoded = Object.entries(keys).map(([name, seed]) => [name, key(seed)]);
  const content = { version: 1, id, active, keys: Object.fromEntries(encoded) };
  return parseKeyRing(JSON.stringify(content), "test");
}

test("values of all sizes decrypt to the original plaintext", () => {
  const cipher = new ValueCipher(newRing());
  for (const size of [0, 1, 15, 16, 17, 256, 4096, 1024 * 1024]) {
    const value = new Uint8Array(size).map((_, at) => at & 0xff);
    const sealed = cipher.seal(bytes("name"), value);
    assert.deepEqual(cipher.open(bytes("name"), sealed), value);
  }
  assert.equal(cipher.stats().sealed, 8);
  assert.equal(cipher.stats().opened, 8);
});

test("the cipher returns plain Uint8Arrays that share no memory with its inputs", () => {
  const cipher = new ValueCipher(newRing());
  const value = bytes("value");
  const sealed = cipher.seal(bytes("k"), value);
  value.fill(0);
  const opened = cipher.open(bytes("k"), sealed);
  sealed.fill(0);
  assert.deepEqual(opened, bytes("value"));
  assert.equal(Buffer.isBuffer(sealed), false);
  assert.equal(Buffer.isBuffer(opened), false);
});

test("an encrypted record doesn't contain the plaintext, and no two records are equal", () => {
  const cipher = new ValueCipher(newRing());
  const value = bytes("a secret of some length");
  const records = Array.from({ length: 100 }, () => Buffer.from(cipher.seal(bytes("k"), value)));
  assert.equal(new Set(records.map((record) => record.toString("hex"))).size, 100);
  assert.ok(records.every((record) => !record.includes("secret")));
});

test("an encrypted record with any bit flipped is rejected", () => {
  const cipher = new ValueCipher(newRing());
  const sealed = cipher.seal(bytes("name"), bytes("some value"));
  for (let bit = 0; bit < sealed.length * 8; bit += 1) {
    const damaged = Uint8Array.from(sealed);
    damaged[bit >> 3] = (damaged[bit >> 3] ?? 0) ^ (1 << (bit & 7));
    assert.throws(() => cipher.open(bytes("name"), damaged), CryptoError, `bit ${bit}`);
  }
  assert.equal(cipher.stats().rejected, sealed.length * 8);
});

test("a truncated or extended encrypted record is rejected", () => {
  const cipher = new ValueCipher(newRing());
  const sealed = cipher.seal(bytes("name"), bytes("some value"));
  for (let length = 0; length < sealed.length; length += 1) {
    assert.throws(() => cipher.open(bytes("name"), sealed.subarray(0, length)), CryptoError);
  }
  rejects(() => cipher.open(bytes("name"), new Uint8Array(0)), "RECORD_TRUNCATED");
  rejects(() => cipher.open(bytes("name"), Buffer.concat([sealed, sealed])), "RECORD_REJECTED");
});

test("decrypting random bytes only ever throws a CryptoError", () => {
  const cipher = new ValueCipher(newRing());
  let state = 0x9e37_79b9;
  const next = (): number => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return state >>> 0;
  };
  for (let round = 0; round < 5_000; round += 1) {
    const garbage = Uint8Array.from({ length: next() % 120 }, () => next() & 0xff);
    if (round % 2 === 0 && garbage.length > 2) garbage.set([1, next() % 20]);
    assert.throws(() => cipher.open(bytes("name"), garbage), CryptoError);
  }
});

test("an encrypted record that is moved to another key name is rejected", () => {
  const cipher = new ValueCipher(newRing());
  const sealed = cipher.seal(bytes("a"), bytes("value"));
  rejects(() => cipher.open(bytes("b"), sealed), "RECORD_REJECTED");
  rejects(() => cipher.open(bytes(""), sealed), "RECORD_REJECTED");
  rejects(() => cipher.open(bytes("a\0"), sealed), "RECORD_REJECTED");
});

test("an unusually long key name is authenticated in full", () => {
  const cipher = new ValueCipher(newRing());
  const long = new Uint8Array(10_000).fill(1);
  const sealed = cipher.seal(long, bytes("value"));
  assert.deepEqual(cipher.open(long, sealed), bytes("value"));
  // The ring's ID is still authenticated after the buffer for key names has grown.
  const other = new ValueCipher(ringOf("k1", { k1: 1 }, "ring-2"));
  const same = new ValueCipher(ringOf("k1", { k1: 1 }, "ring-2"));
  assert.deepEqual(same.open(long, other.seal(long, bytes("v"))), bytes("v"));
  const short = other.seal(bytes("a"), bytes("v"));
  assert.deepEqual(same.open(bytes("a"), short), bytes("v"));
  assert.deepEqual(
    new ValueCipher(ringOf("k1", { k1: 1 }, "ring-2")).open(bytes("a"), short),
    bytes("v"),
  );
  long[9_999] = 2;
  rejects(() => cipher.open(long, sealed), "RECORD_REJECTED");
});

test("a value can't be decrypted with a key ring that has a different ID, even if it contains the same key", () => {
  const sealed = new ValueCipher(ringOf("k1", { k1: 1 })).seal(bytes("a"), bytes("value"));
  const other = new ValueCipher(ringOf("k1", { k1: 1 }, "ring-2"));
  rejects(() => other.open(bytes("a"), sealed), "RECORD_REJECTED");
});

test("a record is rejected if its key ID now names a different key", () => {
  const sealed = new ValueCipher(ringOf("k1", { k1: 1 })).seal(bytes("a"), bytes("value"));
  const other = new ValueCipher(ringOf("k1", { k1: 2 }));
  rejects(() => other.open(bytes("a"), sealed), "RECORD_REJECTED");
});

test("the error for a missing key names the key's ID", () => {
  const sealed = new ValueCipher(ringOf("k2", { k1: 1, k2: 2 })).seal(bytes("a"), bytes("v"));
  assert.equal(keyIdOf(sealed), "k2");
  const without = new ValueCipher(ringOf("k1", { k1: 1 }));
  rejects(() => without.open(bytes("a"), sealed), "KEY_MISSING", /key k2, which ring ring-1/);
});

test("a record in a newer format is rejected with a version error", () => {
  const cipher = new ValueCipher(newRing());
  const sealed = cipher.seal(bytes("a"), bytes("v"));
  sealed[0] = 2;
  rejects(() => cipher.open(bytes("a"), sealed), "RECORD_VERSION", /unknown format 2/);
});

test("a value that one process encrypted is decrypted by any other with the same ring", () => {
  const ring = newRing();
  const sealed = new ValueCipher(ring).seal(bytes("a"), bytes("v"));
  const restarted = new ValueCipher(ring);
  assert.deepEqual(restarted.open(bytes("a"), sealed), bytes("v"));
  assert.notDeepEqual(restarted.seal(bytes("a"), bytes("v")), sealed);
});

test("after a rotation, new values use the new key and old ones still decrypt", () => {
  const cipher = new ValueCipher(ringOf("k1", { k1: 1 }));
  const old = cipher.seal(bytes("a"), bytes("old"));
  cipher.replaceRing(ringOf("k2", { k1: 1, k2: 2 }));
  assert.equal(keyIdOf(cipher.seal(bytes("a"), bytes("v"))), "k1", "not before sealWith");
  cipher.sealWith("k2");
  const fresh = cipher.seal(bytes("a"), bytes("new"));
  assert.equal(keyIdOf(old), "k1");
  assert.equal(keyIdOf(fresh), "k2");
  assert.deepEqual(cipher.open(bytes("a"), old), bytes("old"));
  assert.deepEqual(cipher.open(bytes("a"), fresh), bytes("new"));
  cipher.replaceRing(ringOf("k2", { k2: 2 }));
  rejects(() => cipher.open(bytes("a"), old), "KEY_MISSING", /k1/);
  rejects(() => cipher.replaceRing(ringOf("k2", { k2: 2 }, "other")), "KEY_RING_CHANGED");
});

/** Returns the salt of a record whose key ID is `k1`. */
function saltOf(sealed: Uint8Array): string {
  return Buffer.from(sealed.subarray(4, 20)).toString("hex");
}

function counterOf(sealed: Uint8Array): number {
  return Buffer.from(sealed).readUIntBE(20, 6);
}

test("a nonce is never reused: when the counter reaches its limit, the salt changes", () => {
  const ring = ringOf("k1", { k1: 1 });
  const cipher = new ValueCipher(ring, { sealsPerSubkeyMax: 3 });
  const records = Array.from({ length: 8 }, () => cipher.seal(bytes("a"), bytes("v")));
  assert.deepEqual(records.map(counterOf), [1, 2, 3, 1, 2, 3, 1, 2]);
  const salts = records.map(saltOf);
  assert.equal(new Set(salts).size, 3);
  assert.equal(salts[0], salts[2]);
  assert.notEqual(salts[2], salts[3]);
  for (const record of records) assert.deepEqual(cipher.open(bytes("a"), record), bytes("v"));
  // Activating the same key again, as a reload does, doesn't reset the counter.
  cipher.replaceRing(ringOf("k1", { k1: 1, k2: 2 }));
  const next = cipher.seal(bytes("a"), bytes("v"));
  assert.equal(saltOf(next), salts[7]);
  assert.equal(counterOf(next), 3);
});
