/**
 * Locks and elections, with the protocol of etcd's `concurrency` package. Each waiter watches only
 * its predecessor in the queue. An election's leader is the holder of a lock whose key has a value.
 */
import { bytesRule, type Checks, callOptionsOf, check } from "../argument-checks.ts";
import { type Bytes, type Entry, toKey } from "../entries.ts";
import { type LeaseOptions, leaseChecks } from "../lease.ts";
import type { CallOptions } from "../options.ts";
import { resumeAfter } from "../watch.ts";
import { inQueueOrder, leave, nameRule, queue, queueRange, type Waiter } from "./queue.ts";
import { followRange, idOf, listRange } from "./range-follower.ts";
import type { Store } from "./store.ts";

/** Options of `lock` and `withLock`. */
export interface LockOptions extends LeaseOptions {
  /** Ends the wait for the lock. */
  readonly signal?: AbortSignal;
}

/** Options of `elect`. */
export interface ElectionOptions extends LockOptions {
  /** The value published while this process leads, such as its address. Empty by default. */
  readonly value?: Bytes;
}

/**
 * A held lock. `await using` releases it, and ignores a failure because the lease expires anyway.
 */
export interface Lock extends AsyncDisposable {
  /**
   * A fencing token, larger than that of every earlier holder. A paused holder doesn't know that it
   * has lost the lock, so a protected resource should reject tokens below the largest that it has
   * seen.
   */
  readonly token: number;
  /** Aborted when the lock is lost: its lease has ended, or its key was deleted. */
  readonly signal: AbortSignal;
  /** Releases the lock. */
  release(): Promise<void>;
}

export const lockChecks: Checks<LockOptions> = leaseChecks;
export const electionChecks: Checks<ElectionOptions> = { ...leaseChecks, value: bytesRule };

/**
 * Waits for a lock and takes it.
 * @throws KVClientError, or the signal's reason if it fires
 */
export async function takeLock(
  client: Store,
  name: string,
  options: ElectionOptions,
): Promise<Lock> {
  const { token, lease, signal } = await queue(client, {
    ...options,
    name,
    wait: (waiter, signal) => waitUntilFirst(client, name, { ...waiter, signal }),
  });
  return {
    token,
    signal,
    release: () => lease.revoke(),
    [Symbol.asyncDispose]: () => leave(lease),
  };
}

async function waitUntilFirst(client: Store, name: string, waiter: Waiter): Promise<void> {
  const { token, signal } = waiter;
  const ownId = idOf(toKey(waiter.key));
  /** The revision at which the waiter ahead left. The queue is relisted at that revision. */
  let leftAt: number | null = null;
  while (!signal.aborted) {
    const at = leftAt === null ? {} : { revision: leftAt };
    const listed = await listRange(client, queueRange(name), { ...at, keysOnly: true, signal });
    if (listed.entries.get(ownId)?.createRevision !== token) return waiter.lose();
    const earlier = inQueueOrder(listed.entries.values()).filter(
      (one) => one.createRevision < token,
    );
    const before = earlier.at(-1);
    if (before === undefined) return;
    // If this client is next in line, watch the whole queue for deletions. When the holder's key is
    // deleted, the client then knows whether its own key still exists, without another read.
    const isNext = earlier.length === 1;
    const watched = isNext ? queueRange(name) : { key: before.key };
    const watch = { ...watched, ...resumeAfter(listed), only: "delete", signal } as const;
    for await (const { revision, changes } of client.watch(watch)) {
      const deleted = changes.map(({ key }) => idOf(key));
      if (deleted.includes(ownId)) return waiter.lose();
      if (!deleted.includes(idOf(before.key))) continue;
      if (isNext) return;
      leftAt = revision;
      break;
    }
  }
}

/** Yields the current leader of an election and each new one, or null while there is none. */
export async function* followLeader(
  client: Store,
  name: string,
  options: CallOptions,
): AsyncGenerator<Entry | null, void, void> {
  check("the name", name, nameRule);
  callOptionsOf(options, {});
  let last: Entry | null | undefined;
  for await (const { entries } of followRange(client, queueRange(name), options)) {
    const [leader = null] = inQueueOrder(entries.values());
    // Skip updates that didn't change the leader's key, whose entry is then the same object.
    if (leader === last) continue;
    last = leader;
    yield leader;
  }
}
