/**
 * Finds the first and the last of some changes that lie in a key range, in logarithmic time. The
 * changes are sorted by key, and two segment trees hold the lowest and the highest original index.
 */
import type { Change } from "./changes.ts";
import { lowerBound, type WatchedRange } from "./range-index.ts";

/** Finds the minimum of any slice of a list of numbers. */
class SegmentTree {
  /** The tree. Its second half holds the values, and node i is the minimum of 2i and 2i + 1. */
  readonly #nodes: number[];

  constructor(values: readonly number[]) {
    this.#nodes = [...values, ...values];
    for (let at = values.length - 1; at > 0; at -= 1)
      this.#nodes[at] = Math.min(this.#at(2 * at), this.#at(2 * at + 1));
  }

  /** Returns the minimum of a slice, or Infinity if the slice is empty. */
  min(start: number, end: number): number {
    const size = this.#nodes.length / 2;
    let min = Number.POSITIVE_INFINITY;
    for (let low = start + size, high = end + size; low < high; low = (low + 1) >> 1, high >>= 1) {
      if (low % 2 === 1) min = Math.min(min, this.#at(low));
      if (high % 2 === 1) min = Math.min(min, this.#at(high - 1));
    }
    return min;
  }

  #at(index: number): number {
    return this.#nodes[index] ?? Number.POSITIVE_INFINITY;
  }
}

type Event = Pick<Change, "type" | "order">;

export class SortedChanges<T extends Event> {
  /** The changed keys in ascending order, as sortable strings. See `toOrder`. */
  readonly keys: readonly string[];
  readonly #changes: readonly T[];
  readonly #sorted: readonly { readonly change: T; readonly index: number }[];
  readonly #trees = new Map<Event["type"] | null, readonly [SegmentTree, SegmentTree]>();

  /** @param changes in the order in which they happened */
  constructor(changes: readonly T[]) {
    this.#changes = changes;
    this.#sorted = changes
      .map((change, index) => ({ change, index }))
      .sort((a, b) => (a.change.order < b.change.order ? -1 : 1));
    this.keys = this.#sorted.map(({ change }) => change.order);
  }

  /** Returns the earliest and the latest change within a watched key range, or null if none. */
  matching({ start, end, only }: WatchedRange<unknown>): readonly [T, T] | null {
    const low = lowerBound(this.keys, start, 0);
    const high = lowerBound(this.keys, end ?? `${start}\0`, low);
    const [firsts, lasts] = this.#treesOf(only);
    const first = this.#changes[firsts.min(low, high)];
    const last = this.#changes[-lasts.min(low, high)];
    return first && last ? [first, last] : null;
  }

  #treesOf(only: Event["type"] | null): readonly [SegmentTree, SegmentTree] {
    const build = (sign: 1 | -1): SegmentTree =>
      new SegmentTree(
        this.#sorted.map(({ change, index }) =>
          only === null || change.type === only ? sign * index : Number.POSITIVE_INFINITY,
        ),
      );
    const trees = this.#trees.get(only) ?? [build(1), build(-1)];
    this.#trees.set(only, trees);
    return trees;
  }
}
