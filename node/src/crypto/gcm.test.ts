/** The contract of `Gcm`. The suite `addon` runs it with and without the add-on. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { addon } from "../native/index.ts";
import { createGcm, NONCE_BYTES, TAG_BYTES } from "./gcm.ts";

test("AES-GCM passes test cases 13 and 14 of the GCM specification", () => {
  const gcm = createGcm(Buffer.alloc(32), addon.cipher);
  for (const expected of [
    "530f8afbc74536b9a963b4f1c4cb738b",
    "cea7403d4d606b6e074ec5d3baf39d18d0d1c8a799996bf0265b98b5d48ab919",
  ]) {
    const record = Buffer.alloc(expected.length / 2);
    gcm.seal(Buffer.alloc(NONCE_BYTES), Buffer.alloc(record.length - TAG_BYTES), record);
    assert.equal(record.toString("hex"), expected);
  }
});

test("a reused GCM context encrypts like node:crypto, and rejects modified records", () => {
  const key = randomBytes(32);
  const gcm = createGcm(key, addon.cipher);
  for (const length of [0, 1, 15, 16, 17, 4097, 0, 2 ** 20]) {
    const [header, plain] = [randomBytes(NONCE_BYTES + 5), randomBytes(length)];
    const record = randomBytes(3 + length + TAG_BYTES);
    const expected = Buffer.from(record);
    gcm.seal(header, plain, record);
    createGcm(key, null).seal(header, plain, expected);
    assert.deepEqual(record, expected);
    const places = [
      [header, 0],
      [header, NONCE_BYTES],
      [record, 3],
      [record, record.length - 1],
    ] as const;
    for (const [bytes, at] of places) {
      const opened = randomBytes(length);
      bytes[at] = bytes.readUInt8(at) ^ 1;
      assert.equal(gcm.open(header, opened, record), false);
      assert.deepEqual(opened, Buffer.alloc(length));
      bytes[at] = bytes.readUInt8(at) ^ 1;
      assert.equal(gcm.open(header, opened, record), true);
      assert.deepEqual(opened, plain);
    }
  }
});

test("AES-GCM rejects a key or a record that is too short", () => {
  const seal = (keyBytes: number, recordBytes: number) => () =>
    createGcm(Buffer.alloc(keyBytes), addon.cipher).seal(
      Buffer.alloc(NONCE_BYTES),
      Buffer.alloc(8),
      Buffer.alloc(recordBytes),
    );
  assert.throws(seal(31, 8 + TAG_BYTES));
  assert.throws(seal(32, 7 + TAG_BYTES));
});
