/**
 * A shard's side of two-phase commit: it checks its part of a write, and locks the part's keys until
 * shard 0 has decided. Reads ignore the locks, because a decision always gets a later revision.
 *
 * A lock keeps a key unchanged only if the part relies on its state. A plain put doesn't, so any
 * number of them may be prepared for one key. They're applied in the order of their revisions.
 */
import { acceptsWrites } from "../shard/fence.ts";
import {
  keyInterval,
  merged,
  overlaps,
  overlapsAny,
  toBound,
  toInterval,
} from "../shard/intervals.ts";
import { ledgerOf } from "../shard/ledger.ts";
import type { Interval } from "../shard/types.ts";
import type {
  Decision,
  LeaseUse,
  Part,
  ParticipantStep,
  PartSummary,
  PreparedPart,
  PutOperation,
  TransactionPut,
} from "../types.ts";
import { type CommandResult, type KeySpan, NO_LEASE } from "../types.ts";
import { type Applying, changeLedger } from "./decisions.ts";
import { growsTooMuch, growthOf } from "./growth.ts";
import { LEASE_KEY_BYTES_MAX } from "./lease.ts";
import { deleteSpan, putsRejection, storePut } from "./put-delete.ts";
import { deletionBytesMax, NO_RANGE_LIMITS, rowsIn } from "./range-budget.ts";
import { failed, nextRevision, type StateView } from "./state.ts";
import { Plan } from "./transaction.ts";

/** The most parts that a shard holds, and their total size, unless there is only one. */
const PARTS_MAX = 256;
const PARTS_BYTES_MAX = 8 * 1024 * 1024;

type ParticipantStepOf<Type extends string> = Extract<
  ParticipantStep | Decision,
  { readonly type: Type }
>;
type Writes = PreparedPart["writes"];

function spanOf({ write }: Writes[number]): KeySpan {
  return write.type === "put" ? { start: write.key, end: null } : write.range;
}

export type Locks = Pick<PreparedPart, "written" | "read" | "mark">;

function needsRecord({ mustExist, keepsValue, lease }: TransactionPut): boolean {
  return mustExist === true || keepsValue === true || lease === "kept";
}

/** Returns the keys that a part writes, and those on whose state its checks and its vote rely. */
export function locksOf({ guards, writes, growthMax, mark }: Part): Locks {
  const written = writes.map(spanOf).map(toInterval);
  const dependent = writes.filter(
    ({ write }) => write.type === "delete" || needsRecord(write) || growthMax !== undefined,
  );
  const read = [...guards.map(({ comparison }) => comparison.range), ...dependent.map(spanOf)];
  return { written: merged(written), read: merged(read.map(toInterval)), ...(mark && { mark }) };
}

/** Returns the keys that a part's shard must keep. An idempotency record moves with its key. */
function keysOf({ written, read, mark }: Locks): readonly Interval[] {
  return [...written, ...read, ...(mark?.key === undefined ? [] : [keyInterval(mark.key)])];
}

/** Whether one side writes a key that the other has read, or both have one idempotency key. */
export function excludes(one: Locks, other: Locks): boolean {
  return (
    one.written.some((keys) => overlapsAny(other.read, keys)) ||
    one.read.some((keys) => overlapsAny(other.written, keys)) ||
    (one.mark !== undefined &&
      other.mark !== undefined &&
      toBound(one.mark.id) === toBound(other.mark.id))
  );
}

/** Whether a shard that holds these parts can take another one of this size. */
export function hasRoomForPart(
  parts: readonly Pick<PartSummary, "bytes">[],
  bytes: number,
): boolean {
  const totalBytes = parts.reduce((sum, one) => sum + one.bytes, bytes);
  return parts.length === 0 || (parts.length < PARTS_MAX && totalBytes <= PARTS_BYTES_MAX);
}

export function hasParts(view: StateView): boolean {
  return ledgerOf(view.settings).parts.length > 0;
}

/** Whether a write must wait for a prepared part. */
export function isLocked(view: StateView, locks: Locks): boolean {
  return view.parts().some((part) => excludes(locks, part));
}

/** Whether a prepared part uses a key of this range. */
export function hasLockIn(view: StateView, range: Interval): boolean {
  if (!hasParts(view)) return false;
  return view.parts().some((part) => keysOf(part).some((keys) => overlaps(keys, range)));
}

type Attaching = Pick<PutOperation, "key" | "lease">;

export function putsOf(writes: Writes): readonly Attaching[] {
  return writes.flatMap(({ write }) => (write.type === "put" ? write : []));
}

/** Returns the parts with which revocations have locked a lease. Only they have no keys. */
export function locksOfLease(view: StateView, lease: bigint): readonly PreparedPart[] {
  if (!hasParts(view)) return [];
  return view
    .parts()
    .filter(
      ({ leases, written, read }) =>
        leases[0]?.lease === lease && written.length + read.length === 0,
    );
}

/**
 * Whether puts must wait, because a lease is locked, or prepared parts may need the rest of its
 * capacity. A key that already has the lease counts too, since another write may detach it before its
 * part is applied.
 */
export function contendsForLease(view: StateView, puts: readonly Attaching[]): boolean {
  // A part's size is more than the capacity that it needs, which usually spares reading its puts.
  const heldBytesMax = ledgerOf(view.settings).parts.reduce((sum, { bytes }) => sum + bytes, 0);
  let held: ReadonlyMap<bigint, number> | undefined;
  for (const [lease, bytes] of bytesByLease(puts)) {
    if (locksOfLease(view, lease).length > 0) return true;
    const freeBytes = LEASE_KEY_BYTES_MAX - (view.lease(lease)?.keyBytes ?? 0) - bytes;
    if (freeBytes >= heldBytesMax) continue;
    held ??= bytesByLease(view.parts().flatMap(({ writes }) => putsOf(writes)));
    if ((held.get(lease) ?? 0) > Math.max(0, freeBytes)) return true;
  }
  return false;
}

function bytesByLease(puts: readonly Attaching[]): ReadonlyMap<bigint, number> {
  const sums = new Map<bigint, number>();
  for (const { key, lease } of puts) {
    if (typeof lease === "bigint") sums.set(lease, (sums.get(lease) ?? 0) + deletionBytesMax(key));
  }
  return sums;
}

/**
 * Runs all checks of a part.
 * @returns the changes that it makes, or its result if it makes none
 */
export function checkPart(
  view: StateView,
  part: Part,
): CommandResult | Pick<PreparedPart, "writes" | "changes" | "rangeBytes" | keyof Locks> {
  const { sharding } = view.settings;
  const locks = locksOf(part);
  const keys = merged(keysOf(locks));
  if (sharding === undefined || !keys.every((one) => acceptsWrites(sharding, one)))
    return failed(view, "WRONG_SHARD");
  const record = part.mark === undefined ? null : view.recordOf(part.mark);
  if (record !== null) return { type: "repeated", revision: view.revision, record };
  // The router has already counted the compared keys against the write's limit.
  const [guards, plan] = [new Plan(view, NO_RANGE_LIMITS), new Plan(view, part)];
  for (const { comparison, holds } of part.guards) {
    const outcome = guards.holds(comparison);
    if (outcome !== holds) return failed(view, typeof outcome === "string" ? outcome : "CONFLICT");
  }
  for (const { write } of part.writes) {
    const rejection = plan.addWrite(write);
    if (rejection !== null) return failed(view, rejection);
  }
  const rejection = putsRejection(view, plan.writes);
  if (rejection !== null) return failed(view, rejection);
  if (!plan.chargeDeletes()) return failed(view, "RANGE_TOO_LARGE");
  // Only shard 0 enforces the limit on growth, after the others have subtracted theirs.
  if (sharding.shard === 0 && growsTooMuch(view, part, plan.writes))
    return failed(view, "CONFLICT");
  const writes = plan.writes.map((write, at) => ({ sub: part.writes[at]?.sub ?? 0, write }));
  const puts = plan.writes.filter(({ type }) => type === "put").length;
  return {
    ...locks,
    writes,
    changes: puts + plan.budget.deletedKeys,
    rangeBytes: plan.budget.usedBytes,
  };
}

/** Applies checked writes at the next revision. */
export function applyWrites({ view, sink }: Applying, writes: Writes): void {
  const revision = nextRevision(view);
  for (const { sub, write } of writes) {
    sink.orderNext({ revision, sub });
    if (write.type === "delete") deleteSpan(view, sink, { ...write.range, revision });
    else {
      const previous = view.get(write.key);
      storePut({ view, sink }, write, { revision, previous });
    }
  }
}

/** Lists the leases whose end, before the part is applied, would change its checks or its count. */
function leasesUsed(view: StateView, { guards, writes, growthMax }: Part): readonly LeaseUse[] {
  const uses = new Map<bigint, { -readonly [Name in keyof LeaseUse]: LeaseUse[Name] }>();
  const use = (lease: bigint, isDeleted: boolean): void => {
    if (lease === NO_LEASE) return;
    const grantRevision = view.lease(lease)?.grantRevision ?? 0;
    const known = uses.get(lease) ?? { lease, grantRevision, deletes: 0, isRequired: false };
    uses.set(lease, known);
    if (isDeleted) known.deletes += 1;
    else known.isRequired = true;
  };
  const useKeys = (span: KeySpan, isDeleted: boolean): void => {
    for (const { record } of rowsIn(view, span)) use(record.lease, isDeleted);
  };
  for (const { comparison } of guards) useKeys(comparison.range, false);
  // A part's growth leaves out the keys that it replaces or deletes, so it relies on all of them.
  const countsGrowth = growthMax !== undefined;
  for (const { write } of writes) {
    if (write.type === "delete") useKeys(write.range, !countsGrowth);
    else {
      if (typeof write.lease === "bigint") use(write.lease, false);
      if (write.mustExist || write.keepsValue || countsGrowth)
        useKeys({ start: write.key, end: null }, false);
    }
  }
  return [...uses.values()];
}

/** Estimates the memory of a part, which holds each key in its write and in its locks. */
export function partBytes({ guards, writes }: Pick<Part, "guards"> & { writes: Writes }): number {
  const spans = [...guards.map(({ comparison }) => comparison.range), ...writes.map(spanOf)];
  let bytes = 0;
  for (const { start, end } of spans) bytes += 256 + 4 * (start.length + (end?.length ?? 0));
  for (const { write } of writes) bytes += write.type === "put" ? write.value.length : 0;
  return bytes;
}

/** Prepares a part. It fails with LOCKED if it must wait for other parts, and can be repeated. */
export function applyPrepare(to: Applying, step: ParticipantStepOf<"prepare">): CommandResult {
  const { view, sink } = to;
  const { id, snapshot, holdMs, part } = step;
  const { parts } = ledgerOf(view.settings);
  const prepared = { type: "settings", revision: view.revision } as const;
  if (parts.some((one) => one.id === id)) return prepared;
  if (isLocked(view, locksOf(part)) || contendsForLease(view, putsOf(part.writes)))
    return failed(view, "LOCKED");
  const checked = checkPart(view, part);
  if ("type" in checked) return checked;
  const bytes = partBytes({ guards: part.guards, writes: checked.writes });
  if (!hasRoomForPart(parts, bytes)) return failed(view, "LOCKED");
  const changed = checked.writes.map(({ write }) => write);
  const growth = part.growthMax === undefined ? [] : growthOf(view, part.growthMax, changed);
  sink.storePart({ id, ...checked, growth, leases: leasesUsed(view, part) });
  changeLedger(to, { parts: [...parts, { id, snapshot, holdMs, bytes, index: view.index }] });
  return prepared;
}

/** Applies a prepared part that shard 0 has committed. That can't fail. */
export function applyFinish(
  to: Applying,
  { id, result }: ParticipantStepOf<"finish">,
): CommandResult {
  const { view, sink } = to;
  const part = view.parts().find((one) => one.id === id);
  if (part === undefined) return failed(view, "CONFLICT");
  const revision = nextRevision(view);
  applyWrites(to, part.writes);
  // Take the revision before a freeze settles, so that a move's last batch has the stored result.
  if (view.revision < revision) sink.skipTo(revision, { keepsHistory: true });
  if (part.mark !== undefined) sink.remember(part.mark, result);
  return releaseParts(to, (one) => one.id === id);
}

/** Unlocks parts. A range that is frozen for a move settles once none has a lock in it. */
export function releaseParts(to: Applying, isOver: (part: PartSummary) => boolean): CommandResult {
  const { view, sink } = to;
  const { parts } = ledgerOf(view.settings);
  const over = parts.filter(isOver);
  for (const { id } of over) sink.dropPart(id);
  if (over.length > 0) changeLedger(to, { parts: parts.filter((one) => !over.includes(one)) });
  const { sharding } = view.settings;
  if (sharding?.frozen?.settledAt === null && !hasLockIn(view, sharding.frozen)) {
    const frozen = { ...sharding.frozen, settledAt: view.revision };
    sink.changeSettings({ ...view.settings, sharding: { ...sharding, frozen } });
  }
  return { type: "settings", revision: view.revision };
}
