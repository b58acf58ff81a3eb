/** A range in memory that a watch keeps up to date, like an informer of Kubernetes. */
import { bytesRule, type Checks, callOptionsOf, functionRule } from "../argument-checks.ts";
import { type Bytes, type Entry, toKey } from "../entries.ts";
import { KVClientError } from "../errors.ts";
import type { CallOptions } from "../options.ts";
import type { KeyRange } from "../requests.ts";
import type { RevisionChanges } from "../watch.ts";
import { type Entries, followRange, idOf, type RangeView } from "./range-follower.ts";
import type { Store } from "./store.ts";

/** Options of `cache`. The range defaults to all keys. `timeoutMs` applies to the first list. */
export interface CacheOptions extends KeyRange, CallOptions {
  /**
   * Called with each change after it's in the cache, beginning with all keys that exist. Changes of
   * several revisions may come as one after a connection was lost. If it throws, the cache ends.
   */
  readonly onChange?: (changes: RevisionChanges) => void;
  /** Ends the cache, as `close` does. */
  readonly signal?: AbortSignal;
}

const cacheChecks: Checks<CacheOptions> = {
  prefix: bytesRule,
  start: bytesRule,
  end: bytesRule,
  onChange: functionRule,
};

type OnChange = NonNullable<CacheOptions["onChange"]>;

interface Status {
  interruption: KVClientError | null;
}

/**
 * A range in memory, which may lag slightly behind the store. `client.cache` creates it. If it
 * stops permanently, for example because the token lost its permission, reads throw.
 */
export class RangeCache implements AsyncDisposable {
  readonly #closing: AbortController;
  readonly #ended = new AbortController();
  readonly #entries: Entries;
  readonly #following: Promise<void>;
  readonly #status: Status;
  #revision: number;

  constructor(
    first: RangeView,
    next: {
      readonly views: AsyncIterable<RangeView>;
      readonly onChange: OnChange;
      readonly status: Status;
    },
    closing: AbortController,
  ) {
    this.#closing = closing;
    this.#status = next.status;
    this.#entries = first.entries;
    this.#revision = first.revision;
    this.#following = this.#follow(next.views, next.onChange);
  }

  /** Aborted when the cache is closed or has stopped permanently. */
  get signal(): AbortSignal {
    return this.#ended.signal;
  }

  /**
   * Why the cache gets no updates at the moment; null while it does. It keeps its data through an
   * outage and catches up afterwards.
   */
  get interruption(): KVClientError | null {
    return this.#status.interruption;
  }

  /** The revision of the last change in the cache. */
  get revision(): number {
    return this.#revision;
  }

  /**
   * Returns the entry, or null if the key doesn't exist.
   *
   * @throws The reason of `signal` once it's aborted.
   */
  get(key: Bytes): Entry | null {
    this.#ended.signal.throwIfAborted();
    return this.#entries.get(idOf(toKey(key))) ?? null;
  }

  /**
   * Returns all entries, in no particular order.
   *
   * @throws The reason of `signal` once it's aborted.
   */
  entries(): readonly Entry[] {
    this.#ended.signal.throwIfAborted();
    return [...this.#entries.values()];
  }

  /** Stops the updates. `await using` calls this method. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#following;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Applies updates to the cache. Never throws: an error becomes the signal's reason. */
  async #follow(views: AsyncIterable<RangeView>, onChange: OnChange): Promise<void> {
    try {
      for await (const { revision, changes } of views) {
        this.#revision = revision;
        if (changes.length > 0) onChange({ revision, changes });
      }
      this.#ended.abort(new KVClientError("CLOSED", { message: "the cache is closed" }));
    } catch (error) {
      this.#ended.abort(error);
    }
  }
}

/**
 * Lists a range and starts to cache it.
 * @throws KVClientError if the list fails
 */
export async function openCache(client: Store, options: CacheOptions): Promise<RangeCache> {
  callOptionsOf(options, cacheChecks);
  const { onChange = () => undefined, signal: callerSignal, timeoutMs, ...range } = options;
  const closing = new AbortController();
  const signals = callerSignal === undefined ? [] : [callerSignal];
  const signal = AbortSignal.any([closing.signal, ...signals]);
  const call = { signal, ...(timeoutMs === undefined ? {} : { timeoutMs }) };
  const status: Status = { interruption: null };
  const onStatus = (interruption: KVClientError | null): void => {
    status.interruption = interruption;
  };
  const views = followRange(client, range, { ...call, onStatus });
  const first = await views.next();
  if (first.done === true) throw signal.reason;
  const { revision, changes } = first.value;
  if (changes.length > 0) onChange({ revision, changes });
  return new RangeCache(first.value, { views, onChange, status }, closing);
}
