/**
 * A counting Bloom filter of the stored idempotency IDs (Fan et al., "Summary Cache", 2000), in
 * memory that two threads share. The writer thread updates it. The main thread asks it whether a
 * write is certainly not a retry, which it must know to apply the write itself.
 */

/** The offsets of three 32-bit words of an ID. IDs are SHA-256 hashes, so these are uniform. */
const WORDS_AT = [4, 8, 12] as const;
/** A counter that reaches this value has lost count, and never decreases again. */
const SATURATED = 255;

export class IdempotencyFilter {
  readonly memory: SharedArrayBuffer;
  readonly #counters: Uint8Array;
  #isUsed = false;

  /** Wraps the counters. With 8 bytes for each stored ID, 3% of new IDs are false positives. */
  constructor(memory: SharedArrayBuffer) {
    this.memory = memory;
    this.#counters = new Uint8Array(memory);
  }

  /** Returns false if the ID is certainly not stored. */
  mayHave(id: Uint8Array): boolean {
    return WORDS_AT.every((at) => Atomics.load(this.#counters, this.#slotOf(id, at)) > 0);
  }

  /** Counts an ID that was stored (1), or one that was stored and has now expired (-1). */
  count(id: Uint8Array, change: 1 | -1): void {
    this.#isUsed = true;
    for (const at of WORDS_AT) {
      const slot = this.#slotOf(id, at);
      if (this.#counters[slot] !== SATURATED) Atomics.add(this.#counters, slot, change);
    }
  }

  clear(): void {
    // Don't touch the pages of an empty filter, so that they take no memory.
    if (this.#isUsed) this.#counters.fill(0);
  }

  #slotOf(id: Uint8Array, at: number): number {
    let word = 0;
    for (let byte = at; byte < at + 4; byte += 1) word = 256 * word + (id[byte] ?? 0);
    return word % this.#counters.length;
  }
}
