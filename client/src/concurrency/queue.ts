/**
 * The queue of a lock, an election or a barrier, with the keys of etcd's `concurrency` package: one
 * key `NAME/LEASE` for each contender, ordered by createRevision. A contender is in the queue for
 * as long as its key exists. A live lease doesn't prove that: any writer can delete the key.
 */
import { lockKeySuffix } from "@kvcluster/protocol";
import { bytesRule, type Check, check, textRule } from "../argument-checks.ts";
import type { Bytes, Entry } from "../entries.ts";
import { KVClientError, UnknownOutcomeError } from "../errors.ts";
import type { EntryPage } from "../http/decode-documents.ts";
import type { Lease, LeaseOptions } from "../lease.ts";
import { pause } from "../pause.ts";
import { resumeAfter } from "../watch.ts";
import type { Store } from "./store.ts";

/** Pause before a failed request is retried. */
const RETRY_MS = 100;
/** Delay before a lock client watches its own key for deletion. Brief locks need no watch. */
const WATCH_DELAY_MS = 250;
/** Time limit for leaving the queue. */
const LEAVE_TIMEOUT_MS = 2_000;

export interface QueueOptions extends LeaseOptions {
  readonly name: string;
  /** The value of this waiter's key, which other clients can read. */
  readonly value?: Bytes;
  /** Waits for this client's turn. `signal` fires if its queue key is lost or it's aborted. */
  readonly wait: (waiter: Waiter, signal: AbortSignal) => Promise<void>;
}

export interface Waiter {
  readonly key: string;
  readonly lease: Lease;
  /** The fencing token: the createRevision of this client's key in the lock queue. */
  readonly token: number;
  /** Fires when this client loses its place in the queue: its lease ended or its key is gone. */
  readonly signal: AbortSignal;
  /** Marks this client's place in the queue as lost, after its key was found to be deleted. */
  lose(): void;
}

/** Validates a name. Lone surrogates are rejected, because distinct names would share keys. */
export const nameRule: Check = (name) => textRule(name) ?? bytesRule(name);

/** Returns a queue's key range. As in etcd, every key with its prefix is in the queue. */
export function queueRange(name: string): { readonly prefix: string } {
  return { prefix: `${name}/` };
}

export function inQueueOrder(entries: Iterable<Entry>): readonly Entry[] {
  return [...entries].sort((a, b) => a.createRevision - b.createRevision);
}

/**
 * Joins a lock's or barrier's queue, and runs the `wait` callback. Transient errors are retried.
 * After any other error, this client leaves the queue.
 */
export async function queue(
  client: Store,
  { name, value = "", wait, ...options }: QueueOptions,
): Promise<Waiter> {
  check("the name", name, nameRule);
  const lease = await client.lease(options);
  const key = `${name}${lockKeySuffix(lease.id)}`;
  const lost = new AbortController();
  const held = AbortSignal.any([lease.signal, lost.signal]);
  const signal = AbortSignal.any([held, ...(options.signal === undefined ? [] : [options.signal])]);
  const lose = (cause?: unknown): void => {
    if (held.aborted) return;
    const why = cause === undefined ? "was deleted" : `can't be watched: ${String(cause)}`;
    const message = `the key ${key} ${why}`;
    lost.abort(new KVClientError("LEASE_LOST", { message, retryable: true, cause }));
    void leave(lease);
  };
  try {
    const put = { key, value, lease: lease.id, signal };
    const token = await retry(() => putOnce(client, put), signal);
    const waiter = { key, lease, token, signal: held, lose: () => lose() };
    awaitDeletion(client, waiter).then(waiter.lose, lose);
    await retry(() => wait(waiter, signal), signal);
    return waiter;
  } catch (error) {
    await leave(lease);
    throw error;
  }
}

/**
 * Resolves when the waiter's key is gone.
 * @throws The reason of the waiter's signal.
 */
async function awaitDeletion(client: Store, { key, token, signal }: Waiter): Promise<void> {
  let from: Pick<EntryPage, "revision" | "clusterId"> | null = { revision: token, clusterId: null };
  await pause(WATCH_DELAY_MS, signal);
  await retry(async () => {
    if (from === null) {
      for await (const page of client.pages({ start: key, end: `${key}\0`, signal })) {
        if (page.entries[0]?.createRevision !== token) return;
        from = page;
      }
    }
    const watch = { key, only: "delete", signal, ...(from && resumeAfter(from)) } as const;
    // Forget the revision, so that a retry after a failed watch rereads the lock's key.
    from = null;
    for await (const _ of client.watch(watch)) return;
  }, signal);
}

/** Leaves a lock's queue by revoking the lease. Ignores errors, to keep the caller's result. */
export async function leave(lease: Lease): Promise<void> {
  // If the revocation fails, the lease expires anyway, because it's no longer renewed.
  await lease.revoke({ timeoutMs: LEAVE_TIMEOUT_MS }).catch(() => undefined);
}

/** Retries an idempotent task after transient errors, until it succeeds or the signal fires. */
async function retry<T>(task: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (;;) {
    signal.throwIfAborted();
    try {
      const result = await task();
      signal.throwIfAborted();
      return result;
    } catch (error) {
      signal.throwIfAborted();
      if (!isTransient(error)) throw error;
      await pause(RETRY_MS, signal);
    }
  }
}

/** Reports whether an error is transient: no leader, a lost response, or a compacted watch. */
function isTransient(error: unknown): boolean {
  return (
    error instanceof UnknownOutcomeError ||
    (error instanceof KVClientError && (error.retryable || error.code === "REVISION_COMPACTED"))
  );
}

interface OwnPut {
  readonly key: string;
  readonly value: Bytes;
  readonly lease: string;
  readonly signal: AbortSignal;
}

/** Creates this client's key in a lock queue, unless an earlier attempt has created it. */
async function putOnce(client: Store, { key, value, ...options }: OwnPut): Promise<number> {
  try {
    return (await client.set(key, value, { ...options, ifAbsent: true })).revision;
  } catch (error) {
    const isThere = error instanceof KVClientError && error.code === "CONDITION_FAILED";
    if (isThere && error.problem?.revision !== undefined) return error.problem.revision;
    throw error;
  }
}
