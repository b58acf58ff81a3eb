/**
 * Applies the lease commands (grant, revoke, expire, checkpoint), and checks the lease of a put.
 * Ending a lease deletes all of its keys in one revision, as in etcd, so a lease must never have
 * more keys than one command can delete.
 */
import { isHeldByMove } from "../shard/fence.ts";
import { hull, LAST, toBound } from "../shard/intervals.ts";
import type {
  Command,
  CommandFailure,
  CommandResult,
  Lease,
  LeaseEnd,
  LeaseRef,
  PutOperation,
  RecordMetadata,
  ShardStep,
  StoredLease,
} from "../types.ts";
import { NO_LEASE } from "../types.ts";
import { deletionBytesMax } from "./range-budget.ts";
import { type EffectSink, failed, type LeaseView, nextRevision, type StateView } from "./state.ts";

/**
 * Limit on the `deletionBytesMax` of a lease's keys: 56,000 keys of 50 bytes. An expiry can't be
 * rejected, so this must fit on the smallest node.
 */
export const LEASE_KEY_BYTES_MAX: number = 16 * 1024 * 1024;

/** Returns the lease that a key has after a put. */
export function leaseAfter(
  { lease = NO_LEASE }: PutOperation,
  previous: RecordMetadata | undefined,
): bigint {
  return lease === "kept" ? (previous?.lease ?? NO_LEASE) : lease;
}

/**
 * Returns why these puts can't attach their keys to their leases, or null if they can. Capacity
 * that the same command frees doesn't count.
 */
export function leaseRejection(
  view: LeaseView,
  operations: readonly (PutOperation | { readonly type: "delete" })[],
): CommandFailure | null {
  const taken = new Map<bigint, number>();
  for (const operation of operations) {
    if (operation.type === "delete") continue;
    const { key, lease } = operation;
    if (lease === undefined || lease === "kept") continue;
    const stored = view.lease(lease);
    if (stored === undefined) return "LEASE_NOT_FOUND";
    if (view.get(key)?.lease === lease) continue;
    const bytes = (taken.get(lease) ?? stored.keyBytes) + deletionBytesMax(key);
    if (bytes > LEASE_KEY_BYTES_MAX) return "LEASE_FULL";
    taken.set(lease, bytes);
  }
  return null;
}

/** Whether a command ends `lease` when it's applied from an entry of `term`. */
export function isDue(
  command: Extract<Command, { readonly type: "revokeLease" | "expireLease" }>,
  { grantedAt }: StoredLease,
  term: number,
): boolean {
  return (
    command.type === "revokeLease" || (command.term === term && command.grantedAt === grantedAt)
  );
}

export function applyCheckpoint(
  view: StateView,
  sink: EffectSink,
  { term, clockMs, idle, renewed }: Extract<Command, { readonly type: "checkpointLeases" }>,
): CommandResult {
  const result = { type: "checkpointed", revision: view.revision } as const;
  if (term !== view.term) return result;
  const exists = ({ lease, grantedAt }: LeaseRef): boolean =>
    view.lease(lease)?.grantedAt === grantedAt;
  sink.advanceLeaseClock(clockMs);
  for (const { lease } of idle.filter(exists)) sink.markLease(lease, { idleSinceMs: clockMs });
  for (const { lease } of renewed.filter(exists)) sink.markLease(lease, { idleSinceMs: null });
  return result;
}

type Grant = Extract<Command, { readonly type: "grantLease" }>;

/**
 * Per-client lease limit, as a multiple of the store's unused lease capacity. So one client can get
 * 4/5 of all leases, and two get 4/9 each (dynamic thresholds, Choudhury and Hahne 1998).
 */
const LEASES_PER_FREE_LEASE = 4;
/** The first character of a lease's owner string if a hash of the creating client follows. */
const CREATOR_MARK = "\u2401";
const CREATOR_CHARS = 12;

/** Builds a lease's owner string. @param creator a hash of the client, 12 characters or more */
export function withCreator(creator: string, description: string): string {
  return `${CREATOR_MARK}${creator.slice(0, CREATOR_CHARS)}${description}`;
}

/** Splits a lease's owner string into the creating client's hash, if any, and a description. */
export function creatorOf(owner: string): {
  readonly creator: string | null;
  readonly description: string;
} {
  if (!owner.startsWith(CREATOR_MARK)) return { creator: null, description: owner };
  const end = CREATOR_MARK.length + CREATOR_CHARS;
  return { creator: owner.slice(CREATOR_MARK.length, end), description: owner.slice(end) };
}

export function applyGrant(
  view: StateView,
  sink: EffectSink,
  { lease, ttlMs, owner, leasesMax }: Grant,
): CommandResult {
  if (view.lease(lease) !== undefined) return failed(view, "LEASE_EXISTS");
  const { creator } = creatorOf(owner);
  const own = creator === null ? 0 : view.leasesOf(creator);
  if (own >= LEASES_PER_FREE_LEASE * (leasesMax - view.leases)) {
    return failed(view, "TOO_MANY_LEASES");
  }
  sink.grantLease(lease, { ttlMs, owner, grantedAt: view.index, idleSinceMs: null });
  return { type: "granted", revision: view.revision, lease };
}

function hasKeyOutside(
  view: StateView,
  { lease, prefixes }: Extract<Command, { readonly type: "revokeLease" }>,
): boolean {
  if (prefixes === undefined) return false;
  for (const { key } of view.leased(lease)) {
    if (!prefixes.some((prefix) => prefix.every((byte, at) => key[at] === byte))) return true;
  }
  return false;
}

export function applyLeaseEnd(
  view: StateView,
  sink: EffectSink,
  command: Extract<Command, { readonly type: "revokeLease" | "expireLease" }>,
): CommandResult {
  const { lease } = command;
  const stored = view.lease(lease);
  if (stored === undefined || isGuest(stored)) return failed(view, "LEASE_NOT_FOUND");
  if (!isDue(command, stored, view.term)) {
    return { type: "deleted", revision: view.revision, count: 0 };
  }
  if (command.type === "revokeLease" && hasKeyOutside(view, command)) {
    return failed(view, "CONDITION_FAILED");
  }
  const why = command.type === "expireLease" ? "expired" : "revoked";
  return endLease(view, sink, { lease, why });
}

/**
 * Ends a lease and deletes its keys. If a shard move or a backup blocks some of the deletes, the
 * lease's row is kept so that they're retried later.
 */
function endLease(
  view: StateView,
  sink: EffectSink,
  { lease, why }: { readonly lease: bigint; readonly why: LeaseEnd },
): CommandResult {
  const { sharding } = view.settings;
  const revision = nextRevision(view);
  let count = 0;
  for (const { key, record } of view.leased(lease)) {
    if (sharding !== undefined && sharding.pausedAt > 0) break;
    if (sharding !== undefined && isHeldByMove(sharding, toBound(key))) continue;
    sink.delete(key, revision, record);
    count += 1;
  }
  if (sharding !== undefined && view.lease(lease)?.keyBytes !== 0) grantGuest(view, sink, lease);
  else sink.endLease(lease, why);
  return { type: "deleted", revision: count === 0 ? view.revision : revision, count };
}

/**
 * Real leases live on shard 0, so other shards attach keys to this placeholder lease. Whenever its
 * short TTL runs out, the leader asks shard 0 whether the real lease still exists. Its owner is a
 * value that matches no client.
 */
const GUEST: Lease = { ttlMs: 500, owner: LAST };

export function isGuest({ owner }: Lease): boolean {
  return owner === GUEST.owner;
}

function grantGuest(view: StateView, sink: EffectSink, lease: bigint): void {
  sink.grantLease(lease, { ...GUEST, grantedAt: view.index, idleSinceMs: null });
}

/**
 * Creates or refreshes this shard's copy of a lease before a key is attached to it. Refreshing
 * keeps a pending cleanup of an older lease with the same ID from deleting that key.
 */
export function hostGuest(view: StateView, sink: EffectSink, lease: bigint): void {
  if (lease === NO_LEASE) return;
  const stored = view.lease(lease);
  if (stored === undefined || (isGuest(stored) && stored.grantedAt < view.index))
    grantGuest(view, sink, lease);
}

export function applyGuestEnd(
  view: StateView,
  sink: EffectSink,
  { lease, grantedAt }: LeaseRef,
): CommandResult {
  const stored = view.lease(lease);
  if (stored?.grantedAt !== grantedAt || !isGuest(stored)) return failed(view, "CONFLICT");
  return endLease(view, sink, { lease, why: "revoked" });
}

export function applyWidening(
  view: StateView,
  sink: EffectSink,
  { lease, span }: Extract<ShardStep, { readonly type: "widenLease" }>,
): CommandResult {
  const stored = view.lease(lease);
  if (stored === undefined) return failed(view, "LEASE_NOT_FOUND");
  sink.markLease(lease, { span: hull(stored.span ?? span, span) });
  return { type: "settings", revision: view.revision };
}
