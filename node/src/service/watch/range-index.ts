/**
 * Finds the watched ranges that contain keys, in logarithmic time for each. It's an AVL tree of
 * ranges in which each node knows the highest end below it (an interval tree: Cormen et al.,
 * Introduction to Algorithms, §14.3). A range is its own tree node and holds its keys as strings,
 * because the size of these objects decides how many watches fit in memory.
 */
import type { KeyRange } from "../authorization.ts";
import { type Change, fromOrder, toOrder } from "./changes.ts";

/** An end bound that sorts after every key, because key characters are single bytes. */
const NO_END = "\u0100";

type Event = Pick<Change, "type" | "order">;
type Tree<Member> = WatchedRange<Member> | null;

/** A key range and an event filter, shared by all watches that have the same ones. */
export class WatchedRange<Member> {
  /** The first key of the range, as a sortable string. See `toOrder`. */
  readonly start: string;
  /** The end of the range, exclusive, or null if the range is only the key `start`. */
  readonly end: string | null;
  readonly only: Change["type"] | null;
  members: Member[] = [];
  // The fields below link this key range into the interval tree of watched ranges.
  left: Tree<Member> = null;
  right: Tree<Member> = null;
  height = 1;
  /** No range in this subtree contains a higher key. */
  highest: string;

  constructor({ start, end }: KeyRange, only: Change["type"] | null) {
    this.start = toOrder(start);
    this.end = end === null ? null : toOrder(end) || NO_END;
    this.only = only;
    this.highest = this.end ?? this.start;
  }

  get keys(): KeyRange {
    const end = this.end === NO_END ? "" : this.end;
    return { start: fromOrder(this.start), end: end === null ? null : fromOrder(end) };
  }

  matches({ type, order }: Event): boolean {
    return (this.only === null || this.only === type) && this.contains(order);
  }

  contains(order: string): boolean {
    return this.end === null ? order === this.start : order >= this.start && order < this.end;
  }
}

export class RangeIndex<Member> {
  #root: Tree<Member> = null;

  get isEmpty(): boolean {
    return this.#root === null;
  }

  /** Returns the equal range in the index. If there's none, adds and returns the given range. */
  intern(range: WatchedRange<Member>): WatchedRange<Member> {
    for (let node = this.#root; node !== null; ) {
      const order = compare(range, node);
      if (order === 0) return node;
      node = order < 0 ? node.left : node.right;
    }
    this.#root = insert(this.#root, range);
    return range;
  }

  delete(range: WatchedRange<Member>): void {
    this.#root = remove(this.#root, range);
    range.left = null;
    range.right = null;
  }

  /** Returns each range that contains any of the keys, once. The keys must be sorted. */
  containing(keys: readonly string[]): readonly WatchedRange<Member>[] {
    const found: WatchedRange<Member>[] = [];
    const search = (node: Tree<Member>, from: number): void => {
      const lowest = keys[from];
      if (node === null || lowest === undefined || lowest > node.highest) return;
      search(node.left, from);
      const at = lowerBound(keys, node.start, from);
      const key = keys[at];
      if (key !== undefined && node.contains(key)) found.push(node);
      search(node.right, at);
    };
    search(this.#root, 0);
    return found;
  }

  /** Returns all ranges in the order of their keys. */
  all(): readonly WatchedRange<Member>[] {
    const found: WatchedRange<Member>[] = [];
    const visit = (node: Tree<Member>): void => {
      if (node === null) return;
      visit(node.left);
      found.push(node);
      visit(node.right);
    };
    visit(this.#root);
    return found;
  }
}

/** Returns the index of the first of the sorted keys, from `from` on, that isn't below `key`. */
export function lowerBound(keys: readonly string[], key: string, from: number): number {
  let [low, high] = [from, keys.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((keys[middle] ?? key) < key) low = middle + 1;
    else high = middle;
  }
  return low;
}

function compare<M>(a: WatchedRange<M>, b: WatchedRange<M>): number {
  return compareText(a.start, b.start) || compareText(a.end, b.end) || compareText(a.only, b.only);
}

function compareText(a: string | null, b: string | null): number {
  if (a === b) return 0;
  return (a ?? "") < (b ?? "") ? -1 : 1;
}

function insert<M>(node: Tree<M>, range: WatchedRange<M>): WatchedRange<M> {
  if (node === null) return range;
  if (compare(range, node) < 0) node.left = insert(node.left, range);
  else node.right = insert(node.right, range);
  return balance(node);
}

function remove<M>(node: Tree<M>, range: WatchedRange<M>): Tree<M> {
  if (node === null) throw new Error("the range isn't in the index");
  if (node !== range) {
    if (compare(range, node) < 0) node.left = remove(node.left, range);
    else node.right = remove(node.right, range);
    return balance(node);
  }
  if (node.left === null || node.right === null) return node.left ?? node.right;
  let successor = node.right;
  while (successor.left !== null) successor = successor.left;
  successor.right = remove(node.right, successor);
  successor.left = node.left;
  return balance(successor);
}

function heightOf<M>(node: Tree<M>): number {
  return node?.height ?? 0;
}

const opposite = { left: "right", right: "left" } as const;

function balance<M>(node: WatchedRange<M>): WatchedRange<M> {
  const lean = heightOf(node.left) - heightOf(node.right);
  const side = lean > 0 ? "left" : "right";
  const child = node[side];
  if (child === null || Math.abs(lean) < 2) return update(node);
  const inner = opposite[side];
  if (heightOf(child[inner]) > heightOf(child[side])) node[side] = rotate(child, inner);
  return rotate(node, side);
}

/** Makes the child on `side` the root of the subtree. */
function rotate<M>(node: WatchedRange<M>, side: "left" | "right"): WatchedRange<M> {
  const child = node[side];
  if (child === null) throw new Error("the higher side of a tree is empty");
  node[side] = child[opposite[side]];
  child[opposite[side]] = update(node);
  return update(child);
}

function update<M>(node: WatchedRange<M>): WatchedRange<M> {
  const { left, right } = node;
  node.height = 1 + Math.max(heightOf(left), heightOf(right));
  node.highest = node.end ?? node.start;
  if (left !== null && left.highest > node.highest) node.highest = left.highest;
  if (right !== null && right.highest > node.highest) node.highest = right.highest;
  return node;
}
