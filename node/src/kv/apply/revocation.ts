/**
 * Revokes a lease across shards for a client that may not write all keys. Shard 0 knows only a prefix
 * of each host's keys. If the client lacks that prefix, the host checks its keys and locks the lease,
 * so that no foreign key is attached before the commit. The lock is a prepared part, and expires as
 * any other.
 */
import { covers, findInterval, hasKey, prefixInterval, toBound } from "../shard/intervals.ts";
import { ledgerOf, participantOf } from "../shard/ledger.ts";
import type { CommandResult, HostedLease, LeaseHost, Revocation, ShardStep } from "../types.ts";
import { type Applying, changeLedger } from "./decisions.ts";
import { applyLeaseEnd, isGranted } from "./lease.ts";
import { hasRoomForPart, locksOfLease, putsOf, releaseParts } from "./prepared.ts";
import { failed } from "./state.ts";

type StepOf<Type extends ShardStep["type"]> = Extract<ShardStep, { readonly type: Type }>;

/** The estimated memory of a lease's lock. */
const LOCK_BYTES = 256;

/** Returns the hosts that may have keys which a revocation must not delete. */
export function hostsToCheck(
  { intervals }: Revocation,
  hosts: readonly LeaseHost[] = [],
): readonly LeaseHost[] {
  return hosts.filter(({ prefix }) => !covers(intervals, prefixInterval(prefix)));
}

/** Fails with CONDITION_FAILED for a foreign key, and with LOCKED if one may be on its way. */
export function applyLockLease(to: Applying, step: StepOf<"lockLease">): CommandResult {
  const { view, sink } = to;
  const { id, snapshot, holdMs, lease, grantRevision, intervals } = step;
  const { parts } = ledgerOf(view.settings);
  const locked = { type: "settings", revision: view.revision } as const;
  if (parts.some((one) => one.id === id)) return locked;
  const isForeign = (key: Uint8Array) => findInterval(intervals, toBound(key)) === undefined;
  const puts = putsOf(view.parts().flatMap(({ writes }) => writes));
  let isContended = puts.some((put) => put.lease === lease && isForeign(put.key));
  const { owned = [], incoming } = view.settings.sharding ?? {};
  for (const { key } of view.leased(lease)) {
    if (!isForeign(key)) continue;
    if (findInterval(owned, toBound(key))) return failed(view, "CONDITION_FAILED");
    // A move's copy may be outdated, and its leftovers mean nothing.
    if (incoming && hasKey(incoming.move, toBound(key))) isContended = true;
  }
  if (isContended || !hasRoomForPart(parts, LOCK_BYTES)) return failed(view, "LOCKED");
  const leases = [{ lease, grantRevision, deletes: 0, isRequired: true }];
  const noKeys = { writes: [], written: [], read: [], changes: 0, rangeBytes: 0, growth: [] };
  sink.storePart({ id, leases, ...noKeys });
  const summary = { id, snapshot, holdMs, bytes: LOCK_BYTES, index: view.index };
  changeLedger(to, { parts: [...parts, summary] });
  return locked;
}

/** Fails with CONFLICT unless each host that may have a foreign key still has its lock. */
export function applyRevoke({ view, sink }: Applying, step: StepOf<"revoke">): CommandResult {
  const { lease, intervals, snapshot, shards } = step;
  const isLocked = (shard: number): boolean =>
    shards.includes(shard) &&
    isGranted(view, step) &&
    snapshot >= participantOf(view.settings, shard).watermark;
  const count = view.settings.sharding?.map.shards.length ?? 0;
  const hosts = hostsToCheck(step, view.lease(lease)?.hosts);
  const isOutdated = hosts.some(({ shard }) => shard < count && !isLocked(shard));
  if (isOutdated) return failed(view, "CONFLICT");
  return applyLeaseEnd(view, sink, { type: "revokeLease", lease, intervals });
}

/** Releases the locks of a lease that ends. */
export function unlockLease(to: Applying, { lease, grantRevision }: HostedLease): void {
  for (const { id, leases } of locksOfLease(to.view, lease)) {
    if (leases[0]?.grantRevision === grantRevision) releaseParts(to, (one) => one.id === id);
  }
}
