import assert from "node:assert/strict";
import { test } from "node:test";
import { keyedHash, randomHashSecret } from "./keyed-hash.ts";

/** The hash key 00 01 … 07, which the published test vectors use. */
const SECRET = [0x03020100, 0x07060504] as const;

/** The published hashes of the input 00 01 …, for each input length. */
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

test("the keyed hash matches the HalfSipHash-1-3 test vectors", () => {
  for (const [length, hash] of VECTORS) {
    const bytes = Uint8Array.from({ length }, (_, at) => at);
    assert.equal(keyedHash(SECRET, bytes), hash | 0, `${length} bytes`);
  }
});

test("each generated hash secret is different", () => {
  assert.notDeepEqual(randomHashSecret(), randomHashSecret());
});
