/**
 * What a command does: etcd's rules, decided over a small view of the state and told to a sink.
 * Deterministic; it must never see a clock, a random number or the outcome of I/O. A command emits
 * nothing before everything that could reject it has been checked, so a rejection changes nothing.
 */

import { recordBytes } from "./codec/record.ts";
import {
  DELETION_BYTES_MAX,
  isDue,
  KEY_COPIES,
  type LeaseView,
  leaseAfter,
  leaseRejection,
} from "./leases.ts";
import type { OwnWrite, Row, Rows } from "./own-writes.ts";
import {
  isSealedForNow,
  type ReencryptCommand,
  type ReencryptionView,
  valuesInForce,
} from "./reencryption.ts";
import { evaluate, type Read } from "./transaction.ts";
import type {
  Command,
  CommandFailure,
  CommandResult,
  Condition,
  DeleteOperation,
  IdempotencyMark,
  KvRecord,
  LeaseEnd,
  LeaseRef,
  PutOperation,
  RecordMetadata,
  Revision,
  StoredLease,
  StoredRecord,
} from "./types.ts";
import { toRevision } from "./types.ts";

/** The state as all commands before this one left it. */
export interface StateView extends LeaseView, ReencryptionView {
  /** Of the entry that is applied. */
  readonly term: number;
  readonly compactRevision: Revision;
  get(key: Uint8Array): StoredRecord | undefined;
  /** The value of a current record that has it in a row of its own. */
  detachedValue(key: Uint8Array, modRevision: Revision): Uint8Array;
  /** Keys that exist in [start, end), in order, as they were when the iteration began. */
  range(
    start: Uint8Array,
    end: Uint8Array,
  ): Iterable<{ readonly key: Uint8Array; readonly record: StoredRecord }>;
  lease(id: bigint): StoredLease | undefined;
  /** How many leases there are. */
  readonly leases: number;
  /** Keys that have the lease, in order, as they were when the iteration began. */
  leased(id: bigint): Iterable<{ readonly key: Uint8Array; readonly record: StoredRecord }>;
  /** The number of the record of a command with this mark; null: none is remembered. */
  recordOf(mark: IdempotencyMark): number | null;
}

/** Receives the effects of a command in order. All effects of one command have one revision. */
export interface EffectSink {
  put(key: Uint8Array, record: KvRecord, previous: StoredRecord | undefined): void;
  delete(key: Uint8Array, revision: Revision, previous: StoredRecord): void;
  grantLease(id: bigint, lease: Omit<StoredLease, "keyBytes">): void;
  /** Sets `idleSinceMs` of a lease that exists. */
  markLease(id: bigint, idleSinceMs: number | null): void;
  /** Does nothing if the clock is already further. */
  advanceLeaseClock(clockMs: number): void;
  /** After its last key was deleted. */
  endLease(id: bigint, why: LeaseEnd): void;
  remember(mark: IdempotencyMark, result: CommandResult): void;
  /** The same value, encrypted with another key. */
  replaceValue(key: Uint8Array, value: Uint8Array, record: StoredRecord): void;
  compact(compactRevision: Revision): void;
}

/** Carries out `command`. @returns what its proposer is told */
export function applyCommand(view: StateView, sink: EffectSink, command: Command): CommandResult {
  switch (command.type) {
    case "put":
      return applyPut(view, sink, command);
    case "delete":
      return applyDelete(view, sink, command);
    case "deleteRange":
      return applyDeleteRange(view, sink, command);
    case "batch":
      return applyBatch(view, sink, command.operations);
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
    case "once":
      return applyOnce(view, sink, command);
    case "reject":
      return failed(view, command.code);
    case "compact":
      return applyCompact(view, sink, command.revision);
    case "verifyHash":
      return { type: "verified", revision: view.revision };
    case "changeSettings":
    // Not about keys: the state store keeps the settings (cluster-settings.ts).
    case "beginReencryption":
      return { type: "settings", revision: view.revision };
    case "reencrypt":
      return applyReencryption(view, sink, command);
  }
}

/**
 * What a key counts in the budget of a range delete: its record, but no value that has a row of its
 * own. 10,000 keys of 100 bytes fit with values of any size.
 */
function deletionBytes(key: Uint8Array, record: StoredRecord): number {
  return KEY_COPIES * key.length + recordBytes(record);
}

const NO_REVISION = toRevision(0);
const FIRST_VERSION = 1;

function failed(
  view: StateView,
  code: CommandFailure,
  current: Revision = NO_REVISION,
): Extract<CommandResult, { readonly type: "failed" }> {
  return {
    type: "failed",
    code,
    revision: view.revision,
    current,
  };
}

function nextRevision(view: StateView): Revision {
  return toRevision(view.revision + 1);
}

function isMet(condition: Condition, current: RecordMetadata | undefined): boolean {
  switch (condition.type) {
    case "none":
      return true;
    case "absent":
      return current === undefined;
    case "exists":
      return current !== undefined;
    case "modRevision":
      return current?.modRevision === condition.revision;
  }
}

function changed(
  operation: PutOperation,
  revision: Revision,
  previous: RecordMetadata | undefined,
): KvRecord {
  return {
    modRevision: revision,
    createRevision: previous?.createRevision ?? revision,
    version: previous === undefined ? FIRST_VERSION : previous.version + 1,
    lease: leaseAfter(operation, previous),
    value: operation.value,
  };
}

function applyPut(
  view: StateView,
  sink: EffectSink,
  command: PutOperation & { readonly condition: Condition },
): CommandResult {
  const previous = view.get(command.key);
  if (!isMet(command.condition, previous)) {
    return failed(view, "CONDITION_FAILED", previous?.modRevision);
  }
  if (!isSealedForNow(view.settings, command.value)) return failed(view, "SEALING_KEY_REPLACED");
  const rejection = command.lease === undefined ? null : leaseRejection(view, [command]);
  if (rejection !== null) return failed(view, rejection);
  const revision = nextRevision(view);
  sink.put(command.key, changed(command, revision, previous), previous);
  const result = { type: "put", revision, created: previous === undefined } as const;
  // A copy of the request has to learn which lease the first one gave to the key.
  return typeof command.lease === "bigint" ? { ...result, lease: command.lease } : result;
}

function applyDelete(
  view: StateView,
  sink: EffectSink,
  command: DeleteOperation & { readonly condition: Condition },
): CommandResult {
  const previous = view.get(command.key);
  if (!isMet(command.condition, previous)) {
    return failed(view, "CONDITION_FAILED", previous?.modRevision);
  }
  if (previous === undefined) return { type: "deleted", revision: view.revision, count: 0 };
  const revision = nextRevision(view);
  sink.delete(command.key, revision, previous);
  return { type: "deleted", revision, count: 1 };
}

function applyDeleteRange(
  view: StateView,
  sink: EffectSink,
  command: Extract<Command, { readonly type: "deleteRange" }>,
): CommandResult {
  const { start, end, keysMax } = command;
  let count = 0;
  let bytes = 0;
  for (const { key, record } of view.range(start, end)) {
    count += 1;
    bytes += deletionBytes(key, record);
    if (count > keysMax || bytes > DELETION_BYTES_MAX) return failed(view, "RANGE_TOO_LARGE");
  }
  if (count === 0) return { type: "deleted", revision: view.revision, count };
  const revision = nextRevision(view);
  for (const { key, record } of view.range(start, end)) sink.delete(key, revision, record);
  return { type: "deleted", revision, count };
}

function applyBatch(
  view: StateView,
  sink: EffectSink,
  operations: readonly (PutOperation | DeleteOperation)[],
): Extract<CommandResult, { readonly type: "batch" | "failed" }> {
  if (hasDuplicateKey(operations)) return failed(view, "DUPLICATE_KEY");
  const isSealed = operations.every(
    (operation) => operation.type === "delete" || isSealedForNow(view.settings, operation.value),
  );
  if (!isSealed) return failed(view, "SEALING_KEY_REPLACED");
  const rejection = leaseRejection(view, operations);
  if (rejection !== null) return failed(view, rejection);
  const revision = nextRevision(view);
  let puts = 0;
  let deletes = 0;
  for (const operation of operations) {
    const previous = view.get(operation.key);
    if (operation.type === "put") {
      sink.put(operation.key, changed(operation, revision, previous), previous);
      puts += 1;
    } else if (previous !== undefined) {
      sink.delete(operation.key, revision, previous);
      deletes += 1;
    }
  }
  const isEffective = puts + deletes > 0;
  return { type: "batch", revision: isEffective ? revision : view.revision, puts, deletes };
}

function applyTransaction(
  view: StateView,
  sink: EffectSink,
  command: Extract<Command, { readonly type: "transaction" }>,
): CommandResult {
  const read = transactionReader(view);
  const evaluation = evaluate<StoredRecord>(command, command);
  let step = evaluation.next();
  while (!step.done) step = evaluation.next(read(step.value));
  if (step.value.type === "failed") return failed(view, step.value.code);
  const { succeeded, writes } = step.value;
  const result = applyBatch(
    view,
    sink,
    writes.map((write) => toOperation(view, write)),
  );
  if (result.type === "failed") return result;
  return { type: "transaction", revision: result.revision, succeeded, changes: writes.length };
}

/** Heap that the objects of a row take, however short it is. */
const ROW_BYTES_MIN = 256;

/** Serves the reads of one transaction. Its rows stay in memory, and share a delete's budget. */
function transactionReader(view: StateView): (read: Read) => Rows<StoredRecord> {
  let heldBytes = 0;
  return ({ range: { start, end }, limit }) => {
    if (end === null) {
      const record = view.get(start);
      return { rows: record === undefined ? [] : [{ key: start, record }], more: false };
    }
    const rows: Row<StoredRecord>[] = [];
    for (const row of view.range(start, end)) {
      heldBytes += Math.max(ROW_BYTES_MIN, deletionBytes(row.key, row.record));
      if (rows.length === limit || heldBytes > DELETION_BYTES_MAX) return { rows, more: true };
      rows.push(row);
    }
    return { rows, more: false };
  };
}

function toOperation(
  view: StateView,
  { key, put, previous }: OwnWrite<StoredRecord>,
): PutOperation | DeleteOperation {
  if (put === null) return { type: "delete", key };
  if (!(put.keepsValue && previous) || previous.modRevision === put.valueRevision) return put;
  return { ...put, value: previous.value ?? view.detachedValue(key, previous.modRevision) };
}

function applyCheckpoint(
  view: StateView,
  sink: EffectSink,
  { term, clockMs, idle, renewed }: Extract<Command, { readonly type: "checkpointLeases" }>,
): CommandResult {
  const result = { type: "checkpointed", revision: view.revision } as const;
  if (term !== view.term) return result;
  const exists = ({ lease, grantedAt }: LeaseRef): boolean =>
    view.lease(lease)?.grantedAt === grantedAt;
  sink.advanceLeaseClock(clockMs);
  for (const { lease } of idle.filter(exists)) sink.markLease(lease, clockMs);
  for (const { lease } of renewed.filter(exists)) sink.markLease(lease, null);
  return result;
}

type Grant = Extract<Command, { readonly type: "grantLease" }>;

function applyGrant(
  view: StateView,
  sink: EffectSink,
  { lease, ttlMs, owner, leasesMax }: Grant,
): CommandResult {
  if (view.lease(lease) !== undefined) return failed(view, "LEASE_EXISTS");
  if (view.leases >= leasesMax) return failed(view, "TOO_MANY_LEASES");
  sink.grantLease(lease, { ttlMs, owner, grantedAt: view.index, idleSinceMs: null });
  return { type: "granted", revision: view.revision, lease };
}

function applyLeaseEnd(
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
  const revision = nextRevision(view);
  let count = 0;
  for (const { key, record } of view.leased(lease)) {
    sink.delete(key, revision, record);
    count += 1;
  }
  sink.endLease(lease, command.type === "expireLease" ? "expired" : "revoked");
  return { type: "deleted", revision: count === 0 ? view.revision : revision, count };
}

function applyOnce(
  view: StateView,
  sink: EffectSink,
  { mark, command }: Extract<Command, { readonly type: "once" }>,
): CommandResult {
  const record = view.recordOf(mark);
  if (record !== null) return { type: "repeated", revision: view.revision, record };
  const result = applyCommand(view, sink, command);
  // A rejection is remembered too: its client knows that nothing happened, so nothing may happen
  // when a copy of the request arrives late. After a conflict, the proposer tries again.
  if (result.type !== "failed" || !isTriedAgain(result.code)) sink.remember(mark, result);
  return result;
}

/** Whether the same request may well succeed with another command. */
export function isTriedAgain(code: CommandFailure): boolean {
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

// Its decoder gives each of the 256 bytes a character of its own: equal strings, equal keys.
const singleByte = new TextDecoder("latin1");

function hasDuplicateKey(operations: readonly { readonly key: Uint8Array }[]): boolean {
  const count = operations.length;
  // Keys with different hashes are different. Strings of them cost ten times as much.
  if (new Set(operations.map(({ key }) => hashOf(key))).size === count) return false;
  return new Set(operations.map(({ key }) => singleByte.decode(key))).size < count;
}

function hashOf(key: Uint8Array): number {
  let hash = 0;
  for (let at = 0; at < key.length; at += 1) hash = (Math.imul(hash, 31) + (key[at] ?? 0)) | 0;
  return hash;
}
