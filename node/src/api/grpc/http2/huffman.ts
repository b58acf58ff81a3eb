/**
 * Decodes the Huffman code of HPACK (RFC 7541, Appendix B). The code is canonical: sorted by length
 * and then by symbol, each code word follows from the one before. So the lengths define it.
 */
import { ConnectionError, errorCodes } from "./frames.ts";

/** Bits in the code word of each byte, as digits in base 32. */
const lengths = [
  ..."dnsssssssoussussssssssusssssssss6aacd68baa8b8666555666666678f6ca",
  ..."d67777777777777777777777878djde6f56565666577666567655677777fbeds",
  ..."kmkkmmmnmnnnnnonoomnonnnnlmnmnnomlkmmnnlnmmolmnnllmlnmnnkmmmnmmn",
  ..."qqkjmnmpqqqrrqopjlqrrqrollqqsrrrkoklmllnmmppooqnqrqqrrrrrsrrrrrq",
].map((digit) => Number.parseInt(digit, 32));

const bitsMin = 5;
const bitsMax = 30;
const paddingBitsMax = 7;

/** In the order of their code words. The last code word, EOS, has no symbol. */
const symbols = Uint8Array.from(
  [...lengths.keys()].sort((a, b) => (lengths[a] ?? 0) - (lengths[b] ?? 0)),
);
/** By length: code words of at most this length, filled up to 30 bits, are below this number. */
const limits = new Int32Array(bitsMax + 1);
/** By length: a code word plus this number is its place in `symbols`. */
const offsets = new Int32Array(bitsMax + 1);
for (let [bits, code, place] = [1, 0, 0]; bits <= bitsMax; bits += 1) {
  const count = lengths.filter((length) => length === bits).length;
  offsets[bits] = place - code;
  limits[bits] = (code + count) << (bitsMax - bits);
  [code, place] = [2 * (code + count), place + count];
}

/** Returns the 30 bits from a position on. Past the end they're ones, like the padding. */
function peek(bytes: Uint8Array, bit: number): number {
  const at = bit >>> 3;
  let word = 0;
  for (let i = at; i < at + 4; i += 1) word = (word << 8) | (bytes[i] ?? 0xff);
  const shift = bit & 7;
  return ((word << shift) | ((bytes[at + 4] ?? 0xff) >>> (8 - shift))) >>> (32 - bitsMax);
}

/** @throws ConnectionError */
export function decodeHuffman(bytes: Uint8Array): string {
  const end = 8 * bytes.length;
  const text = Buffer.allocUnsafe(Math.floor(end / bitsMin));
  let length = 0;
  for (let bit = 0; bit < end; length += 1) {
    const word = peek(bytes, bit);
    let bits = bitsMin;
    while (bits <= bitsMax && word >= (limits[bits] ?? 0)) bits += 1;
    if (bits > bitsMax && end - bit <= paddingBitsMax) break;
    bit += bits;
    if (bits > bitsMax || bit > end) {
      throw new ConnectionError(errorCodes.compression, "a header has an invalid Huffman code");
    }
    text[length] = symbols[(word >>> (bitsMax - bits)) + (offsets[bits] ?? 0)] ?? 0;
  }
  return text.toString("latin1", 0, length);
}
