/**
 * A lock that one holder at a time has, in the order in which they asked. Each waits only for the
 * one before it. What a holder changes elsewhere should carry its token: a holder that was stopped
 * doesn't know yet that it has lost the lock, but its token is smaller than the next one's. The
 * leader of an election holds such a lock, and everybody can see who it is.
 */
import { bytesRule, type Checks, callOptionsOf, check } from "../argument-checks.ts";
import type { KVStoreClient } from "../client.ts";
import { type Bytes, type Entry, toKey } from "../entries.ts";
import { type LeaseOptions, leaseChecks } from "../lease.ts";
import type { CallOptions } from "../options.ts";
import { resumeAfter } from "../watch.ts";
import { inQueueOrder, leave, nameRule, type Place, queue, queueRange } from "./queue.ts";
import { followRange, idOf, listRange } from "./range-follower.ts";

export interface LockOptions extends LeaseOptions {
  /** Ends the wait for the lock. */
  readonly signal?: AbortSignal;
}

export interface ElectionOptions extends LockOptions {
  /** What others learn about the leader, such as its address. */
  readonly value?: Bytes;
}

export interface Lock extends AsyncDisposable {
  /** Larger than that of every holder before. */
  readonly token: number;
  /** Fires when the lock is lost: its lease has ended, or its key was deleted. */
  readonly signal: AbortSignal;
  /** Gives the lock to the next one. At the end of `await using`, a failure isn't thrown. */
  release(): Promise<void>;
}

export const lockChecks: Checks<LockOptions> = leaseChecks;
export const electionChecks: Checks<ElectionOptions> = { ...leaseChecks, value: bytesRule };

/** @throws KVClientError; the signal's reason when it fires before the lock is free */
export async function takeLock(
  client: KVStoreClient,
  name: string,
  options: ElectionOptions,
): Promise<Lock> {
  const { token, lease, signal } = await queue(client, {
    ...options,
    name,
    wait: (place, signal) => waitForTurn(client, name, { ...place, signal }),
  });
  return {
    token,
    signal,
    release: () => lease.revoke(),
    [Symbol.asyncDispose]: () => leave(lease),
  };
}

async function waitForTurn(client: KVStoreClient, name: string, place: Place): Promise<void> {
  const { token, signal } = place;
  const ownId = idOf(toKey(place.key));
  /** When the key before this one was deleted. A node lists that revision without a quorum. */
  let leftAt: number | null = null;
  while (!signal.aborted) {
    const at = leftAt === null ? {} : { revision: leftAt };
    const listed = await listRange(client, queueRange(name), { ...at, keysOnly: true, signal });
    if (listed.entries.get(ownId)?.createRevision !== token) return place.lose();
    const earlier = inQueueOrder(listed.entries.values()).filter(
      (one) => one.createRevision < token,
    );
    const before = earlier.at(-1);
    if (before === undefined) return;
    // The next in the queue watches all keys. It then sees its own deletion in the right order, and
    // can take the lock without another request.
    const isNext = earlier.length === 1;
    const watched = isNext ? queueRange(name) : { key: before.key };
    const watch = { ...watched, ...resumeAfter(listed), only: "delete", signal } as const;
    for await (const { revision, changes } of client.watch(watch)) {
      const deleted = changes.map(({ key }) => idOf(key));
      if (deleted.includes(ownId)) return place.lose();
      if (!deleted.includes(idOf(before.key))) continue;
      if (isNext) return;
      leftAt = revision;
      break;
    }
  }
}

/** The leader of an election now, and then whenever it changes; null while there is none. */
export async function* followLeader(
  client: KVStoreClient,
  name: string,
  options: CallOptions,
): AsyncGenerator<Entry | null, void, void> {
  check("the name", name, nameRule);
  callOptionsOf(options, {});
  let last: Entry | null | undefined;
  for await (const { entries } of followRange(client, queueRange(name), options)) {
    const [leader = null] = inQueueOrder(entries.values());
    // An unchanged key keeps its entry.
    if (leader === last) continue;
    last = leader;
    yield leader;
  }
}
