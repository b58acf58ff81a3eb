/**
 * Reads the state as of the last applied entry: the engine's rows, with the overlay's changes on
 * top. The writer thread may write some of those changes during a read. That doesn't matter,
 * because a key with a change is taken from the overlay, and all other keys stay as they are.
 */
import {
  covers,
  EVENT_KEY_BYTES,
  type EventPosition,
  eventBytes,
  type IdempotencyRecord,
  type KeyRange,
  type KeySpan,
  type KvRecord,
  type PreparedPart,
  type QueuedDecision,
  type Revision,
  readCeiling,
  toBound,
  toInterval,
  toRevision,
  withValue,
} from "../../kv/index.ts";
import type {
  EventsResult,
  GetResult,
  HistoryWindow,
  KeySize,
  KeyValue,
  LeaseRow,
  RecordPage,
  ScanRequest,
  ScanResult,
  ShardPosition,
  StateReader,
} from "../../replica/index.ts";
import { countWithin } from "../read/records.ts";
import { READ_BYTES_MAX, toLeaseRow } from "../read/state-reader.ts";
import type { Overlay, OverlayChange } from "./overlay.ts";

type Page = Extract<ScanResult, { readonly type: "page" }>;

const NO_VALUE = new Uint8Array(0);

/** Implements the replica's `StateReader` port, which documents the methods. */
export class OverlayReader implements StateReader {
  readonly #overlay: Overlay;
  readonly #stored: StateReader;
  readonly #flush: () => Promise<void>;

  /** @param flush resolves when the engine has everything that was applied before the call */
  constructor(overlay: Overlay, stored: StateReader, flush: () => Promise<void>) {
    this.#overlay = overlay;
    this.#stored = stored;
    this.#flush = flush;
  }

  getMany(keys: readonly Uint8Array[]): readonly (KvRecord | undefined)[] {
    const changes = keys.map((key) => this.#overlay.latestOf(key));
    const missing = keys.filter((_, at) => changes[at] === undefined);
    if (missing.length === keys.length) return this.#stored.getMany(keys);
    const stored = missing.length === 0 ? [] : this.#stored.getMany(missing);
    const records: (KvRecord | undefined)[] = [];
    let next = 0;
    for (const change of changes) {
      if (change === undefined && next === stored.length) break;
      records.push(change === undefined ? stored[next++] : change.record);
    }
    return records.slice(0, countWithin(records, READ_BYTES_MAX));
  }

  getAt(key: Uint8Array, asked: Revision | null, window?: HistoryWindow): GetResult {
    const overlay = this.#overlay;
    let change = overlay.latestOf(key) ?? null;
    if (change === null && !overlay.isAhead) return this.#stored.getAt(key, asked, window);
    const { revision } = overlay.summary;
    if (asked !== null) {
      const code = this.#failureAt({ start: key, end: null }, asked);
      if (code !== null) return { type: "failed", code, revision };
      while (change !== null && change.revision > asked) change = change.earlier;
    }
    if (change === null) {
      const at = asked === null ? null : toRevision(Math.min(asked, overlay.written.revision));
      return { ...this.#stored.getAt(key, at, window), revision };
    }
    const { record } = change;
    return record === undefined
      ? { type: "absent", revision }
      : { type: "found", record, revision };
  }

  /** Returns why a revision can't be read, apart from a compaction, which the engine reports. */
  #failureAt(span: KeySpan, asked: Revision): "REVISION_IN_FUTURE" | "REVISION_COMPACTED" | null {
    const { revision, settings } = this.#overlay.summary;
    if (asked > revision) return "REVISION_IN_FUTURE";
    const { sharding } = settings;
    const isFenced = sharding && readCeiling(sharding, toInterval(span), asked) === null;
    return isFenced ? "REVISION_COMPACTED" : null;
  }

  async scan(request: ScanRequest): Promise<ScanResult> {
    // While the overlay is ahead, it sees all changes until its next reset.
    const { isAhead, summary, shortRanges } = this.#overlay;
    const revision = request.revision ?? summary.revision;
    if (request.grouping || revision > summary.revision) return await this.#scanStored(request);
    const interval = toInterval(request);
    const kept = shortRanges.read(interval, request, revision);
    if (kept !== null) return kept;
    const page = await this.#scanStored(request);
    if (!isAhead || page.type !== "page" || page.more || request.keysOnly) return page;
    const { sharding } = summary.settings;
    const isOwned =
      !sharding ||
      covers(
        sharding.owned.filter(({ since }) => since <= revision),
        interval,
      );
    const isLatest = page.revision === this.#overlay.summary.revision;
    if (isOwned && isLatest) shortRanges.offer(interval, page);
    return page;
  }

  async #scanStored(request: ScanRequest): Promise<ScanResult> {
    const { isAhead, summary, written, unwritten } = this.#overlay;
    const asked = request.revision;
    if (!isAhead) return await this.#stored.scan(request);
    const code = asked === null ? null : this.#failureAt(request, asked);
    if (code !== null) return { type: "failed", code, revision: summary.revision };
    const revision = asked ?? summary.revision;
    const { start, end } = toInterval(request);
    const changes = unwritten
      .filter((one) => one.order >= start && one.order < end && one.revision <= revision)
      .map(({ order, key, record, revision, previousRevision }) => {
        return { order, key, record, revision, previousRevision };
      });
    if (changes.length === 0 || request.grouping === undefined) {
      // Read more keys than were asked for, because the changes may delete some of them.
      const deletes = changes.filter(({ record }) => record === undefined).length;
      const page = await this.#stored.scan({
        ...request,
        revision: asked === null ? null : toRevision(Math.min(asked, written.revision)),
        limit: request.limit + deletes,
        countMax: request.countMax && Math.min(request.countMax + deletes, Number.MAX_SAFE_INTEGER),
      });
      const merged = page.type === "page" ? merge(page, changes, request) : null;
      if (merged !== null) {
        return { ...merged, revision: toRevision(Math.max(revision, merged.revision)) };
      }
      if (revision <= written.revision) return { ...page, revision: summary.revision };
    }
    const flushed = this.#flush();
    await (request.awaitFlush?.(flushed) ?? flushed);
    return await this.#stored.scan(request);
  }

  events(from: EventPosition, bytesMax: number, window?: HistoryWindow): EventsResult {
    const { isAhead, summary, written, unwritten } = this.#overlay;
    if (!isAhead || from.revision <= written.revision) {
      return this.#stored.events(from, bytesMax, window);
    }
    const events: OverlayChange[] = [];
    let bytes = 0;
    const first = 1 + unwritten.findLastIndex(({ revision }) => revision < from.revision);
    for (const change of unwritten.slice(first)) {
      const { revision, sub } = change;
      // Return only whole revisions, which are small here.
      if (bytes > bytesMax && sub === 0) return { type: "events", events, next: { revision, sub } };
      if (revision > from.revision || sub >= from.sub) events.push(change);
      bytes += EVENT_KEY_BYTES + eventBytes(change.key);
    }
    return { type: "events", events, next: { revision: toRevision(summary.revision + 1), sub: 0 } };
  }

  lease(id: bigint): LeaseRow | undefined {
    const known = this.#overlay.knownLeases.get(id);
    return known === undefined
      ? this.#stored.lease(id)
      : known.lease && toLeaseRow(id, known.lease);
  }

  leases(from: bigint, max: number): readonly LeaseRow[] {
    const known = this.#overlay.knownLeases;
    const stored = this.#stored.leases(from, max);
    if (known.size === 0) return stored;
    const rows = stored.filter(({ id }) => !known.has(id));
    for (const [id, { lease }] of known) if (lease && id >= from) rows.push(toLeaseRow(id, lease));
    return rows.sort((one, other) => (one.id < other.id ? -1 : 1)).slice(0, max);
  }

  leasedKeys(lease: bigint, from: Uint8Array, max: number): readonly Uint8Array[] {
    const overlay = this.#overlay;
    if (!overlay.knownLeases.has(lease)) return this.#stored.leasedKeys(lease, from, max);
    const changes = new Map(overlay.unwritten.map((change) => [change.order, change]));
    const stored = this.#stored.leasedKeys(lease, from, max + changes.size);
    const keys = stored.filter((key) => !changes.has(toBound(key)));
    for (const { key, record } of changes.values()) {
      if (record?.lease === lease && Buffer.compare(key, from) >= 0) keys.push(key);
    }
    return keys.sort(Buffer.compare).slice(0, max);
  }

  position(): ShardPosition {
    const stored = this.#stored.position();
    const { isAhead, summary } = this.#overlay;
    return isAhead
      ? { ...stored, index: summary.appliedIndex, revision: summary.revision }
      : stored;
  }

  /** Only the writer thread detects a retry, so the engine has the record that a retry needs. */
  idempotencyRecord(number: number): IdempotencyRecord | undefined {
    return this.#stored.idempotencyRecord(number);
  }

  /** May lack the newest records. A shard move gets them after its freeze, which flushes them. */
  idempotencyRecords(from: number, max: number): RecordPage {
    return this.#stored.idempotencyRecords(from, max);
  }

  /** Only the writer thread queues decisions and prepares parts, so the engine has them. */
  decisions(shard: number, after: number, max: number): readonly QueuedDecision[] {
    return this.#stored.decisions(shard, after, max);
  }

  users(): Uint8Array | undefined {
    return this.#stored.users();
  }

  preparedPart(id: number): PreparedPart | undefined {
    return this.#stored.preparedPart(id);
  }

  async sizes(range: KeyRange, max: number): Promise<readonly KeySize[]> {
    if (this.#overlay.isAhead) await this.#flush();
    return await this.#stored.sizes(range, max);
  }
}

type RangeChange = Pick<
  OverlayChange,
  "order" | "key" | "record" | "revision" | "previousRevision"
>;

/**
 * Applies the changes that are newer than a page to it, and cuts it to the request's limits.
 * @returns null if the page ends early, and the changes may have deleted the keys that follow
 */
function merge(page: Page, all: readonly RangeChange[], request: ScanRequest): Page | null {
  if (all.length === 0) return page;
  const changes = all.filter(({ revision }) => revision > page.revision);
  const last = page.more ? page.rows.at(-1)?.key : undefined;
  const merged = [...page.rows];
  for (const { key, record } of changes) {
    if (last !== undefined && Buffer.compare(key, last) > 0) continue;
    const at = positionOf(merged, key);
    const replaced = Number(Buffer.compare(merged[at]?.key ?? NO_VALUE, key) === 0);
    if (record === undefined) merged.splice(at, replaced);
    else {
      const row = { key, record: request.keysOnly ? withValue(record, NO_VALUE) : record };
      merged.splice(at, replaced, row);
    }
  }
  let bytes = 0;
  const end = merged.findIndex(({ key, record }, at) => {
    bytes += key.length + record.value.length;
    return at >= request.limit || (at > 0 && bytes > request.bytesMax);
  });
  const hasDelete = changes.some(({ record }) => record === undefined);
  if (page.more && hasDelete && end < 0 && merged.length < request.limit) return null;
  let { count } = page;
  for (const { record, previousRevision } of changes) {
    count += Number(record !== undefined) - Number(previousRevision > 0);
  }
  return {
    ...page,
    rows: end < 0 ? merged : merged.slice(0, end),
    more: end >= 0 || page.more,
    count: request.countMax === 0 ? 0 : Math.min(count, request.countMax),
  };
}

/** Returns the index of the first row whose key is at least `key`. */
function positionOf(rows: readonly KeyValue[], key: Uint8Array): number {
  let [low, high] = [0, rows.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (Buffer.compare(rows[middle]?.key ?? key, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}
