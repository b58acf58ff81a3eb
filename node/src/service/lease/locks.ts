/**
 * Locks and elections, with the keys of etcd's `concurrency` package. Each contender puts the key
 * `NAME/LEASE` (the lease in hexadecimal). Of all keys under `NAME/`, the one with the lowest
 * createRevision holds the lock. So clients that run this recipe themselves share the queue.
 *
 * A failed call removes its key, even after its client has left. By then the client may have
 * repeated the call at another node, and hold the lock with the same key. A repeated call writes no
 * revision, so an idempotency record resolves this race: the removal and the repeated call use the
 * same idempotency key, and the first one in the log wins.
 */
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { lockKeySuffix } from "@kvcluster/protocol";
import { nextKey, prefixEnd } from "../../kv/index.ts";
import type { ReplicaPort } from "../../replica/index.ts";
import { ReplicaError } from "../../replica/index.ts";
import { ApiError, toApiError } from "../api-error.ts";
import type { KeyRange } from "../authorization.ts";
import type { Caller, Gate, IdempotentRequest } from "../gate.ts";
import type { IdempotentWriter } from "../kv/idempotency.ts";
import type { Keys, RangePage } from "../kv/keys.ts";
import type { KeyOfRange } from "../kv/read-view.ts";
import type { ClientTransaction } from "../kv/transaction-request.ts";
import type { TransactionResult, Transactions } from "../kv/transactions.ts";
import { clientKey } from "../limits/clients.ts";
import { changeIn } from "../namespace/events.ts";
import { namespaceOf } from "../namespace/namespace.ts";
import type { ClientChange } from "../watch/changes.ts";
import { pagesFrom, type WatchRequest } from "../watch/cursor.ts";
import type { Watches } from "../watch/hub.ts";

export interface LocksOptions {
  readonly keys: Keys;
  readonly transactions: Transactions;
  readonly watches: Watches;
  readonly writer: IdempotentWriter;
}

/** A lock or election call, which may wait for a long time. */
export interface Waiter {
  /** Checks the client's token again. @throws ApiError */
  caller(): Caller;
  /** Fires when the client has left. */
  readonly signal: AbortSignal;
}

export interface Contender {
  readonly name: Uint8Array;
  readonly lease: bigint;
  /** What a candidate in an election announces. null for a lock. */
  readonly value: Uint8Array | null;
}

/** The key that represents a client in a lock's queue. */
export interface QueueEntry {
  readonly key: Uint8Array;
  readonly createRevision: number;
}

/** The holder of a lock as of a revision. */
export interface Holder {
  /** The key of the lock's holder, or null if the lock is free. */
  readonly holder: KeyOfRange | null;
  readonly revision: number;
}

interface Joined extends QueueEntry {
  readonly name: Uint8Array;
  /** Whether an earlier call of the same client created the key. */
  readonly isRepeated: boolean;
}

/** How often the token of a client that is waiting for a lock is checked again. */
const RECHECK_MS = 5_000;
/** How long a failed lock call waits for its key's removal, which continues in the background. */
const REMOVAL_WAIT_MS = 1_000;
const REMOVAL_RETRY_MS = 250;
/** How long a key's removal is retried. It's well below the hour that idempotency records last. */
const REMOVAL_MS_MAX = 30 * 60_000;
/** Maximum pending removals of lock keys. Beyond it, keys stay until their leases end. */
export const REMOVALS_MAX = 10_000;
/** A client may have this many lock key deletions pending per free slot, so 4/5 of all slots. */
const REMOVALS_PER_FREE_SLOT = 4;
const TEMPORARY: ReadonlySet<string> = new Set([
  "NO_LEADER",
  "SHARD_UNAVAILABLE",
  "OVERLOADED",
  "OUTCOME_UNKNOWN",
  "DEADLINE_EXCEEDED",
]);

const noBytes = new Uint8Array(0);
const PAGE = { limit: null, counts: false, delimiter: null, window: "retained" } as const;

/** The server side of etcd's Lock and Election services. */
export class Locks {
  readonly #gate: Gate;
  readonly #options: LocksOptions;
  #removals = 0;
  readonly #removalsByClient = new Map<string, number>();
  readonly #acquiring = new Set<Promise<unknown>>();

  constructor(gate: Gate, options: LocksOptions) {
    this.#gate = gate;
    this.#options = options;
  }

  /**
   * Waits until the contender holds the lock. A contender that has a key already keeps its
   * position.
   * @returns its key, and a revision at which it held the lock
   * @throws ApiError LEASE_NOT_FOUND if its key is deleted while it waits; the signal's reason; or
   * what a transaction and a watch throw
   */
  async acquire(waiter: Waiter, contender: Contender): Promise<QueueEntry & { revision: number }> {
    const acquiring = this.#acquire(waiter, contender);
    this.#acquiring.add(acquiring);
    return await acquiring.finally(() => this.#acquiring.delete(acquiring));
  }

  /** Resolves when all aborted calls have had time to remove their keys. For shutdown. */
  async idle(): Promise<void> {
    await Promise.allSettled(this.#acquiring);
  }

  /**
   * Returns the holder of a lock, or the leader of an election.
   * @param revision null: the current one
   * @throws ApiError as `Keys.range`
   */
  async holderOf(caller: Caller, name: Uint8Array, revision: number | null): Promise<Holder> {
    const seen: { first: QueueEntry | null } = { first: null };
    const at = await this.#scan(caller, { name, revision, stale: null }, (row) => {
      if (row.metadata.createRevision < (seen.first?.createRevision ?? Infinity))
        seen.first = toEntry(row);
    });
    if (seen.first === null) return { holder: null, revision: at };
    // Fetch the holder's value only after the key scan, so it isn't in memory during the scan.
    const { key: start } = seen.first;
    const page = { ...PAGE, start, from: start, end: nextKey(start), keysOnly: false };
    const request = { ...page, revision: at, stale: { maxAgeMs: null } };
    const { rows } = await this.#options.keys.range(caller, request, asItIs);
    return { holder: rows[0] ?? null, revision: at };
  }

  /**
   * Reports the current leader, if there is one, and then each new leader and each new value. It
   * keeps no value while it waits for `report`, or for the next change.
   * @throws ApiError REVISION_COMPACTED if the client is so slow that it would miss one
   */
  async observe(
    waiter: Waiter,
    name: Uint8Array,
    report: (leader: Holder) => Promise<void>,
  ): Promise<void> {
    const last: { key: Uint8Array | null; revision: number } = { key: null, revision: 0 };
    const found = (leader: Holder): Promise<void> | undefined => {
      last.key = leader.holder && toEntry(leader.holder).key;
      last.revision = leader.revision;
      return leader.holder === null ? undefined : report(leader);
    };
    await this.holderOf(waiter.caller(), name, null).then(found);
    const request = { range: queueOf(name), from: last.revision + 1, only: null };
    for await (const change of this.#changes(waiter, request)) {
      const { revision } = change;
      // Skip watch events that the last read of the election's leader already reflected.
      if (revision <= last.revision) continue;
      const isHolder = last.key !== null && Buffer.compare(last.key, change.key) === 0;
      if (last.key !== null && !isHolder) continue;
      await (isHolder && change.type === "put"
        ? change.current().then((holder) => found({ holder, revision }))
        : this.holderOf(waiter.caller(), name, revision).then(found));
    }
  }

  async #acquire(waiter: Waiter, contender: Contender): Promise<QueueEntry & { revision: number }> {
    for (;;) {
      // Authenticate now: the lock key must be removable even if the token expires in the wait.
      const caller = waiter.caller();
      const joined = await this.#join(caller, contender);
      try {
        const revision = await this.#awaitHead(waiter, joined);
        waiter.signal.throwIfAborted();
        const holds =
          revision !== null && (!joined.isRepeated || (await this.#claim(caller, joined)));
        waiter.signal.throwIfAborted();
        if (holds) return { key: joined.key, createRevision: joined.createRevision, revision };
      } catch (error) {
        await this.#persist(caller, () => this.#remove(caller, joined));
        throw error;
      }
      // The waiter's lock key was deleted. Retry if an earlier call had created it, or else fail.
      if (!joined.isRepeated) {
        throw new ApiError("LEASE_NOT_FOUND", "the contender's key was deleted while it waited");
      }
    }
  }

  async #join(caller: Caller, { name, lease, value }: Contender): Promise<Joined> {
    const key = Buffer.concat([name, Buffer.from(lockKeySuffix(lease))]);
    const own = { start: key, end: null };
    const put = {
      type: "put",
      key,
      value: value ?? noBytes,
      lease,
      returnsPrevious: false,
    } as const;
    const read = { type: "range", range: own, limit: null, keysOnly: value === null } as const;
    const join = { ...ifCreatedAt({ key, createRevision: 0 }), success: [put], failure: [read] };
    const idempotentCaller = { ...caller, idempotency: idempotent(randomUUID()) };
    const { succeeded, revision, results } = await this.#run(idempotentCaller, join).catch(
      async (error) => {
        if (toApiError(error, true).extras.outcome === "unknown") {
          await this.#persist(caller, () => this.#undoJoin(idempotentCaller, { name, key }));
        }
        throw error;
      },
    );
    if (succeeded) return { name, key, createRevision: revision, isRepeated: false };
    const found = results[0]?.type === "range" ? results[0].keys[0] : undefined;
    if (found === undefined) throw new Error("a key with a createRevision wasn't found");
    const entry = { key, createRevision: found.metadata.createRevision };
    if (value !== null && Buffer.compare(found.value(), value) !== 0) {
      await this.#run(caller, { ...ifCreatedAt(entry), success: [put] });
    }
    return { ...entry, name, isRepeated: true };
  }

  /** Waits until a waiter gets the lock, and returns the revision. Null if its key is deleted. */
  async #awaitHead(waiter: Waiter, { name, createRevision, key }: Joined): Promise<number | null> {
    for (;;) {
      waiter.signal.throwIfAborted();
      const seen: { exists: boolean; before: QueueEntry | null } = { exists: false, before: null };
      // Read the lock's queue without a barrier: this node has applied all keys up to the waiter's.
      const reading = { name, revision: null, stale: { maxAgeMs: null } };
      const revision = await this.#scan(waiter.caller(), reading, (row) => {
        const created = row.metadata.createRevision;
        seen.exists ||= created === createRevision && Buffer.compare(row.key, key) === 0;
        const isCloser = created > (seen.before?.createRevision ?? 0);
        if (created < createRevision && isCloser) seen.before = toEntry(row);
      });
      if (!seen.exists) return null;
      if (seen.before === null) return revision;
      const range = { start: seen.before.key, end: null };
      try {
        for await (const _ of this.#changes(waiter, { range, from: revision + 1, only: "delete" }))
          break;
      } catch (error) {
        if (!(error instanceof ApiError && error.code === "REVISION_COMPACTED")) throw error;
      }
    }
  }

  /** Keeps a failed lock call from deleting the key that its retry uses. False if too late. */
  async #claim(caller: Caller, entry: QueueEntry): Promise<boolean> {
    const idempotentCaller = { ...caller, idempotency: removalOf(entry) };
    const replica = this.#ownerOf(caller, entry.key);
    const earlier = await this.#options.writer.reject(
      replica,
      idempotentCaller,
      "CONDITION_FAILED",
    );
    return earlier === null || earlier.type === "failed";
  }

  async #remove(caller: Caller, joined: Joined): Promise<void> {
    const range = { start: joined.key, end: null };
    const success = [{ type: "delete", range, returnsPrevious: false }] as const;
    const removal = { ...ifCreatedAt(joined), success };
    if (!joined.isRepeated) {
      await this.#run({ ...caller, idempotency: removalOf(joined) }, removal);
      return;
    }
    // Don't delete the key if it holds the lock, as an earlier call may have told the client so.
    const operand = joined.createRevision - 1;
    await this.#run(caller, {
      comparisons: [
        { range: queueOf(joined.name), target: "createRevision", operator: ">", operand },
      ],
      success: [],
      failure: [{ type: "transaction", ...removal }],
    });
  }

  /** Finds out whether a put of unknown outcome created a lock's key, and if so removes it. */
  async #undoJoin(idempotentCaller: Caller, entry: Pick<Joined, "name" | "key">): Promise<void> {
    const replica = this.#ownerOf(idempotentCaller, entry.key);
    const join = await this.#options.writer.reject(replica, idempotentCaller, "CONDITION_FAILED");
    if (join?.type !== "transaction" || !join.succeeded) return;
    await this.#remove(idempotentCaller, {
      ...entry,
      createRevision: join.revision,
      isRepeated: false,
    });
  }

  /** Retries the removal of a lock key in the background while the cluster is unavailable. */
  async #persist({ identity }: Caller, removal: () => Promise<void>): Promise<void> {
    const client = identity === null ? "" : clientKey(identity);
    const own = this.#removalsByClient.get(client) ?? 0;
    if (own >= REMOVALS_PER_FREE_SLOT * (REMOVALS_MAX - this.#removals)) return;
    const endsAtMs = performance.now() + REMOVAL_MS_MAX;
    const isRetried = (error: unknown): boolean =>
      (error instanceof ApiError || error instanceof ReplicaError) && TEMPORARY.has(error.code);
    const repeat = async (): Promise<void> => {
      // Retry deleting the waiter's key. If all attempts fail, it stays until its lease ends.
      while ((await removal().then(() => false, isRetried)) && performance.now() < endsAtMs) {
        await sleep(REMOVAL_RETRY_MS, undefined, { ref: false });
      }
    };
    this.#countRemoval(client, 1);
    const repeating = repeat().finally(() => this.#countRemoval(client, -1));
    await Promise.race([repeating, sleep(REMOVAL_WAIT_MS, undefined, { ref: false })]);
  }

  #countRemoval(client: string, change: 1 | -1): void {
    this.#removals += change;
    const own = (this.#removalsByClient.get(client) ?? 0) + change;
    if (own === 0) this.#removalsByClient.delete(client);
    else this.#removalsByClient.set(client, own);
  }

  /** Checks write access to a lock waiter's key, and returns the replica that stores it. */
  #ownerOf(caller: Caller, key: Uint8Array): ReplicaPort {
    const start = namespaceOf(caller.identity)?.prefixed(key) ?? key;
    return this.#gate.authorize(caller, [{ verb: "write", ranges: [{ start, end: null }] }]);
  }

  #run(caller: Caller, transaction: ClientTransaction): Promise<TransactionResult> {
    return this.#options.transactions.run(caller, transaction, async (result) => result);
  }

  /** Visits the keys of a queue, page by page. Returns the revision that it has read. */
  async #scan(
    caller: Caller,
    {
      name,
      ...reading
    }: Pick<Parameters<Keys["range"]>[1], "revision" | "stale"> & {
      readonly name: Uint8Array;
    },
    visit: (row: KeyOfRange) => void,
  ): Promise<number> {
    const range = queueOf(name);
    let request = { ...range, ...reading, ...PAGE, keysOnly: true, from: range.start };
    for (;;) {
      const { revision, more, rows } = await this.#options.keys.range(caller, request, asItIs);
      for (const row of rows) visit(row);
      const last = rows.at(-1);
      if (!more || last === undefined) return revision;
      request = { ...request, revision, from: nextKey(last.key) };
    }
  }

  /** Yields a watch's changes. @throws the signal's reason if the client disconnects */
  async *#changes(
    { caller, signal }: Waiter,
    request: WatchRequest,
  ): AsyncGenerator<ClientChange, void> {
    const watch = await this.#options.watches.open(caller(), request);
    const namespace = namespaceOf(watch.identity);
    const close = (): void => watch.close();
    signal.addEventListener("abort", close);
    try {
      for (;;) {
        signal.throwIfAborted();
        const page = await watch.next({ ...caller(), deadlineMs: RECHECK_MS });
        for await (const { changes } of pagesFrom(page)) {
          for (const change of changes) yield changeIn(namespace, change);
        }
      }
    } finally {
      signal.removeEventListener("abort", close);
      close();
    }
  }
}

/** Builds a queue entry. It copies the key, which would otherwise keep its page in memory. */
function toEntry({ key, metadata }: KeyOfRange): QueueEntry {
  return { key: new Uint8Array(key), createRevision: metadata.createRevision };
}

async function asItIs(page: RangePage): Promise<RangePage> {
  return page;
}

function queueOf(name: Uint8Array): KeyRange & { readonly end: Uint8Array } {
  const start: Uint8Array = Buffer.concat([name, Buffer.from("/")]);
  return { start, end: prefixEnd(start) };
}

/** Builds a transaction without operations that tests whether a waiter's key still exists. */
export function ifCreatedAt({ key, createRevision: operand }: QueueEntry): ClientTransaction {
  return {
    comparisons: [
      { range: { start: key, end: null }, target: "createRevision", operator: "=", operand },
    ],
    success: [],
    failure: [],
  };
}

/** Builds an internal idempotency key. It has a line break, so no HTTP client can send it. */
function idempotent(name: string): IdempotentRequest {
  return {
    key: `lock\n${name}`,
    parameters: "[]",
    body: noBytes,
  };
}

function removalOf({ key, createRevision }: QueueEntry): IdempotentRequest {
  return idempotent(`${createRevision} ${Buffer.from(key).toString("hex")}`);
}
