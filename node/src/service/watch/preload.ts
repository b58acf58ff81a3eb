/**
 * Fetches a watch's next events from other shards before its stream sends them. Nothing can be sent
 * between the parts of a revision, so a stream that waited for a slow shard there would delay all
 * of its watches. What doesn't fit in the memory budget is still read while it's sent.
 */
import { toRevision } from "../../kv/index.ts";
import { ReplicaError, type Runtime, sleep } from "../../replica/index.ts";
import type { MemoryClient } from "../limits/memory-budget.ts";
import type { Change } from "./changes.ts";
import type { Preloaded, WatchPage } from "./cursor.ts";
import { CHANGE_BYTES } from "./history.ts";
import { resultBytes, type ValueReadAhead } from "./read-ahead.ts";
import type { WatchBuffers } from "./watch-buffers.ts";

const RETRY_MS = 100;
/** After this many bytes, only the first revision is read to its end. */
const AHEAD_BYTES = 1024 * 1024;

interface PreloadOptions {
  readonly runtime: Runtime;
  readonly values: ValueReadAhead;
  readonly buffers: WatchBuffers;
  readonly owner: MemoryClient;
  readonly withPrevious: boolean;
}

export class Preload {
  readonly #options: PreloadOptions;
  /** The further pages of the first revision. */
  #pages: WatchPage[] = [];
  #unpins: (() => void)[] = [];
  #bytes = 0;
  #isDropped = false;
  #isClosed = false;

  constructor(options: PreloadOptions) {
    this.#options = options;
  }

  /**
   * Fetches the first revisions of a page. If a shard is down, it waits for that, or for `close`.
   * @throws ApiError REVISION_COMPACTED
   */
  async load(page: WatchPage): Promise<Preloaded> {
    const { changes } = page;
    this.#options.values.expect(changes);
    for (const change of changes) {
      const { revision } = change;
      if (this.#bytes > AHEAD_BYTES && revision !== changes[0]?.revision) return cut(page, change);
      await this.#loadValues(change);
    }
    for (let { rest } = page; rest !== null && !this.#isDropped; ) {
      const next = await this.#persist(rest);
      if (next === null || this.#isDropped) break;
      this.#pages.push(next);
      for (const change of next.changes) await this.#loadValues(change);
      rest = next.rest;
    }
    return { head: this.#linked(page, 0), tail: null };
  }

  /** Frees the memory. The events can still be sent, but are then read again. */
  drop(): void {
    this.#isDropped = true;
    for (const unpin of this.#unpins) unpin();
    [this.#pages, this.#unpins] = [[], []];
    this.#options.buffers.releaseAhead(this);
  }

  close(): void {
    this.#isClosed = true;
    this.drop();
  }

  async #loadValues(change: Change): Promise<void> {
    if (this.#isDropped && this.#bytes > AHEAD_BYTES) return;
    const { values, withPrevious } = this.#options;
    const { type, revision, created, order } = change;
    const wanted = type === "put" ? [revision] : [];
    if (withPrevious && !created) wanted.push(toRevision(revision - 1));
    this.#reserve(CHANGE_BYTES + order.length);
    for (const at of wanted) {
      const result = await this.#persist(() => values.read(change, at));
      if (result !== null && this.#reserve(resultBytes(result, order)))
        this.#unpins.push(values.pin(change, at, result));
    }
  }

  #reserve(bytes: number): boolean {
    const { buffers, owner } = this.#options;
    this.#bytes += bytes;
    if (!this.#isDropped && !buffers.tryReserveAhead(this, owner, bytes)) this.drop();
    return !this.#isDropped;
  }

  /** Repeats a read while its shard is down. Returns null once the watch is closed. */
  async #persist<T>(read: () => Promise<T>): Promise<T | null> {
    for (; !this.#isClosed; await sleep(this.#options.runtime, RETRY_MS, "background")) {
      try {
        return await read();
      } catch (error) {
        if (!(error instanceof ReplicaError)) throw error;
      }
    }
    return null;
  }

  /** Returns a page whose further pages come from memory, for as long as they're there. */
  #linked(page: WatchPage, at: number): WatchPage {
    const { rest } = page;
    if (rest === null) return page;
    return { ...page, rest: async () => this.#linked(this.#pages[at] ?? (await rest()), at + 1) };
  }
}

/** Cuts a page before the revision of one of its changes. */
function cut(page: WatchPage, { revision }: Change): Preloaded {
  const { changes } = page;
  const count = changes.findIndex((one) => one.revision === revision);
  return {
    head: { changes: changes.slice(0, count), revision: revision - 1, rest: null },
    tail: { ...page, changes: changes.slice(count) },
  };
}
