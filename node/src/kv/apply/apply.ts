/**
 * Applies a committed command to the key-value state, like etcd's server/etcdserver/apply. A
 * command reads a `StateView` and sends its changes to an `EffectSink`; mvcc/ implements both.
 *
 * Every member must get the same result, so nothing in this directory may use a clock, randomness
 * or I/O. A command runs all of its checks before its first change: a rejected one changes nothing.
 */

import { applyArchiveStep, changesData } from "../archive.ts";
import { holdsGuard } from "../lease-rights.ts";
import { type ReencryptCommand, valuesInForce } from "../reencryption.ts";
import { acceptsWrites, isParticipant, isSharded } from "../shard/fence.ts";
import { keyInterval, LAST, merged, toBound, toInterval } from "../shard/intervals.ts";
import { isDecision, needsStamp } from "../shard/ledger.ts";
import type { Interval } from "../shard/types.ts";
import { allComparisons, allOperations, allPuts } from "../transaction-tree.ts";
import type {
  Command,
  CommandFailure,
  CommandResult,
  KeySpan,
  Part,
  PlainCommand,
  Revision,
  Transaction,
} from "../types.ts";
import { toRevision } from "../types.ts";
import { applyImport, changesIn, isBlockedByImport } from "./import.ts";
import { applyCheckpoint, applyGrant, applyLeaseEnd } from "./lease.ts";
import { contendsForLease, hasParts, isLocked, type Locks } from "./prepared.ts";
import { applyBatch, applyDelete, applyDeleteRange, applyPut, isMet } from "./put-delete.ts";
import { applyShardStep } from "./shard.ts";
import { type EffectSink, failed, type StateView } from "./state.ts";
import { applyTransaction, Plan } from "./transaction.ts";
import { applySetUsers } from "./users.ts";

/**
 * Applies one command and returns its result. A rejection is a `failed` result, not an exception.
 */
export function applyCommand(view: StateView, sink: EffectSink, command: Command): CommandResult {
  if (command.type === "stamped") return applyStamped(view, sink, command);
  if (isParticipant(view.settings.sharding) && needsStamp(command))
    return failed(view, "WRONG_SHARD");
  return applyPlain(view, sink, command);
}

/**
 * Applies a command at the revision that was reserved for it. It's rejected if that would change a
 * revision that a reader may have seen, or if it would overtake a decision of shard 0.
 */
function applyStamped(
  view: StateView,
  sink: EffectSink,
  { stamp, command }: Extract<Command, { readonly type: "stamped" }>,
): CommandResult {
  const isInOrder = stamp.after <= view.revision && view.revision < stamp.revision;
  if (stamp.term !== view.term || !isInOrder) return failed(view, "WRONG_SHARD");
  const skipTo = (revision: number): void => {
    if (view.revision < revision) sink.skipTo(toRevision(revision), { keepsHistory: true });
  };
  skipTo(stamp.revision - 1);
  const result = applyPlain(view, sink, command);
  if (isDecision(command)) skipTo(stamp.revision);
  return result;
}

function applyPlain(view: StateView, sink: EffectSink, command: PlainCommand): CommandResult {
  if (isBlockedByImport(view, command)) return failed(view, "IMPORT_IN_PROGRESS");
  const { sharding, demotedAt } = view.settings;
  if (demotedAt !== undefined && changesData(command) && !isRetry(view, command))
    return failed(view, "DEMOTED");
  if (sharding !== undefined && isSharded(sharding)) {
    if (command.type === "import") return failed(view, "IMPORT_CONFLICT");
    const locks = locksOfWrite(command);
    const isFenced = locks.written.some((one) => !acceptsWrites(sharding, one));
    if (isFenced) return failed(view, "WRONG_SHARD");
    if (hasParts(view) && mustWait(view, command, locks)) return failed(view, "LOCKED");
  }
  return dispatch(view, sink, command);
}

/** Whether a write must wait for prepared parts. It may compare locked keys, but not change them. */
function mustWait(view: StateView, command: Command, locks: Locks): boolean {
  if (contendsForLease(view, leasedPuts(command))) return true;
  return isLocked(view, locks) && isLocked(view, { ...locks, written: keysWritten(view, command) });
}

/** Returns the keys that a command writes, given the outcome of its condition or comparisons. */
function keysWritten(view: StateView, command: Command): readonly Interval[] {
  if (command.type === "idempotent") return keysWritten(view, command.command);
  if (command.type === "put" || command.type === "delete")
    return isMet(command.condition, view.get(command.key)) ? intervalsOf(command) : [];
  if (command.type !== "transaction") return merged(intervalsOf(command));
  const plan = new Plan(view, command);
  if (typeof plan.add(command) === "string") return [];
  const spans = plan.writes.map((one) =>
    one.type === "put" ? { start: one.key, end: null } : one.range,
  );
  return merged(spans.map(toInterval));
}

/** Whether a command retries an already applied write. It succeeds even in a read-only store. */
function isRetry(view: StateView, command: Command): boolean {
  const part = command.type === "shard" && "part" in command.step ? command.step.part : undefined;
  const mark = command.type === "idempotent" ? command.mark : part?.mark;
  return mark !== undefined && view.recordOf(mark) !== null;
}

function dispatch(view: StateView, sink: EffectSink, command: PlainCommand): CommandResult {
  const guards = "leaseGuards" in command ? command.leaseGuards : undefined;
  if (guards?.some(({ lease, grantedAt }) => !holdsGuard(view.lease(lease), grantedAt)))
    return failed(view, "CONFLICT");
  switch (command.type) {
    case "shard":
      return applyShardStep(view, sink, command.step);
    case "archive":
      return applyArchiveStep(view, sink, command.step);
    case "import":
      return applyImport(view, sink, command);
    case "put":
      return applyPut(view, sink, command);
    case "delete":
      return applyDelete(view, sink, command);
    case "deleteRange":
      return applyDeleteRange(view, sink, command);
    case "batch":
      return applyBatch(view, sink, command);
    case "transaction":
      return applyTransaction(view, sink, command);
    case "readOnlyTransaction":
      return { ...command, type: "transaction", changes: 0 };
    case "checkpointLeases":
      return applyCheckpoint(view, sink, command);
    case "grantLease":
      return applyGrant(view, sink, command);
    case "revokeLease":
    case "expireLease":
      return applyLeaseEnd(view, sink, command);
    case "idempotent":
      return applyIdempotent(view, sink, command);
    case "reject":
      return failed(view, command.code);
    case "compact":
      return applyCompact(view, sink, command.revision);
    case "setUsers":
      return applySetUsers(view, sink, command);
    case "verifyHash":
      return { type: "verified", revision: view.revision };
    case "changeSettings":
    // The caller applies these commands with `settingsAfter` (cluster-settings.ts).
    case "beginReencryption":
      return { type: "settings", revision: view.revision };
    case "reencrypt":
      return applyReencryption(view, sink, command);
  }
}

function applyIdempotent(
  view: StateView,
  sink: EffectSink,
  { mark, command }: Extract<Command, { readonly type: "idempotent" }>,
): CommandResult {
  const record = view.recordOf(mark);
  if (record !== null) return { type: "repeated", revision: view.revision, record };
  const result = dispatch(view, sink, command);
  // Remember a failed write's result too, so that a late duplicate can't take effect after the
  // client saw the failure. Skip failures that the proposing node retries.
  if (result.type !== "failed" || !isRetriedByProposer(result.code)) sink.remember(mark, result);
  return result;
}

/** Whether the proposing node rebuilds and retries a command that failed with this code. */
export function isRetriedByProposer(code: CommandFailure): boolean {
  return code === "CONFLICT" || code === "SEALING_KEY_REPLACED";
}

function applyReencryption(
  view: StateView,
  sink: EffectSink,
  command: ReencryptCommand,
): CommandResult {
  for (const { key, value, record } of valuesInForce(view, command)) {
    sink.replaceValue(key, value, record);
  }
  return { type: "settings", revision: view.revision };
}

function applyCompact(view: StateView, sink: EffectSink, revision: Revision): CommandResult {
  if (revision <= view.compactRevision) return failed(view, "REVISION_COMPACTED");
  if (revision > view.revision) return failed(view, "REVISION_IN_FUTURE");
  sink.compact(revision);
  return { type: "compacted", revision: view.revision, compactRevision: revision };
}

/** Returns the keys and ranges that a transaction may read. */
function spansOf(transaction: Transaction): readonly KeySpan[] {
  const spans = allComparisons(transaction).map(({ range }) => range);
  for (const one of allOperations(transaction)) {
    if (one.type === "put") spans.push({ start: one.key, end: null });
    else if (one.type === "delete") spans.push(one.range);
  }
  return spans;
}

/** Returns the keys that a shard must own to apply a client's command. */
export function intervalsOf(command: Command): readonly Interval[] {
  switch (command.type) {
    case "put":
    case "delete":
      return [keyInterval(toBound(command.key))];
    case "batch":
      return keysRead(command).map((start) => toInterval({ start, end: null }));
    case "deleteRange":
      return [toInterval(command)];
    case "transaction":
      return spansOf(command).map(toInterval);
    case "idempotent": {
      const { key = LAST } = command.mark;
      return intervalsOf(command.command).concat(key === LAST ? [] : [keyInterval(key)]);
    }
    default:
      return [];
  }
}

/** Returns the locks that a write on one shard may need. It reads its keys only while it's applied. */
export function locksOfWrite(command: Command): Locks {
  const mark = command.type === "idempotent" && { mark: command.mark };
  return { written: merged(intervalsOf(command)), read: [], ...mark };
}

/** Returns the keys that a command may attach to leases. */
export function leasedPuts(
  command: Command,
): readonly { readonly key: Uint8Array; readonly lease: bigint }[] {
  if (command.type === "idempotent" || command.type === "stamped")
    return leasedPuts(command.command);
  const single = command.type === "batch" ? command.operations : [command];
  const found = [];
  for (const one of command.type === "transaction" ? allPuts(command) : single) {
    if (one.type === "put" && typeof one.lease === "bigint")
      found.push({ key: one.key, lease: one.lease });
  }
  return found;
}

const NO_KEYS: readonly Uint8Array[] = [];

/** Returns the single keys that a command reads, which the caller can prefetch. */
export function keysRead(command: Command): readonly Uint8Array[] {
  switch (command.type) {
    case "put":
    case "delete":
      return [command.key];
    case "batch":
      return command.operations.map((operation) => operation.key);
    case "transaction":
      return spansOf(command)
        .filter(({ end }) => end === null)
        .map(({ start }) => start);
    case "idempotent":
    case "stamped":
      return keysRead(command.command);
    case "reencrypt":
      return command.values.map(({ key }) => key);
    case "import":
      return changesIn(command.step).map(({ key }) => key);
    case "shard":
      return command.step.type === "copy" ? command.step.batch.changes.map(({ key }) => key) : [];
    case "deleteRange":
    case "grantLease":
    case "revokeLease":
    case "expireLease":
    case "compact":
    case "verifyHash":
    case "changeSettings":
    case "beginReencryption":
    case "reject":
    case "readOnlyTransaction":
    case "checkpointLeases":
    case "archive":
    case "setUsers":
      return NO_KEYS;
  }
}

const SCANNING_STEPS: ReadonlySet<string> = new Set([
  "copy",
  "purge",
  "endGuest",
  "lockLease",
  "revoke",
  "prepare",
  "commit",
  "finish",
]);

/** Whether a command reads key ranges or large values, which can't be fetched in advance. */
export function readsRange(command: Command): boolean {
  return (
    ((command.type === "idempotent" || command.type === "stamped") &&
      readsRange(command.command)) ||
    (command.type === "import" && command.step.type === "load") ||
    (command.type === "shard" && SCANNING_STEPS.has(command.step.type)) ||
    command.type === "deleteRange" ||
    command.type === "revokeLease" ||
    command.type === "expireLease" ||
    (command.type === "transaction" && hasRange(command))
  );
}

/**
 * Whether the effects of a command can depend on the bytes or the length of a stored value. All
 * other commands have the same effects if the stored values are encrypted with another key.
 */
export function readsValue(command: Command): boolean {
  return (
    "growthMax" in command ||
    ((command.type === "idempotent" || command.type === "stamped") &&
      readsValue(command.command)) ||
    (command.type === "shard" && ["copy", "purge"].includes(command.step.type)) ||
    (command.type === "shard" && "part" in command.step && partReadsValue(command.step.part)) ||
    (command.type === "transaction" && keepsValue(command))
  );
}

function partReadsValue({ growthMax, writes }: Part): boolean {
  return (
    growthMax !== undefined || writes.some(({ write }) => write.type === "put" && write.keepsValue)
  );
}

function keepsValue({ success, failure }: Transaction): boolean {
  return [...success, ...failure].some((one) =>
    one.type === "transaction" ? keepsValue(one) : one.type === "put" && one.keepsValue === true,
  );
}

function hasRange({ comparisons, success, failure }: Transaction): boolean {
  return (
    comparisons.some(({ range }) => range.end !== null) ||
    success.some(isRange) ||
    failure.some(isRange)
  );
}

function isRange(operation: Transaction["success"][number]): boolean {
  if (operation.type === "put") return operation.keepsValue === true;
  if (operation.type === "delete") return operation.range.end !== null;
  return operation.type === "transaction" && hasRange(operation);
}
