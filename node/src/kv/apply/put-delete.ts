/** Applies puts, deletes, range deletes and batches. */

import { isSealedForNow } from "../reencryption.ts";
import type {
  Command,
  CommandFailure,
  CommandResult,
  Condition,
  DeleteOperation,
  KeySpan,
  LimitedGrowth,
  PutOperation,
  RecordMetadata,
  Revision,
} from "../types.ts";
import { NO_LEASE, type StoredRecord } from "../types.ts";
import type { Applying } from "./decisions.ts";
import { growsTooMuch } from "./growth.ts";
import { leaseAfter, leaseRejection, noteAttached } from "./lease.ts";
import { RangeBudget, rowsIn } from "./range-budget.ts";
import { type EffectSink, failed, nextRevision, type StateView } from "./state.ts";

const FIRST_VERSION = 1;

export function applyPut(
  view: StateView,
  sink: EffectSink,
  command: Extract<Command, { readonly type: "put" }>,
): CommandResult {
  const previous = view.get(command.key);
  if (!isMet(command.condition, previous)) {
    return failed(view, "CONDITION_FAILED", previous?.modRevision);
  }
  if (!isSealedForNow(view.settings, command.value)) return failed(view, "SEALING_KEY_REPLACED");
  const rejection = command.lease === undefined ? null : leaseRejection(view, [command]);
  if (rejection !== null) return failed(view, rejection);
  if (growsTooMuch(view, command, [command])) return failed(view, "CONFLICT");
  const revision = nextRevision(view);
  storePut({ view, sink }, command, { revision, previous });
  const result = { type: "put", revision, created: previous === undefined } as const;
  // Include the lease in the result, so a retried put learns the lease of its first attempt.
  return typeof command.lease === "bigint" ? { ...result, lease: command.lease } : result;
}

export function applyDelete(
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

export function applyDeleteRange(
  view: StateView,
  sink: EffectSink,
  command: Extract<Command, { readonly type: "deleteRange" }>,
): CommandResult {
  if (!new RangeBudget(command).delete(view, command)) return failed(view, "RANGE_TOO_LARGE");
  const revision = nextRevision(view);
  const count = deleteSpan(view, sink, { ...command, revision });
  return { type: "deleted", revision: count > 0 ? revision : view.revision, count };
}

/** Deletes the keys of a span at a revision, and returns their number. */
export function deleteSpan(
  view: StateView,
  sink: EffectSink,
  span: KeySpan & { readonly revision: Revision },
): number {
  const { start, end, revision } = span;
  let deleted = 0;
  for (const { key, record } of rowsIn(view, span)) {
    if (end === null) sink.delete(key, revision, record);
    else sink.deleteInRange(key, { start, end, revision, deleted }, record);
    deleted += 1;
  }
  return deleted;
}

export function applyBatch(
  view: StateView,
  sink: EffectSink,
  batch: { readonly operations: readonly (PutOperation | DeleteOperation)[] } & LimitedGrowth,
): Extract<CommandResult, { readonly type: "batch" | "failed" }> {
  const { operations } = batch;
  if (hasDuplicateKey(operations)) return failed(view, "DUPLICATE_KEY");
  const rejection = putsRejection(view, operations);
  if (rejection !== null) return failed(view, rejection);
  if (growsTooMuch(view, batch, operations)) return failed(view, "CONFLICT");
  const revision = nextRevision(view);
  let puts = 0;
  let deletes = 0;
  for (const operation of operations) {
    const previous = view.get(operation.key);
    if (operation.type === "put") {
      storePut({ view, sink }, operation, { revision, previous });
      puts += 1;
    } else if (previous !== undefined) {
      sink.delete(operation.key, revision, previous);
      deletes += 1;
    }
  }
  const isEffective = puts + deletes > 0;
  return { type: "batch", revision: isEffective ? revision : view.revision, puts, deletes };
}

/** Returns why the puts among these operations can't be applied, or null if they can. */
export function putsRejection(
  view: StateView,
  operations: readonly (PutOperation | { readonly type: "delete" })[],
): CommandFailure | null {
  const isSealed = operations.every(
    (operation) => operation.type === "delete" || isSealedForNow(view.settings, operation.value),
  );
  return isSealed ? leaseRejection(view, operations) : "SEALING_KEY_REPLACED";
}

export function isMet(condition: Condition, current: RecordMetadata | undefined): boolean {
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

/** Applies a put that has passed its checks. */
export function storePut(
  to: Applying,
  put: PutOperation,
  {
    revision,
    previous,
  }: { readonly revision: Revision; readonly previous: StoredRecord | undefined },
): void {
  const { key, value } = put;
  const lease = leaseAfter(put, previous);
  const createRevision = previous?.createRevision ?? revision;
  const version = previous === undefined ? FIRST_VERSION : previous.version + 1;
  to.sink.put(key, { modRevision: revision, createRevision, version, lease, value }, previous);
  if (lease !== NO_LEASE && lease !== previous?.lease) noteAttached(to, lease, key);
}

// Maps each byte to a distinct character, so strings are equal exactly if the keys are.
const singleByte = new TextDecoder("latin1");

export function hasDuplicateKey(operations: readonly { readonly key: Uint8Array }[]): boolean {
  const count = operations.length;
  // Fast path: distinct hashes prove distinct keys, at a tenth of the cost of building strings.
  if (new Set(operations.map(({ key }) => hashOf(key))).size === count) return false;
  return new Set(operations.map(({ key }) => singleByte.decode(key))).size < count;
}

function hashOf(key: Uint8Array): number {
  let hash = 0;
  for (let at = 0; at < key.length; at += 1) hash = (Math.imul(hash, 31) + (key[at] ?? 0)) | 0;
  return hash;
}
