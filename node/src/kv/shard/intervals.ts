/**
 * Intervals of the key space. Their bounds are strings with one character per byte, which sort like
 * the keys and can be compared with `<`.
 */
import type { KeySpan } from "../types.ts";
import type { Interval } from "./types.ts";

/** An interval bound that sorts after every key. */
export const LAST = "\u0100";
export const ALL_KEYS: Interval = { start: "", end: LAST };

export function toBound(key: Uint8Array): string {
  return Reflect.apply(String.fromCharCode, null, key);
}

/** Converts an interval's bound to key bytes. The "no upper bound" value becomes an empty key. */
export function fromBound(bound: string): Uint8Array {
  return Uint8Array.from(bound === LAST ? "" : bound, (character) => character.charCodeAt(0));
}

/** Returns the interval that contains only this key. */
export function keyInterval(key: string): Interval {
  return { start: key, end: `${key}\0` };
}

export function prefixInterval(prefix: string): Interval {
  let last = prefix.length - 1;
  while (prefix[last] === "\xff") last -= 1;
  if (last < 0) return { start: prefix, end: LAST };
  const end = prefix.slice(0, last) + String.fromCharCode(prefix.charCodeAt(last) + 1);
  return { start: prefix, end };
}

export function toInterval({ start, end }: KeySpan): Interval {
  const first = toBound(start);
  return end === null ? keyInterval(first) : { start: first, end: toBound(end) || LAST };
}

export function hasKeys({ start, end }: Interval): boolean {
  return start < end;
}

export function hasKey({ start, end }: Interval, key: string): boolean {
  return start <= key && key < end;
}

export function encloses(outer: Interval, inner: Interval): boolean {
  return outer.start <= inner.start && inner.end <= outer.end;
}

export function overlaps(one: Interval, other: Interval): boolean {
  return one.start < other.end && other.start < one.end;
}

function lower(one: string, other: string): string {
  if (one < other) return one;
  return other;
}

function higher(one: string, other: string): string {
  if (one > other) return one;
  return other;
}

/** Returns the smallest interval that encloses both intervals. */
export function hull(one: Interval, other: Interval): Interval {
  return {
    start: lower(one.start, other.start),
    end: higher(one.end, other.end),
  };
}

/** Returns the parts of `intervals` within `bounds`. They keep their other fields. */
export function clip<T extends Interval>(intervals: readonly T[], bounds: Interval): readonly T[] {
  return intervals
    .filter((one) => overlaps(one, bounds))
    .map((one) => ({
      ...one,
      start: higher(one.start, bounds.start),
      end: lower(one.end, bounds.end),
    }))
    .filter(hasKeys);
}

/** Returns the parts of `intervals` outside `hole`. */
export function subtract<T extends Interval>(
  intervals: readonly T[],
  hole: Interval,
): readonly T[] {
  return [
    ...clip(intervals, { start: "", end: hole.start }),
    ...clip(intervals, { start: hole.end, end: LAST }),
  ];
}

export function byStart(one: Interval, other: Interval): number {
  return Number(one.start > other.start) - Number(one.start < other.start);
}

/** Whether every key of `wanted` is in one of `intervals`, which may be in any order. */
export function covers(intervals: readonly Interval[], wanted: Interval): boolean {
  let reached = wanted.start;
  for (const one of intervals.toSorted(byStart)) if (hasKey(one, reached)) reached = one.end;
  return reached >= wanted.end;
}

/**
 * Finds the interval that contains a key.
 * @param sorted disjoint intervals, in order
 */
export function findInterval<T extends Interval>(sorted: readonly T[], key: string): T | undefined {
  for (let low = 0, high = sorted.length; low < high; ) {
    const middle = (low + high) >>> 1;
    const one = sorted[middle];
    if (one === undefined || hasKey(one, key)) return one;
    if (key < one.start) high = middle;
    else low = middle + 1;
  }
  return undefined;
}

/** Sorts intervals, and joins those that overlap or touch. */
export function merged(intervals: readonly Interval[]): readonly Interval[] {
  const joined: Interval[] = [];
  for (const one of intervals.filter(hasKeys).sort(byStart)) {
    const last = joined.at(-1);
    if (last !== undefined && one.start <= last.end) joined[joined.length - 1] = hull(last, one);
    else joined.push(one);
  }
  return joined;
}

/**
 * Whether an interval overlaps one of several.
 * @param sorted disjoint intervals, in order
 */
export function overlapsAny(sorted: readonly Interval[], wanted: Interval): boolean {
  for (let low = 0, high = hasKeys(wanted) ? sorted.length : 0; low < high; ) {
    const middle = (low + high) >>> 1;
    const one = sorted[middle];
    if (one === undefined || overlaps(one, wanted)) return one !== undefined;
    if (wanted.start < one.start) high = middle;
    else low = middle + 1;
  }
  return false;
}

export function commonPrefix(one: string, other: string): string {
  let length = 0;
  while (length < one.length && one[length] === other[length]) length += 1;
  return one.slice(0, length);
}
