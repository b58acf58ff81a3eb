/**
 * Finds locks among leased keys, as etcd's clients make them: whoever has a lock or waits for
 * it has a key `NAME/LEASE`, and the oldest one holds it. Pure.
 */
import { type LeaseDetails, type ListItem, lockKeySuffix } from "@kvcluster/protocol";

/** A lease, and when it was asked. */
export interface KnownLease extends LeaseDetails {
  /** Milliseconds since 1970, by this machine's clock. */
  readonly endsAt: number;
}

/** Somebody who holds a lock or waits for it. */
export interface Place {
  readonly lease: KnownLease;
  /** Larger than that of everybody before: the fencing token. */
  readonly token: number;
  /** What the place says of itself, such as a leader's address; often empty. */
  readonly about: string;
}

export interface Line {
  readonly name: string;
  /** The holder, then who waits, in their order. */
  readonly places: readonly Place[];
}

/** A lease that has used up so much of its time is renewed late: clients do so after a third. */
const LATE_SHARE = 0.4;

export function isLate({ ttlMs, endsAt }: KnownLease, nowMs: number): boolean {
  return endsAt - nowMs < LATE_SHARE * ttlMs;
}

/** The names of the lines in which a lease has a place. */
export function lineNamesOf({ id, keys }: LeaseDetails): readonly string[] {
  const suffix = lockKeySuffix(id);
  return keys.flatMap(({ key }) => (key?.endsWith(suffix) ? [key.slice(0, -suffix.length)] : []));
}

function decode(value: string | undefined): string {
  if (value === undefined) return "";
  const bytes = Uint8Array.from(atob(value), (character) => character.charCodeAt(0));
  return new TextDecoder().decode(bytes);
}

/** @param items the keys of the line, in any order */
export function lineOf(
  name: string,
  items: readonly ListItem[],
  leases: ReadonlyMap<string, KnownLease>,
): Line {
  const places = items.flatMap((item): Place[] => {
    const lease = leases.get(item.lease ?? "");
    if (lease === undefined) return [];
    return [{ lease, token: item.createRevision, about: decode(item.value) }];
  });
  return { name, places: places.sort((a, b) => a.token - b.token) };
}
