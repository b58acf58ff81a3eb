/**
 * The queue of a lock, an election or a barrier, with the keys of etcd's `concurrency` package: one
 * key `NAME/LEASE` for each contender, ordered by createRevision. A contender has its place for as
 * long as its key exists. A live lease doesn't prove that: any writer can delete the key.
 */
import { lockKeySuffix } from "@kvcluster/protocol";
import { bytesRule, type Check, check, textRule } from "../argument-checks.ts";
import type { KVStoreClient } from "../client.ts";
import type { Bytes, Entry } from "../entries.ts";
import { KVClientError, UnknownOutcomeError } from "../errors.ts";
import type { EntryPage } from "../http/decode-documents.ts";
import type { Lease, LeaseOptions } from "../lease.ts";
import { pause } from "../pause.ts";
import { resumeAfter } from "../watch.ts";

/** Pause before something that failed is tried again. */
const RETRY_MS = 100;
/** A place that is given back sooner needs no connection for its watch, which misses nothing. */
const WATCH_DELAY_MS = 250;
/** Time to give a place back. */
const LEAVE_TIMEOUT_MS = 2_000;

export interface QueueOptions extends LeaseOptions {
  readonly name: string;
  /** What others see of who waits here. */
  readonly value?: Bytes;
  /** Called with a signal that fires when the place is lost or the caller's own signal fires. */
  readonly wait: (place: Place, signal: AbortSignal) => Promise<void>;
}

export interface Place {
  readonly key: string;
  readonly lease: Lease;
  /** The key's createRevision. */
  readonly token: number;
  /** Fires when the lease has ended or the key has been deleted. */
  readonly signal: AbortSignal;
  /** Fires the signal, for a caller that has seen that the key is gone. */
  lose(): void;
}

/** Half characters have no UTF-8, so that different names would have the same keys. */
export const nameRule: Check = (name) => textRule(name) ?? bytesRule(name);

/** As in etcd, every key with this prefix is in the queue. */
export function queueRange(name: string): { readonly prefix: string } {
  return { prefix: `${name}/` };
}

export function inQueueOrder(entries: Iterable<Entry>): readonly Entry[] {
  return [...entries].sort((a, b) => a.createRevision - b.createRevision);
}

/**
 * Takes the last place and waits there. `wait` is called again after failures that pass by
 * themselves. After others, the place is given back.
 */
export async function queue(
  client: KVStoreClient,
  { name, value = "", wait, ...options }: QueueOptions,
): Promise<Place> {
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
    const token = await persist(() => putOnce(client, put), signal);
    const place = { key, lease, token, signal: held, lose: () => lose() };
    awaitDeletion(client, place).then(place.lose, lose);
    await persist(() => wait(place, signal), signal);
    return place;
  } catch (error) {
    await leave(lease);
    throw error;
  }
}

/** Resolves when the place's key is gone. @throws the reason of the place's signal when it fires */
async function awaitDeletion(client: KVStoreClient, { key, token, signal }: Place): Promise<void> {
  let from: Pick<EntryPage, "revision" | "clusterId"> | null = { revision: token, clusterId: null };
  await pause(WATCH_DELAY_MS, signal);
  await persist(async () => {
    if (from === null) {
      for await (const page of client.pages({ start: key, end: `${key}\0`, signal })) {
        if (page.entries[0]?.createRevision !== token) return;
        from = page;
      }
    }
    const watch = { key, only: "delete", signal, ...(from && resumeAfter(from)) } as const;
    // If the watch fails, it may have missed the deletion.
    from = null;
    for await (const _ of client.watch(watch)) return;
  }, signal);
}

/** Gives a place back, after something whose own result matters more. */
export async function leave(lease: Lease): Promise<void> {
  // Nobody renews the lease any more, so it ends by itself if this fails.
  await lease.revoke({ timeoutMs: LEAVE_TIMEOUT_MS }).catch(() => undefined);
}

/** Repeats what may take effect only once, until its failures are over or the signal fires. */
async function persist<T>(task: () => Promise<T>, signal: AbortSignal): Promise<T> {
  for (;;) {
    signal.throwIfAborted();
    try {
      const result = await task();
      signal.throwIfAborted();
      return result;
    } catch (error) {
      signal.throwIfAborted();
      if (!isPassing(error)) throw error;
      await pause(RETRY_MS, signal);
    }
  }
}

/** There is no leader, a response was lost, or a watch has missed what the store has forgotten. */
function isPassing(error: unknown): boolean {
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

/** Nobody else writes this key, so one that is there already comes from an earlier attempt. */
async function putOnce(client: KVStoreClient, { key, value, ...options }: OwnPut): Promise<number> {
  try {
    return (await client.set(key, value, { ...options, ifAbsent: true })).revision;
  } catch (error) {
    const isThere = error instanceof KVClientError && error.code === "CONDITION_FAILED";
    if (isThere && error.problem?.revision !== undefined) return error.problem.revision;
    throw error;
  }
}
