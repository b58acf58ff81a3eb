/**
 * Keeps short ranges that are read repeatedly, such as the queue of a lock, and applies each change
 * to them. In the engine, such a range is slow to read: it's mostly tombstones.
 */
import { type Interval, type KvRecord, type Revision, toBound, withValue } from "../../kv/index.ts";
import type { AppliedChange, KeyValue, ScanRequest, ScanResult } from "../../replica/index.ts";

type Page = Extract<ScanResult, { readonly type: "page" }>;

const RANGES_MAX = 16;
/** The memory of one range, which is enough for a lock with about 200 clients. */
const RANGE_BYTES_MAX = 192 * 1024;
/** The estimated heap size of a version, apart from its key and value. */
const VERSION_BYTES = 640;
/** A range that has a larger key and value isn't kept, because each write would copy them. */
const ROW_BYTES_MAX = 1024;
/** The replaced versions that a range keeps, because a transaction reads before its revision. */
const REPLACED_MAX = 32;
const NO_VALUE = new Uint8Array(0);

interface Version {
  readonly order: string;
  readonly row: KeyValue;
  /** The revision that replaced or deleted it. Infinite until then. */
  until: number;
}

function bytesOf({ key, record }: KeyValue): number {
  return VERSION_BYTES + 2 * key.length + record.value.length;
}

/** All versions of a range's keys since some revision. */
class ShortRange {
  since: number;
  readonly interval: Interval;
  /** In the order of their keys, and the newest of a key last. */
  readonly #versions: Version[] = [];
  readonly #replaced: Version[] = [];
  #bytes = 0;

  constructor(interval: Interval, since: number) {
    this.interval = interval;
    this.since = since;
  }

  /** Records a put or a delete. Returns false if the range has become too large to keep. */
  change(key: Uint8Array, revision: number, record: KvRecord | undefined): boolean {
    const [order, versions] = [toBound(key), this.#versions];
    let at = versions.length;
    while (at > 0 && (versions[at - 1]?.order ?? "") > order) at -= 1;
    const last = versions[at - 1];
    if (last?.order === order && last.until > revision) {
      last.until = revision;
      this.#replaced.push(last);
    }
    if (record !== undefined) {
      if (key.length + record.value.length > ROW_BYTES_MAX) return false;
      // Copy both, because they're views of much larger buffers, which may even be reused.
      const value = new Uint8Array(record.value);
      const row = { key: new Uint8Array(key), record: withValue(record, value) };
      versions.splice(at, 0, { order, row, until: Number.POSITIVE_INFINITY });
      this.#bytes += bytesOf(row);
    }
    const oldest = this.#replaced.length > REPLACED_MAX ? this.#replaced.shift() : undefined;
    if (oldest !== undefined) {
      versions.splice(versions.indexOf(oldest), 1);
      this.#bytes -= bytesOf(oldest.row);
      this.since = oldest.until;
    }
    return this.#bytes <= RANGE_BYTES_MAX;
  }

  read({ limit, bytesMax, keysOnly, countMax }: ScanRequest, revision: Revision): Page {
    const rows: KeyValue[] = [];
    let [count, bytes] = [0, 0];
    for (const { row, until } of this.#versions) {
      const { key, record } = row;
      if (record.modRevision > revision || until <= revision) continue;
      count += 1;
      bytes += key.length + (keysOnly ? 0 : record.value.length);
      if (count > limit || (count > 1 && bytes > bytesMax)) continue;
      rows.push(keysOnly ? { key, record: withValue(record, NO_VALUE) } : row);
    }
    const more = count > rows.length;
    return { type: "page", rows, groups: [], revision, more, count: Math.min(count, countMax) };
  }
}

function nameOf({ start, end }: Interval): string {
  return `${start.length} ${start}${end}`;
}

export class ShortRanges {
  /** Oldest first. A range is null after its first offer, so that a single read copies nothing. */
  readonly #ranges = new Map<string, ShortRange | null>();

  /** Returns a page at an applied revision, or null if that isn't in memory. */
  read(interval: Interval, request: ScanRequest, revision: Revision): Page | null {
    const range = this.#ranges.size === 0 ? null : this.#ranges.get(nameOf(interval));
    return range && range.since <= revision ? range.read(request, revision) : null;
  }

  /** Takes all keys and values of a range. Every later change must be passed to `apply`. */
  offer(interval: Interval, { rows, revision }: Page): void {
    const name = nameOf(interval);
    const isLong = rows.length * VERSION_BYTES > RANGE_BYTES_MAX || name.length > ROW_BYTES_MAX;
    if (isLong || this.#ranges.get(name)) return;
    const range = this.#ranges.delete(name) ? new ShortRange(interval, revision) : null;
    if (range && !rows.every(({ key, record }) => range.change(key, revision, record))) return;
    const [oldest = ""] = this.#ranges.set(name, range).keys();
    if (this.#ranges.size > RANGES_MAX) this.#ranges.delete(oldest);
  }

  apply({ order, key, revision, record }: AppliedChange): void {
    for (const range of this.#ranges.values()) {
      if (range === null || order < range.interval.start || order >= range.interval.end) continue;
      if (!range.change(key, revision, record)) this.#ranges.delete(nameOf(range.interval));
    }
  }
}
