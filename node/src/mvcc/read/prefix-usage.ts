/**
 * Counts the keys and bytes under some prefixes, for quotas and tenants. Each prefix is scanned
 * once, in steps. Changes to keys that the scan has passed are counted immediately, so the result
 * is exact despite concurrent writes. A change finds its prefixes by binary search. The counts are
 * local: nothing replicated may depend on them.
 */
import {
  currentKey,
  type EffectSink,
  prefixEnd,
  type StoredRecord,
  toBound,
  valueBytes,
  withValue,
} from "../../kv/index.ts";
import type { Engine } from "../engine.ts";
import { currentRecords } from "./records.ts";

/** The usage array has two numbers for each prefix: its key count and its bytes. */
export const USAGE_STATS = 2;

interface Counted {
  readonly prefix: Uint8Array;
  /** The first key that the scan hasn't counted yet, or null when it has finished. */
  next: Uint8Array | null;
  keys: number;
  bytes: number;
}

/** A prefix in sorted order, with the longest other prefix that it starts with. */
interface Sorted {
  readonly counted: Counted;
  readonly outer: Sorted | undefined;
}

function sortPrefixes(all: readonly Counted[]): readonly Sorted[] {
  const sorted: Sorted[] = [];
  for (const counted of all.toSorted((one, other) => Buffer.compare(one.prefix, other.prefix))) {
    let outer = sorted.at(-1);
    while (outer !== undefined && !isUnder(counted.prefix, outer.counted)) outer = outer.outer;
    sorted.push({ counted, outer });
  }
  return sorted;
}

/** Returns the last prefix that doesn't sort after a key. The key's prefixes are its outer ones. */
function findFloor(sorted: readonly Sorted[], key: Uint8Array): Sorted | undefined {
  let low = 0;
  for (let high = sorted.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if (isBefore(key, sorted[middle]?.counted.prefix ?? key)) high = middle;
    else low = middle + 1;
  }
  return low === 0 ? undefined : sorted[low - 1];
}

/** Compares in JavaScript, which is faster than `Buffer.compare` for a few bytes. */
function isBefore(key: Uint8Array, prefix: Uint8Array): boolean {
  for (let at = 0; at < prefix.length; at += 1) {
    const difference = (key[at] ?? -1) - (prefix[at] ?? 0);
    if (difference !== 0) return difference < 0;
  }
  return false;
}

function isUnder(key: Uint8Array, { prefix }: Counted): boolean {
  if (key.length < prefix.length) return false;
  for (let at = 0; at < prefix.length; at += 1) if (key[at] !== prefix[at]) return false;
  return true;
}

function isRead(key: Uint8Array, { next }: Counted): boolean {
  return next === null || Buffer.compare(key, next) < 0;
}

/** Returns what a key counts toward a quota: its own size plus its encrypted value's. */
function sizeOf(key: Uint8Array, record: StoredRecord): number {
  return key.length + valueBytes(record);
}

export class PrefixUsage {
  readonly #engine: Engine;
  readonly #counted: readonly Counted[];
  readonly #sorted: readonly Sorted[];
  /** The prefixes that the scan hasn't finished, in the given order. */
  readonly #unread: Counted[];

  /**
   * Starts counting keys and bytes per prefix.
   * @param before a counter to take over from
   */
  constructor(engine: Engine, prefixes: readonly Uint8Array[], before: PrefixUsage | null = null) {
    this.#engine = engine;
    const earlier = before === null ? [] : before.#counted;
    const known = new Map(earlier.map((one) => [toBound(one.prefix), one]));
    this.#counted = prefixes.map((prefix) => {
      const one = known.get(toBound(prefix)) ?? { prefix, next: prefix, keys: 0, bytes: 0 };
      known.set(toBound(prefix), one);
      return one;
    });
    const distinct = [...new Set(this.#counted)];
    this.#sorted = sortPrefixes(distinct);
    this.#unread = distinct.filter(({ next }) => next !== null);
  }

  /** Whether the initial scan still has keys to read. */
  get isReading(): boolean {
    return this.#unread.length > 0;
  }

  /** The number of keys and bytes under each prefix, as consecutive pairs. */
  get stats(): Float64Array {
    const stats = new Float64Array(this.#counted.length * USAGE_STATS);
    this.#counted.forEach(({ keys, bytes }, at) => {
      stats[at * USAGE_STATS] = keys;
      stats[at * USAGE_STATS + 1] = bytes;
    });
    return stats;
  }

  /** Scans the next rows. All applied changes must have been written to the engine. */
  read(rowsMax: number): void {
    const [counted] = this.#unread;
    if (counted === undefined || counted.next === null) return;
    const [start, end] = [currentKey(counted.next), prefixEnd(currentKey(counted.prefix))];
    let rows = 0;
    // Read one extra row to learn where the next step starts.
    for (const { key, record } of currentRecords(this.#engine, { start, end }, rowsMax + 1)) {
      if (rows === rowsMax) {
        counted.next = Uint8Array.from(key);
        return;
      }
      counted.keys += 1;
      counted.bytes += sizeOf(key, record);
      rows += 1;
    }
    counted.next = null;
    this.#unread.shift();
  }

  /** Wraps a receiver of puts and deletes, so that they also update the per-prefix usage. */
  watching(sink: EffectSink): EffectSink {
    return {
      put: (key, record, previous) => {
        this.#change(key, previous, record);
        sink.put(key, record, previous);
      },
      delete: (key, revision, previous) => {
        this.#change(key, previous, undefined);
        sink.delete(key, revision, previous);
      },
      deleteInRange: (key, of, previous) => {
        this.#change(key, previous, undefined);
        sink.deleteInRange(key, of, previous);
      },
      replaceValue: (key, value, record) => {
        this.#change(key, record, withValue(record, value));
        sink.replaceValue(key, value, record);
      },
      load: (key, record, previous) => {
        this.#change(key, previous, record);
        sink.load(key, record, previous);
      },
      orderNext: (position) => sink.orderNext(position),
      storePart: (part) => sink.storePart(part),
      dropPart: (id) => sink.dropPart(id),
      enqueue: (shard, queued) => sink.enqueue(shard, queued),
      dequeue: (shard, revision) => sink.dequeue(shard, revision),
      addEvent: (event) => sink.addEvent(event),
      skipTo: (revision, options) => sink.skipTo(revision, options),
      resumeRevision: (changes) => sink.resumeRevision(changes),
      changeSettings: (settings) => sink.changeSettings(settings),
      storeUsers: (sealed) => sink.storeUsers(sealed),
      grantLease: (id, lease) => sink.grantLease(id, lease),
      markLease: (id, marks) => sink.markLease(id, marks),
      advanceLeaseClock: (clockMs) => sink.advanceLeaseClock(clockMs),
      endLease: (id, why) => sink.endLease(id, why),
      remember: (mark, result) => sink.remember(mark, result),
      compact: (revision) => sink.compact(revision),
    };
  }

  #change(key: Uint8Array, before: StoredRecord | undefined, now: StoredRecord | undefined): void {
    for (let one = findFloor(this.#sorted, key); one !== undefined; one = one.outer) {
      const { counted } = one;
      if (!isUnder(key, counted) || !isRead(key, counted)) continue;
      if (before !== undefined) {
        counted.keys -= 1;
        counted.bytes -= sizeOf(key, before);
      }
      if (now !== undefined) {
        counted.keys += 1;
        counted.bytes += sizeOf(key, now);
      }
    }
  }
}
