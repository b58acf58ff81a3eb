/**
 * Who may use a lease. As in etcd (`checkLeasePuts`), renewing it, revoking it and attaching a key
 * need `write` on all of its keys.
 *
 * That rule alone leaves a lease without keys open to every client, which could revoke it, or
 * attach a key that keeps its creator from renewing it. So a lease also stores the keys that
 * its creator could write. They only ever restrict. An imported lease has the empty prefix.
 */

import type { KeySet } from "./key-set.ts";
import { decodeOwner } from "./lease-owner.ts";
import type { Command, Lease, LeaseRef, StoredLease } from "./types.ts";

export type KeysLocation = "none" | "inside" | "outside";

/** How many of a lease's keys to read at once. With two, a one-key lease takes one read. */
const KEYS_PER_SEEK = 2;

/**
 * Reports whether a lease has no keys, only keys under `prefixes`, or some key outside them. It
 * skips from prefix to prefix, so its cost doesn't depend on the number of keys.
 */
export async function locateKeys(
  prefixes: KeySet,
  readKeys: (from: Uint8Array, max: number) => Promise<readonly Uint8Array[]>,
): Promise<KeysLocation> {
  let from: Uint8Array = new Uint8Array(0);
  for (;;) {
    const keys = await readKeys(from, KEYS_PER_SEEK);
    if (keys.length === 0 && from.length === 0) return "none";
    for (const key of keys) {
      const end = prefixes.endOf(key);
      if (end === null) return "outside";
      from = end;
    }
    if (keys.length < KEYS_PER_SEEK || from.length === 0) return "inside";
  }
}

/**
 * Returns why a client can't use a lease, or null if it can.
 * @param use the prefixes that the client may write, and the keys that it wants to attach
 */
export async function findDenial(
  port: { locateKeys(id: bigint, set: KeySet): Promise<KeysLocation> },
  lease: Lease & { readonly id: bigint },
  { writable, attached }: { readonly writable: KeySet; readonly attached: readonly Uint8Array[] },
): Promise<string | null> {
  if (writable.hasAllKeys) return null;
  const creator = decodeOwner(lease.owner).writable;
  const keys = await port.locateKeys(lease.id, writable);
  if (keys === "outside") return NEEDS_ALL_KEYS;
  // A client that may write every key that the lease's creator could write may use the lease.
  if (writable.covers(creator)) return null;
  if (keys === "none" && !writable.overlaps(creator)) {
    return "the lease has no keys, and its creator writes other prefixes";
  }
  return attached.every((key) => creator.has(key))
    ? null
    : "the lease's creator may not write this key, and could no longer renew the lease";
}

export const NEEDS_ALL_KEYS = 'it needs "write" on all keys of the lease';

/** Whether a lease is still the grant that a guard names, and confined. */
export function holdsGuard(
  lease: Omit<StoredLease, "keyBytes"> | undefined,
  grantedAt: number,
): boolean {
  return lease?.grantedAt === grantedAt && lease.isConfined === true;
}

/** Returns the guards of a write, if it has any. */
export function guardsOf(command: Command): readonly LeaseRef[] | undefined {
  const write = command.type === "idempotent" ? command.command : command;
  return "leaseGuards" in write ? write.leaseGuards : undefined;
}

/** Removes a write's guards, once shard 0 has checked them. */
export function withoutGuards(command: Command): Command {
  const none = { leaseGuards: undefined };
  if (command.type !== "idempotent") return { ...command, ...none };
  return { ...command, command: { ...command.command, ...none } };
}
