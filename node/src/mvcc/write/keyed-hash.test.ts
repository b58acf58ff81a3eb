import assert from "node:assert/strict";
import { test } from "node:test";
import { keyedHash, randomHashSecret } from "./keyed-hash.ts";

/** The key 00 01 … 07 of the published test vectors. */
const SECRET = [0x03020100, 0x07060504] as const;

/** Published hashes of the bytes 00 01 …, by their number. */
const VECTORS: readonly (readonly [number, number])[] = [
  [0, 0x5814c896],
  [1, 0xe7e864ca],
  [2, 0xbc4b0e30],
  [3, 0x01539939],
  [4, 0x7e059ea6],
  [5, 0x88e3d89b],
  [8, 0x577999b1],
  [63, 0x87178304],
];

test("hashes are those of HalfSipHash-1-3", () => {
  for (const [length, hash] of VECTORS) {
    const bytes = Uint8Array.from({ length }, (_, at) => at);
    assert.equal(keyedHash(SECRET, bytes), hash | 0, `${length} bytes`);
  }
});

test("each draw gives another secret", () => {
  assert.notDeepEqual(randomHashSecret(), randomHashSecret());
});
