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

const BITS_MIN = 5;
const BITS_MAX = 30;
const PADDING_BITS_MAX = 7;

/** The symbols in the order of their code words. The last code word, EOS, has no symbol. */
const symbols = Uint8Array.from(
  [...lengths.keys()].sort((a, b) => (lengths[a] ?? 0) - (lengths[b] ?? 0)),
);
/** For each length, an exclusive upper bound of code words up to that length, padded to 30 bits. */
const limits = new Int32Array(BITS_MAX + 1);
/** For each length, the number to add to a code word to get its index in `symbols`. */
const offsets = new Int32Array(BITS_MAX + 1);
for (let [bits, code, index] = [1, 0, 0]; bits <= BITS_MAX; bits += 1) {
  const count = lengths.filter((length) => length === bits).length;
  offsets[bits] = index - code;
  limits[bits] = (code + count) << (BITS_MAX - bits);
  [code, index] = [2 * (code + count), index + count];
}

/** Returns the 30 bits that start at a bit offset. Bits past the end of the input read as ones. */
function peek(bytes: Uint8Array, bit: number): number {
  const at = bit >>> 3;
  let word = 0;
  for (let i = at; i < at + 4; i += 1) word = (word << 8) | (bytes[i] ?? 0xff);
  const shift = bit & 7;
  return ((word << shift) | ((bytes[at + 4] ?? 0xff) >>> (8 - shift))) >>> (32 - BITS_MAX);
}

/**
 * Decodes a Huffman-coded string.
 * @throws ConnectionError
 */
export function decodeHuffman(bytes: Uint8Array): string {
  const end = 8 * bytes.length;
  const text = Buffer.allocUnsafe(Math.floor(end / BITS_MIN));
  let length = 0;
  for (let bit = 0; bit < end; length += 1) {
    const word = peek(bytes, bit);
    let bits = BITS_MIN;
    while (bits <= BITS_MAX && word >= (limits[bits] ?? 0)) bits += 1;
    if (bits > BITS_MAX && end - bit <= PADDING_BITS_MAX) break;
    bit += bits;
    if (bits > BITS_MAX || bit > end) {
      throw new ConnectionError(errorCodes.compression, "a header has an invalid Huffman code");
    }
    text[length] = symbols[(word >>> (BITS_MAX - bits)) + (offsets[bits] ?? 0)] ?? 0;
  }
  return text.toString("latin1", 0, length);
}
