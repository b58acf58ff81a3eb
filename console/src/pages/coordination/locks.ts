/**
 * Finds locks among leased keys. As in etcd's `concurrency` package, the holder and each waiter
 * have a key `NAME/LEASE`, and the oldest key holds the lock. Pure.
 */
import { type LeaseDetails, type ListItem, lockKeySuffix } from "@kvcluster/protocol";

/** A lease with the time at which it expires. */
export interface KnownLease extends LeaseDetails {
  /** When the lease expires, in milliseconds since 1970 by this machine's clock. */
  readonly endsAt: number;
}

/** The holder of a lock, or a client that waits for it. */
export interface Waiter {
  readonly lease: KnownLease;
  /** The fencing token, which is larger than that of every earlier holder. */
  readonly token: number;
  /** The key's value, such as a leader's address. Often empty. */
  readonly about: string;
}

export interface LockQueue {
  readonly name: string;
  /** The lock's holder, followed by the clients that wait for the lock, in queue order. */
  readonly waiters: readonly Waiter[];
}

/** A lease is late with less than this share of its TTL left. Clients renew with 2/3 left. */
const LATE_SHARE = 0.4;

export function isLate({ ttlMs, endsAt }: KnownLease, nowMs: number): boolean {
  return endsAt - nowMs < LATE_SHARE * ttlMs;
}

/** Returns the names of the locks that a lease holds or waits for. */
export function lockNamesOf({ id, keys }: LeaseDetails): readonly string[] {
  const suffix = lockKeySuffix(id);
  return keys.flatMap(({ key }) => (key?.endsWith(suffix) ? [key.slice(0, -suffix.length)] : []));
}

function decode(value: string | undefined): string {
  if (value === undefined) return "";
  const bytes = Uint8Array.from(atob(value), (character) => character.charCodeAt(0));
  return new TextDecoder().decode(bytes);
}

/**
 * Returns a lock's holder and waiters.
 * @param items the keys of its queue, in any order
 */
export function lockQueueOf(
  name: string,
  items: readonly ListItem[],
  leases: ReadonlyMap<string, KnownLease>,
): LockQueue {
  const waiters = items.flatMap((item): Waiter[] => {
    const lease = leases.get(item.lease ?? "");
    if (lease === undefined) return [];
    return [{ lease, token: item.createRevision, about: decode(item.value) }];
  });
  return { name, waiters: waiters.sort((a, b) => a.token - b.token) };
}
