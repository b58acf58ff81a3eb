/**
 * Reads the values for a page of watch events from other shards, many in one call. A watch encodes
 * its events one by one, so each value would otherwise take a round trip.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { LRUCache } from "lru-cache";
import { type Revision, toRevision } from "../../kv/index.ts";
import { type GetResult, tolerate } from "../../replica/index.ts";
import type { Shards } from "../../shards/index.ts";
import { type Change, toOrder } from "./changes.ts";

const READS_MAX = 128;
const RETRY_MS = 100;
const CACHE_BYTES_MAX = 4 * 1024 * 1024;
/** The heap size of a cached result, excluding its key and value. */
const RESULT_BYTES = 512;

export class ValueReadAhead {
  readonly #reads: Shards["reads"];
  /** Maps a watch event to its page of events, so the whole page's values are fetched at once. */
  readonly #pages = new WeakMap<Change, WeakRef<readonly Change[]>>();
  readonly #loading = new Map<string, Promise<GetResult>>();
  readonly #results = new LRUCache<string, GetResult>({
    maxSize: CACHE_BYTES_MAX,
    sizeCalculation: (result, name) =>
      RESULT_BYTES + name.length + (result.type === "found" ? result.record.value.length : 0),
  });

  constructor(reads: Shards["reads"]) {
    this.#reads = reads;
  }

  /** Announces that a watch is about to read the values of these changes, in order. */
  expect(page: readonly Change[]): void {
    if (page.length < 2) return;
    const reference = new WeakRef(page);
    for (const change of page) this.#pages.set(change, reference);
  }

  /**
   * Fetches the first values of a page, so that sending it doesn't wait for a shard. If one is
   * down, it tries again until that is back, or the watch is closed.
   * @returns how many changes are ready: whole revisions, and at least the first one
   */
  async preload(
    page: readonly Change[],
    withPrevious: boolean,
    isClosed: () => boolean,
  ): Promise<number> {
    this.expect(page);
    let bytes = 0;
    for (const change of page) {
      const { type, revision, created } = change;
      if (bytes > CACHE_BYTES_MAX / 4) {
        const whole = page.findIndex((one) => one.revision === revision);
        return whole > 0 ? whole : page.findLastIndex((one) => one.revision === revision) + 1;
      }
      const wanted = type === "put" ? [revision] : [];
      if (withPrevious && !created) wanted.push(toRevision(revision - 1));
      for (const at of wanted) {
        let result = await this.read(change, at).catch(tolerate);
        for (; result === null && !isClosed(); result = await this.read(change, at).catch(tolerate))
          await sleep(RETRY_MS, undefined, { ref: false });
        bytes += RESULT_BYTES + (result?.type === "found" ? result.record.value.length : 0);
        if (result === null) return page.length;
      }
    }
    return page.length;
  }

  /** Reads a change's key at a revision. See `ChangePorts.read`. */
  async read(change: Change, revision: Revision): Promise<GetResult> {
    const name = `${revision} ${change.order}`;
    const known = this.#results.get(name) ?? this.#loading.get(name);
    if (known !== undefined) return await known;
    const loading = this.#load(change, revision).finally(() => this.#loading.delete(name));
    this.#loading.set(name, loading);
    return await loading;
  }

  async #load(change: Change, revision: Revision): Promise<GetResult> {
    const page = this.#pages.get(change)?.deref() ?? [];
    const next = page.indexOf(change) + 1;
    const back = change.revision - revision;
    const own = { key: change.key, revision };
    const ahead = page
      .slice(next, next + READS_MAX)
      .filter((one) => (back === 0 ? one.type === "put" : !one.created))
      .map((one) => ({ key: one.key, revision: toRevision(one.revision - back) }));
    const results = await this.#reads.getSome([own, ...ahead]);
    for (const [read, result] of results) {
      // Copy the value, because it's a view that would keep its whole frame in memory.
      const copy =
        result.type === "found"
          ? { ...result, record: { ...result.record, value: new Uint8Array(result.record.value) } }
          : result;
      this.#results.set(`${read.revision} ${toOrder(read.key)}`, copy);
    }
    return results.get(own) ?? (await this.#reads.getAt(own, "retained"));
  }
}
