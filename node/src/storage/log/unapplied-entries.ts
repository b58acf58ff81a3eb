/**
 * A bounded cache of appended entries that aren't applied yet, so that applying them needs no disk
 * read. The oldest entries are evicted first.
 */
import { type EntryBlock, sliceBlock } from "./entry-block.ts";

export class UnappliedEntries {
  readonly #bytesMax: number;
  #blocks: EntryBlock[] = [];
  #bytes = 0;

  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** The index of the first cached entry, or null if the cache is empty. */
  get firstIndex(): number | null {
    return this.#blocks[0]?.firstIndex ?? null;
  }

  /** Adds a block, which replaces any entries at and after its first index. */
  add(block: EntryBlock): void {
    if (block.count === 0) return;
    this.#cutFrom(block.firstIndex);
    this.#blocks.push(block);
    this.#bytes += block.bytes.length;
    while (this.#bytes > this.#bytesMax) this.#dropFirst();
  }

  /**
   * Removes and returns the cached log entries with indexes in [from, to], up to `bytesMax`, and
   * drops earlier ones. Returns nothing if the first one isn't cached.
   */
  take(from: number, to: number, bytesMax: number): readonly EntryBlock[] {
    const blocks: EntryBlock[] = [];
    let bytes = 0;
    let next = from;
    while (next <= to && bytes < bytesMax) {
      const block = this.#takeBlock(next, to);
      if (block === null) break;
      blocks.push(block);
      bytes += block.bytes.length;
      next += block.count;
    }
    return blocks;
  }

  clear(): void {
    this.#blocks = [];
    this.#bytes = 0;
  }

  #takeBlock(from: number, to: number): EntryBlock | null {
    for (;;) {
      const first = this.#blocks[0];
      if (first === undefined || first.firstIndex > from) return null;
      const last = first.firstIndex + first.count - 1;
      if (last <= to) this.#dropFirst();
      if (last >= from) return sliceBlock(first, from, to);
    }
  }

  #cutFrom(index: number): void {
    for (;;) {
      const last = this.#blocks.at(-1);
      if (last === undefined || last.firstIndex + last.count <= index) return;
      this.#blocks.pop();
      this.#bytes -= last.bytes.length;
      if (last.firstIndex >= index) continue;
      const kept = sliceBlock(last, last.firstIndex, index - 1);
      this.#blocks.push(kept);
      this.#bytes += kept.bytes.length;
      return;
    }
  }

  #dropFirst(): void {
    this.#bytes -= this.#blocks.shift()?.bytes.length ?? 0;
  }
}
