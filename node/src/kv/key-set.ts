/** A set of keys, such as those that a client may write. Pure. */
import {
  commonPrefix,
  covers,
  findInterval,
  fromBound,
  LAST,
  merged,
  overlapsAny,
  prefixInterval,
  toBound,
  toInterval,
} from "./shard/intervals.ts";
import type { Interval } from "./shard/types.ts";
import type { KeySpan } from "./types.ts";

/** Maximum length of an encoded key set. Every lease stores one. */
export const ENCODED_CHARS_MAX = 1024;
const SEPARATOR = "\0";
/** Separates the bounds of an encoded interval that isn't a prefix. No Latin-1 bound has it. */
const UP_TO = "\u2192";
/** Replaces a zero byte in an encoded interval. */
const ZERO = "\u2400";

function isPrefix({ start, end }: Interval): boolean {
  return prefixInterval(start).end === end;
}

function encodeInterval(one: Interval): string {
  return (isPrefix(one) ? one.start : one.start + UP_TO + one.end).replaceAll(SEPARATOR, ZERO);
}

function decodeInterval(text: string): Interval {
  const [start = "", end] = text.replaceAll(ZERO, SEPARATOR).split(UP_TO);
  return end === undefined ? prefixInterval(start) : { start, end };
}

export class KeySet {
  /** Sorted. No two overlap or touch. */
  readonly intervals: readonly Interval[];

  constructor(intervals: readonly Interval[]) {
    this.intervals = merged(intervals);
  }

  /** Returns the set of all keys with one of the prefixes. */
  static of(prefixes: readonly Uint8Array[]): KeySet {
    return new KeySet(prefixes.map((prefix) => prefixInterval(toBound(prefix))));
  }

  static ofRanges(ranges: readonly KeySpan[]): KeySet {
    return new KeySet(ranges.map(toInterval));
  }

  /** Reverses `encode`. The empty string decodes to the set of all keys. */
  static decode(text: string): KeySet {
    return new KeySet(text.split(SEPARATOR).map(decodeInterval));
  }

  /** Encodes a non-empty set. One that doesn't fit is widened to shorter prefixes. */
  encode(): string {
    let text = this.intervals.map(encodeInterval).join(SEPARATOR);
    for (let chars = ENCODED_CHARS_MAX; text.length > ENCODED_CHARS_MAX; chars >>= 1) {
      const prefixes = this.intervals.map((one) => {
        const prefix = isPrefix(one) ? one.start : commonPrefix(one.start, one.end);
        return prefix.slice(0, chars).replaceAll(SEPARATOR, ZERO);
      });
      text = [...new Set(prefixes)].join(SEPARATOR);
    }
    return text;
  }

  /** The longest prefix that all keys in the set have. */
  get sharedPrefix(): Uint8Array {
    const end = this.intervals.at(-1)?.end ?? "";
    let prefix = this.intervals[0]?.start ?? "";
    while (prefixInterval(prefix).end < end) prefix = prefix.slice(0, -1);
    return fromBound(prefix);
  }

  get hasAllKeys(): boolean {
    return this.intervals[0]?.start === "" && this.intervals[0].end === LAST;
  }

  has(key: Uint8Array): boolean {
    return findInterval(this.intervals, toBound(key)) !== undefined;
  }

  /** Whether every key with this prefix is in the set. */
  hasPrefix(prefix: Uint8Array): boolean {
    return this.covers(KeySet.of([prefix]));
  }

  /** Returns the end of the interval that has `key` (empty: no bound), or null if none has it. */
  endOf(key: Uint8Array): Uint8Array | null {
    const found = findInterval(this.intervals, toBound(key));
    return found === undefined ? null : fromBound(found.end);
  }

  /** Whether every key of `other` is in this set. */
  covers(other: KeySet): boolean {
    return other.intervals.every((one) => covers(this.intervals, one));
  }

  /** Whether some key is in both sets. */
  overlaps(other: KeySet): boolean {
    return other.intervals.some((one) => overlapsAny(this.intervals, one));
  }
}
