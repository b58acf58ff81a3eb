/**
 * Reads the values for a page of watch events from other shards, many in one call. A watch encodes
 * its events one by one, so each value would otherwise take a round trip.
 */
import { LRUCache } from "lru-cache";
import { type Revision, toRevision } from "../../kv/index.ts";
import type { Deadline, GetResult } from "../../replica/index.ts";
import { READ_MS, type Shards } from "../../shards/index.ts";
import { type Change, toOrder } from "./changes.ts";
import { DeletedRecords } from "./deleted-records.ts";

const READS_MAX = 128;
const CACHE_BYTES_MAX = 4 * 1024 * 1024;
/** The heap size of a cached result, excluding its key and value. */
const RESULT_BYTES = 512;

/** Estimates the memory of a value that was read for a key. */
export function resultBytes(result: GetResult, key: string): number {
  return RESULT_BYTES + key.length + (result.type === "found" ? result.record.value.length : 0);
}

export class ValueReadAhead {
  readonly #reads: Shards["reads"];
  readonly #deadline: () => Deadline;
  /** Maps a watch event to its page of events, so the whole page's values are fetched at once. */
  readonly #pages = new WeakMap<Change, WeakRef<readonly Change[]>>();
  readonly #loading = new Map<string, Promise<GetResult>>();
  readonly #results = new LRUCache<string, GetResult>({
    maxSize: CACHE_BYTES_MAX,
    sizeCalculation: resultBytes,
  });
  /** The results that watches have reserved memory for, so that the cache can't evict them. */
  readonly #pinned = new Map<string, { readonly result: GetResult; watches: number }>();
  readonly #deleted: DeletedRecords;

  constructor({ reads, topology }: Shards) {
    this.#deadline = () => topology.deadline(READ_MS);
    this.#reads = reads;
    this.#deleted = new DeletedRecords((scan) =>
      reads.scanAt(scan, scan.revision, this.#deadline()),
    );
  }

  /** Announces that a watch is about to read the values of these changes, in order. */
  expect(page: readonly Change[]): void {
    if (page.length < 2) return;
    const reference = new WeakRef(page);
    for (const change of page) this.#pages.set(change, reference);
  }

  /** Keeps a result of `read` in memory until the returned function is called. */
  pin({ order }: Change, revision: Revision, result: GetResult): () => void {
    const name = `${revision} ${order}`;
    const pinned = this.#pinned.get(name) ?? { result, watches: 0 };
    this.#pinned.set(name, pinned);
    pinned.watches += 1;
    return () => {
      pinned.watches -= 1;
      if (pinned.watches === 0) this.#pinned.delete(name);
    };
  }

  /** Reads a change's key at a revision. See `ChangeOptions.read`. */
  async read(change: Change, revision: Revision): Promise<GetResult> {
    const name = `${revision} ${change.order}`;
    const known =
      this.#pinned.get(name)?.result ?? this.#results.get(name) ?? this.#loading.get(name);
    if (known !== undefined) return await known;
    const loading = this.#load(change, revision).finally(() => this.#loading.delete(name));
    this.#loading.set(name, loading);
    return await loading;
  }

  async #load(change: Change, revision: Revision): Promise<GetResult> {
    const record = revision < change.revision ? await this.#deleted.find(change) : undefined;
    if (record !== undefined) return { type: "found", record, revision };
    const page = this.#pages.get(change)?.deref() ?? [];
    const next = page.indexOf(change) + 1;
    const back = change.revision - revision;
    const own = { key: change.key, revision };
    const ahead = page
      .slice(next, next + READS_MAX)
      .filter((one) => (back === 0 ? one.type === "put" : !one.created))
      .map((one) => ({ key: one.key, revision: toRevision(one.revision - back) }));
    const results = await this.#reads.getSome([own, ...ahead], this.#deadline());
    for (const [read, result] of results) {
      // Copy the value, because it's a view that would keep its whole frame in memory.
      const copy =
        result.type === "found"
          ? { ...result, record: { ...result.record, value: new Uint8Array(result.record.value) } }
          : result;
      this.#results.set(`${read.revision} ${toOrder(read.key)}`, copy);
    }
    return results.get(own) ?? (await this.#reads.getAt(own, "retained", this.#deadline()));
  }
}
