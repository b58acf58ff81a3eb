/**
 * HalfSipHash-1-3 (Aumasson and Bernstein), for hash tables whose keys clients choose. Without the
 * secret, a client can't construct colliding keys (hash flooding). Each process has its own secret,
 * so nothing replicated may depend on the hashes.
 */
import { randomBytes } from "node:crypto";

/** The hash's secret key: 64 random bits, as two signed integers. */
export type HashSecret = readonly [number, number];

export function randomHashSecret(): HashSecret {
  const bytes = randomBytes(8);
  return [bytes.readInt32LE(0), bytes.readInt32LE(4)];
}

const WORD_BYTES = 4;
/** The number of SipHash finalization rounds after the last input word. */
const FINAL_ROUNDS = 3;

/** Returns a 32-bit hash as a signed integer, which V8 stores without allocating. */
export function keyedHash(secret: HashSecret, bytes: Uint8Array): number {
  const words = Math.floor(bytes.length / WORD_BYTES);
  let v0 = secret[0];
  let v1 = secret[1];
  let v2 = 0x6c796765 ^ v0;
  let v3 = 0x74656462 ^ v1;
  for (let n = 0; n <= words + FINAL_ROUNDS; n += 1) {
    let word = 0;
    if (n < words) word = wordAt(bytes, n * WORD_BYTES);
    else if (n === words) word = lastWord(bytes);
    else if (n === words + 1) v2 ^= 0xff;
    v3 ^= word;
    v0 = (v0 + v1) | 0;
    v1 = rotate(v1, 5) ^ v0;
    v0 = rotate(v0, 16);
    v2 = (v2 + v3) | 0;
    v3 = rotate(v3, 8) ^ v2;
    v0 = (v0 + v3) | 0;
    v3 = rotate(v3, 7) ^ v0;
    v2 = (v2 + v1) | 0;
    v1 = rotate(v1, 13) ^ v2;
    v2 = rotate(v2, 16);
    v0 ^= word;
  }
  return v1 ^ v3;
}

function rotate(word: number, bits: number): number {
  return (word << bits) | (word >>> (32 - bits));
}

function wordAt(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] ?? 0) |
    ((bytes[at + 1] ?? 0) << 8) |
    ((bytes[at + 2] ?? 0) << 16) |
    ((bytes[at + 3] ?? 0) << 24)
  );
}

/** Returns the last input word: the leftover bytes and the input's length. */
function lastWord(bytes: Uint8Array): number {
  let word = bytes.length << 24;
  const rest = bytes.length % WORD_BYTES;
  for (let n = 0; n < rest; n += 1) word |= (bytes[bytes.length - rest + n] ?? 0) << (8 * n);
  return word;
}
