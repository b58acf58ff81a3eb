/**
 * Applies the lease commands (grant, revoke, expire, checkpoint), and checks the lease of a put.
 * Ending a lease deletes all of its keys in one revision, as in etcd, so a lease must never have
 * more keys than one command can delete.
 */

import { fairShare } from "../fair-share.ts";
import { creatorOf, decodeOwner } from "../lease-owner.ts";
import { isSharded, owns } from "../shard/fence.ts";
import { commonPrefix, findInterval, hasKey, keyInterval, toBound } from "../shard/intervals.ts";
import { KEY_ORDER_SUB, SUBS_PER_SHARD } from "../shard/ledger.ts";
import type {
  Command,
  CommandFailure,
  CommandResult,
  Decision,
  HostedLease,
  LeaseEnd,
  LeaseHost,
  LeaseRef,
  PutOperation,
  RecordMetadata,
  StoredLease,
} from "../types.ts";
import { NO_LEASE } from "../types.ts";
import { type Applying, decide } from "./decisions.ts";
import { deletionBytesMax } from "./range-budget.ts";
import { type EffectSink, failed, type LeaseView, nextRevision, type StateView } from "./state.ts";

/**
 * Limit on the `deletionBytesMax` of a lease's keys: 56,000 keys of 50 bytes. An expiry can't be
 * rejected, so this must fit on the smallest node.
 */
export const LEASE_KEY_BYTES_MAX: number = 16 * 1024 * 1024;

/** A guest has no timer, unlike any lease that was granted. */
const GUEST_TTL_MS = 0;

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
    // Shard 0 has recorded this key for an earlier lease with the same ID, which has ended since.
    const prefix = stored.ttlMs === GUEST_TTL_MS ? stored.hosts?.[0]?.prefix : undefined;
    if (prefix !== undefined && !toBound(key).startsWith(prefix)) return "LEASE_NOT_FOUND";
    const bytes = (taken.get(lease) ?? stored.keyBytes) + deletionBytesMax(key);
    if (bytes > LEASE_KEY_BYTES_MAX) return "LEASE_FULL";
    taken.set(lease, bytes);
  }
  return null;
}

/** Records that a key has joined a lease, which ends its confinement if the key is foreign. */
export function noteAttached({ view, sink }: Applying, lease: bigint, key: Uint8Array): void {
  const stored = view.lease(lease);
  if (stored?.isConfined && !decodeOwner(stored.owner).writable.has(key))
    sink.markLease(lease, { isConfined: false });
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

export function applyGrant(
  view: StateView,
  sink: EffectSink,
  { lease, ttlMs, owner, leasesMax }: Grant,
): CommandResult {
  if (view.lease(lease) !== undefined) return failed(view, "LEASE_EXISTS");
  const { creator } = creatorOf(owner);
  const own = creator === null ? 0 : view.leasesOf(creator);
  if (own >= fairShare(leasesMax - view.leases)) {
    return failed(view, "TOO_MANY_LEASES");
  }
  const granted = { ttlMs, owner, grantedAt: view.index, idleSinceMs: null };
  const isShared = isSharded(view.settings.sharding);
  sink.grantLease(lease, {
    ...granted,
    ...(isShared && { grantRevision: view.revision }),
    ...(view.settings.featureVersion > 1 && { isConfined: true }),
  });
  return { type: "granted", revision: view.revision, lease };
}

function hasKeyOutside(
  view: StateView,
  { lease, intervals }: Extract<Command, { readonly type: "revokeLease" }>,
): boolean {
  if (intervals === undefined) return false;
  for (const { key } of view.leased(lease)) {
    if (findInterval(intervals, toBound(key)) === undefined) return true;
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
  if (stored === undefined) return failed(view, "LEASE_NOT_FOUND");
  if (!isDue(command, stored, view.term)) {
    return { type: "deleted", revision: view.revision, count: 0 };
  }
  if (command.type === "revokeLease" && hasKeyOutside(view, command)) {
    return failed(view, "CONDITION_FAILED");
  }
  const { sharding } = view.settings;
  if (sharding !== undefined && sharding.pausedAt > 0) return failed(view, "WRONG_SHARD");
  const why = command.type === "expireLease" ? "expired" : "revoked";
  const { hosts = [], grantRevision = 0 } = stored;
  const decision: Decision = { type: "endGuest", lease, grantRevision, why };
  const shards = hosts.filter(({ shard }) => shard < (sharding?.map.shards.length ?? 0));
  let count = 0;
  const endOwn = (): void => {
    count = endLease({ view, sink }, { lease, why }, shards.length > 0);
  };
  if (shards.length === 0) endOwn();
  else decide({ view, sink }, new Map(shards.map(({ shard }) => [shard, decision])), endOwn);
  return { type: "deleted", revision: view.revision, count };
}

/**
 * Ends a lease, and deletes its keys on this shard. Neither a lock nor a move delays that: the
 * source of a move deletes its keys, and the target its copies, at the same revision.
 * @param isShared whether other shards have events at the same revision
 * @returns the number of deleted keys that this shard owned
 */
function endLease(
  { view, sink }: Applying,
  { lease, why }: { readonly lease: bigint; readonly why: LeaseEnd },
  isShared: boolean,
): number {
  const { sharding } = view.settings;
  const revision = nextRevision(view);
  const sub = KEY_ORDER_SUB + SUBS_PER_SHARD * (sharding?.shard ?? 0);
  if (isShared) sink.orderNext({ revision, sub });
  let count = 0;
  for (const { key, record } of view.leased(lease)) {
    const bound = sharding === undefined ? "" : toBound(key);
    if (sharding?.incoming && hasKey(sharding.incoming.move, bound)) {
      sink.load(key, undefined, record);
      continue;
    }
    sink.delete(key, revision, record);
    if (sharding === undefined || owns(sharding, keyInterval(bound))) count += 1;
  }
  sink.endLease(lease, why);
  return count;
}

/** Whether this shard has this very grant of a lease. */
export function isGranted(view: StateView, { lease, grantRevision }: HostedLease): boolean {
  const stored = view.lease(lease);
  return stored !== undefined && (stored.grantRevision ?? 0) === grantRevision;
}

/**
 * Creates guests: copies of leases of shard 0, to which this shard's keys are attached. A guest has
 * no timer. It ends by a decision of shard 0, and accepts only keys with the prefix recorded there.
 */
export function applyHosting(
  { view, sink }: Applying,
  leases: readonly (HostedLease | (HostedLease & LeaseHost))[],
): CommandResult {
  for (const one of leases) {
    const { lease, grantRevision, ...host } = one;
    const guest = { ttlMs: GUEST_TTL_MS, owner: "", grantedAt: view.index, idleSinceMs: null };
    const isKnown = isGranted(view, one);
    const before = view.lease(lease)?.hosts?.[0];
    if (!isKnown) sink.grantLease(lease, { ...guest, grantRevision });
    // A shard 0 that was rebuilt may have lost a wider prefix, or be back at feature version 1.
    if ("prefix" in host) {
      const prefix = isKnown && before ? commonPrefix(before.prefix, host.prefix) : host.prefix;
      sink.markLease(lease, { hosts: [{ ...host, prefix }] });
    } else if (before) sink.markLease(lease, { hosts: [{ ...before, prefix: "" }] });
  }
  return { type: "settings", revision: view.revision };
}

export function applyGuestEnd(
  to: Applying,
  end: Extract<Decision, { readonly type: "endGuest" }>,
): CommandResult {
  const { view } = to;
  if (!isGranted(view, end)) return failed(view, "CONFLICT");
  const count = endLease(to, end, true);
  return { type: "deleted", revision: view.revision, count };
}
