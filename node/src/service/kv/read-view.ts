/**
 * The store at one revision, like etcd's `mvcc.ReadView`. It reads a range of any size page by page
 * and holds nothing in between, so it needs no closing.
 */
import { LRUCache } from "lru-cache";
import type { LimitsConfig } from "../../config/index.ts";
import {
  isEmptySpan,
  nextKey,
  type RecordMetadata,
  type Revision,
  withValue,
} from "../../kv/index.ts";
import type {
  HistoryWindow,
  KeyValue,
  ReplicaPort,
  ScanRequest,
  ScanResult,
} from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import type { Identity, KeyRange } from "../authorization.ts";
import type { Caller } from "../gate.ts";
import type { MemoryBudget } from "../limits/memory-budget.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import { lazyValue, type Sealer } from "../sealer.ts";
import { rejectionOf } from "./writes.ts";

/** An existing key. Its value is decrypted on demand. */
export interface StoredKey {
  readonly metadata: RecordMetadata;
  /**
   * Decrypts the key's value, into `scratch` if possible, to save an allocation.
   * @throws ApiError VALUE_UNREADABLE
   */
  readonly value: (scratch?: ArrayBuffer) => Uint8Array;
}

/** A key and its data, as one row of a range read's page. */
export interface KeyOfRange extends StoredKey {
  readonly key: Uint8Array;
}

/** A key and its data, as a `ReadView` returns it. */
export interface Row extends KeyOfRange {
  /** Size of the value in memory. 0 if it wasn't read. */
  readonly valueBytes: number;
}

export function toRow(sealer: Sealer, { key, record }: KeyValue): Row {
  const value = lazyValue(sealer, key, record.value);
  return { key, metadata: record, value, valueBytes: record.value.length };
}

function copyOf({ key, record }: KeyValue): KeyValue {
  return { key: new Uint8Array(key), record: withValue(record, new Uint8Array(record.value)) };
}

/** Estimates the memory of a row. Its objects take more than a short key and value do. */
export function rowBytes({ key, valueBytes }: Row): number {
  return key.length + valueBytes + 512;
}

/** Caches how many keys a paged list has left from `start` on, by revision and range end. */
export type CountCache = LRUCache<string, { readonly start: Uint8Array; readonly keys: number }>;

/** Creates the cache for the lists that a node's clients are reading. */
export function createCountCache(): CountCache {
  return new LRUCache({ max: 256 });
}

/** The dependencies that all read views of a node share. */
export interface ReadOptions {
  readonly sealer: Sealer;
  readonly tasks: TaskQueue;
  readonly memory: MemoryBudget;
  readonly limits: LimitsConfig;
  readonly counts: CountCache;
  /** Waits for a client's turn to continue a long key scan. */
  readonly nextSlice: (client: Identity | null) => Promise<void>;
}

/** The request on whose behalf a `ReadView` reads. */
export interface Reader {
  readonly replica: ReplicaPort;
  readonly client: Identity | null;
  /** How long a range read may wait for its turn to read each page, in ms. */
  readonly waitMs: number;
  /** The API call. Scans stop when it's closed. If it's omitted, they always finish. */
  readonly call?: Caller["call"];
}

/** Waits for a scan's next time slice. @throws ApiError DEADLINE_EXCEEDED if its client has left */
export async function nextSlice(
  options: ReadOptions,
  { client, call }: Pick<Reader, "client" | "call">,
): Promise<void> {
  if (call?.isClosed) throw new ApiError("DEADLINE_EXCEEDED", "the client has left");
  await options.nextSlice(client);
}

export interface Scan {
  readonly range: KeyRange;
  readonly keysOnly: boolean;
  /** Maximum number of rows. Default: all. */
  readonly limit?: number;
  /** Whether to copy each row. Otherwise, a row that is kept holds its whole page in memory. */
  readonly copies?: boolean;
}

/** A callback for a page of rows. `more` says whether the range continues after the page. */
export type Visit<T> = (rows: readonly Row[], more: boolean) => T;

/** Maximum page size. It's below the HTTP API's, because a slow client holds a page for long. */
export const PAGE_BYTES_MAX: number = 1024 * 1024;
const NO_BYTES = new Uint8Array(0);

/** Reads at one revision. Throws REVISION_COMPACTED, REVISION_IN_FUTURE or DEADLINE_EXCEEDED. */
export class ReadView {
  readonly options: ReadOptions;
  readonly reader: Reader;
  #revision: Revision | null;
  #window: HistoryWindow;

  /**
   * Creates a view at one revision (null: the latest). Only the first read fails if that is
   * compacted. Later reads use retained history, so a compaction doesn't interrupt the request.
   */
  constructor(
    options: ReadOptions,
    reader: Reader,
    at: { readonly revision: Revision | null; readonly window: HistoryWindow },
  ) {
    this.options = options;
    this.reader = reader;
    this.#revision = at.revision;
    this.#window = at.window;
  }

  /** Returns the revision that this view reads at, after a dummy read if it isn't fixed yet. */
  async revision(): Promise<Revision> {
    // Read the empty key to get the revision, since the replica's summary may lag earlier reads.
    while (this.#revision === null || this.#window === "visible") await this.get(NO_BYTES, true);
    return this.#revision;
  }

  /** Reads one key. */
  async get(key: Uint8Array, keysOnly: boolean): Promise<Row | undefined> {
    const result = await this.reader.replica.getAt(key, this.#revision, this.#window);
    if (result.type === "failed") throw rejectionOf(result.code, result.revision);
    this.#pin(result.revision);
    if (result.type === "absent") return undefined;
    const record = keysOnly ? { ...result.record, value: NO_BYTES } : result.record;
    return toRow(this.options.sealer, { key, record });
  }

  /** Reads a range page by page, and yields `visit`'s result for each. It always yields once. */
  async *scan<T>(scan: Scan, visit: Visit<T>): AsyncGenerator<T, void, void> {
    const { range, keysOnly } = scan;
    const { end } = range;
    if (end === null || isEmptySpan(range)) {
      const row = await this.get(end === null ? range.start : NO_BYTES, keysOnly);
      yield visit(row === undefined ? [] : [row], false);
      return;
    }
    const { sealer, tasks, limits } = this.options;
    let left = scan.limit ?? Number.POSITIVE_INFINITY;
    for (let start: Uint8Array | null = range.start; start !== null && left > 0; ) {
      const limit = Math.min(left, limits.pageItemsMax);
      yield await this.#page({ start, end, limit, keysOnly, countMax: 0 }, ({ rows, more }) => {
        const last = rows.at(-1);
        left -= rows.length;
        start = more && last !== undefined ? nextKey(last.key) : null;
        const keys = rows.map((row) => toRow(sealer, scan.copies ? copyOf(row) : row));
        return tasks.run(() => visit(keys, more));
      });
    }
  }

  /**
   * Counts the keys in [start, end). etcd's clients get the remaining count with every page of a
   * list, from any node. So a node counts the whole list once and caches the result. For a later
   * page, it subtracts the keys between the cached start and that page's start.
   */
  async count(start: Uint8Array, end: Uint8Array): Promise<number> {
    const name = await this.#nameOf(end);
    const known = this.options.counts.get(name);
    const isAhead = known !== undefined && Buffer.compare(known.start, start) <= 0;
    const keys = isAhead
      ? known.keys - (await this.#countAll(known.start, start))
      : (known?.keys ?? 0) + (await this.#countAll(start, known?.start ?? end));
    // Copy the key, because it may be a view that keeps a whole request in memory.
    if (start.length > 0) this.options.counts.set(name, { start: Uint8Array.from(start), keys });
    return keys;
  }

  /** Counts the keys of a range that follow a page, without counting that page's keys again. */
  async countAfter(
    page: { readonly start: Uint8Array; readonly last: Uint8Array; readonly keys: number },
    end: Uint8Array,
  ): Promise<number> {
    const name = await this.#nameOf(end);
    const start = nextKey(page.last);
    if (!this.options.counts.has(name)) return await this.count(start, end);
    const keys = (await this.count(page.start, end)) - page.keys;
    this.options.counts.set(name, { start, keys });
    return keys;
  }

  async #nameOf(end: Uint8Array): Promise<string> {
    const { importSteps } = await this.reader.replica.summary();
    return `${importSteps} ${await this.revision()} ${Buffer.from(end).toString("latin1")}`;
  }

  async #countAll(start: Uint8Array, end: Uint8Array): Promise<number> {
    if (isEmptySpan({ start, end })) return 0;
    const request = { start, end, limit: 1, keysOnly: true, countMax: Number.MAX_SAFE_INTEGER };
    return await this.#page(request, async ({ count }) => count);
  }

  async #page<T>(
    request: Omit<ScanRequest, "revision" | "bytesMax">,
    use: (page: Extract<ScanResult, { readonly type: "page" }>) => Promise<T>,
  ): Promise<T> {
    const { replica, client, waitMs } = this.reader;
    const bytesMax = Math.min(PAGE_BYTES_MAX, this.options.limits.pageBytesMax);
    const { pages, counts } = this.options.memory;
    return await (request.countMax > 0 ? counts : pages).run(client, waitMs, async () => {
      // Yield before each scan, so that hundreds of short ranges don't block the event loop.
      const defer = (): Promise<void> => nextSlice(this.options, this.reader);
      await defer();
      const at = { revision: this.#revision, window: this.#window };
      const result = await replica.scan({ ...request, ...at, bytesMax, defer });
      if (result.type === "failed") throw rejectionOf(result.code, result.revision);
      this.#pin(result.revision);
      return await use(result);
    });
  }

  #pin(revision: Revision): void {
    this.#revision ??= revision;
    this.#window = "retained";
  }
}
