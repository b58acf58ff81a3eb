/**
 * Applies a transaction, with the semantics of etcd (server/etcdserver/txn). All comparisons see
 * the state before the transaction, and all writes share one revision.
 *
 * It returns no keys. The node that received the request builds the response from the history
 * (service/kv/transaction-results.ts), so reads cost the other replicas nothing. Pure.
 */
import type {
  Command,
  CommandFailure,
  CommandResult,
  Comparison,
  ComparisonOperator,
  KeySpan,
  MetadataComparison,
  OrderedWrite,
  PutOperation,
  RangeLimits,
  RecordMetadata,
  Transaction,
  TransactionOperation,
  TransactionPut,
} from "../types.ts";
import { WriteSet } from "../write-set.ts";
import { growsTooMuch } from "./growth.ts";
import { deleteSpan, putsRejection, storePut } from "./put-delete.ts";
import { RangeBudget, rowsIn } from "./range-budget.ts";
import { type EffectSink, failed, nextRevision, type StateView } from "./state.ts";

/**
 * Maximum number of keys that one transaction's comparisons may read. Each member reads them while
 * other writes wait. Unlike with a delete, a client can repeat this on the same keys.
 */
export const COMPARED_KEYS_MAX = 50_000;
const BYTES_PER_COMPARED_KEY = 256;

/** Returns what a key counts against `COMPARED_KEYS_MAX`. A long key counts as several. */
export function comparedKeysOf(key: Uint8Array): number {
  return 1 + Math.floor(key.length / BYTES_PER_COMPARED_KEY);
}

/**
 * Applies a committed transaction. It can fail like a batch of puts, with the code of a `reject`
 * operation, or with RANGE_TOO_LARGE, CONFLICT (compared values changed after it was proposed),
 * KEY_NOT_FOUND, DUPLICATE_KEY, REVISION_COMPACTED or REVISION_IN_FUTURE.
 */
export function applyTransaction(
  view: StateView,
  sink: EffectSink,
  command: Extract<Command, { readonly type: "transaction" }>,
): CommandResult {
  const plan = new Plan(view, command);
  const succeeded = plan.add(command);
  if (typeof succeeded === "string") return failed(view, succeeded);
  const rejection = putsRejection(view, plan.writes);
  if (rejection !== null) return failed(view, rejection);
  // Count the keys to delete last, so that a transaction that fails anyway costs no range scan.
  if (!plan.chargeDeletes()) return failed(view, "RANGE_TOO_LARGE");
  if (growsTooMuch(view, command, plan.writes)) return failed(view, "CONFLICT");
  const revision = nextRevision(view);
  let changes = 0;
  for (const write of plan.writes) {
    if (write.type === "delete") {
      changes += deleteSpan(view, sink, { ...write.range, revision });
      continue;
    }
    const previous = view.get(write.key);
    storePut({ view, sink }, write, { revision, previous });
    changes += 1;
  }
  const latest = changes > 0 ? revision : view.revision;
  return { type: "transaction", revision: latest, succeeded, changes };
}

/** Picks the branches and checks the operations, without changing anything. */
export class Plan {
  /** The planned writes in operation order, which is also event order. They don't overlap. */
  readonly writes: (PutOperation | { readonly type: "delete"; readonly range: KeySpan })[] = [];
  readonly #written = new WriteSet();
  readonly #view: StateView;
  readonly budget: RangeBudget;
  #comparedKeys = 0;

  constructor(view: StateView, limits: RangeLimits) {
    this.#view = view;
    this.budget = new RangeBudget(limits);
  }

  /** Returns whether all comparisons held, or why the transaction fails. */
  add({ comparisons, success, failure }: Transaction): boolean | CommandFailure {
    let succeeded: boolean | CommandFailure = true;
    for (const comparison of comparisons) {
      succeeded = this.holds(comparison);
      if (succeeded !== true) break;
    }
    if (typeof succeeded === "string") return succeeded;
    for (const operation of succeeded ? success : failure) {
      const rejection = this.#addOperation(operation);
      if (rejection !== null) return rejection;
    }
    return succeeded;
  }

  /** Counts the keys that the transaction would delete. Returns false if they exceed the limits. */
  chargeDeletes(): boolean {
    return this.writes.every(
      (write) => write.type === "put" || this.budget.delete(this.#view, write.range),
    );
  }

  /** Adds a put or a delete. Returns why it fails, or null. */
  addWrite(write: OrderedWrite["write"]): CommandFailure | null {
    return write.type === "put" ? this.#addPut(write) : this.#addDelete(write.range);
  }

  /** Evaluates a comparison. Returns whether it holds, or why the transaction fails. */
  holds(comparison: Comparison): boolean | CommandFailure {
    let keys = 0;
    for (const { key, record } of rowsIn(this.#view, comparison.range)) {
      this.#comparedKeys += comparedKeysOf(key);
      if (this.#comparedKeys > COMPARED_KEYS_MAX || !this.budget.read()) return "RANGE_TOO_LARGE";
      keys += 1;
      if (comparison.target === "value") {
        if (record.modRevision > comparison.revision) return "CONFLICT";
      } else if (!holdsFor(comparison, record)) return false;
    }
    if (comparison.target !== "value") return keys > 0 || holdsFor(comparison, undefined);
    // Use the precomputed value comparison, unless one of the compared keys was deleted since.
    return keys === comparison.keys ? comparison.holds : "CONFLICT";
  }

  #addOperation(operation: TransactionOperation): CommandFailure | null {
    switch (operation.type) {
      case "put":
      case "delete":
        return this.addWrite(operation);
      case "range":
        if (operation.revision > this.#view.revision) return "REVISION_IN_FUTURE";
        return operation.revision < this.#view.compactRevision ? "REVISION_COMPACTED" : null;
      case "transaction": {
        const outcome = this.add(operation);
        return typeof outcome === "string" ? outcome : null;
      }
      case "reject":
        return operation.code;
    }
  }

  #addPut(put: TransactionPut): CommandFailure | null {
    const previous = this.#view.get(put.key);
    if ((put.mustExist || put.keepsValue) && previous === undefined) return "KEY_NOT_FOUND";
    if (!this.#written.put(put)) return "DUPLICATE_KEY";
    if (put.keepsValue && previous !== undefined && previous.modRevision !== put.valueRevision) {
      const value = previous.value ?? this.#view.detachedValue(put.key, previous.modRevision);
      if (!this.budget.copy(value)) return "RANGE_TOO_LARGE";
      this.writes.push({ ...put, value });
    } else this.writes.push(put);
    return null;
  }

  #addDelete(whole: KeySpan): CommandFailure | null {
    const parts = this.#written.delete(whole);
    if (parts === null) return "DUPLICATE_KEY";
    for (const range of parts) this.writes.push({ type: "delete", range });
    return null;
  }
}

/**
 * Whether a comparison holds for one key. As in etcd, every field of a missing key is 0, and lease
 * IDs compare as signed numbers.
 */
export function holdsFor(
  { target, operator, operand }: MetadataComparison,
  record: RecordMetadata | undefined,
): boolean {
  const field = record?.[target] ?? 0;
  const [left, right] = target === "lease" ? [signed(field), signed(operand)] : [field, operand];
  return satisfies(operator, left < right ? -1 : Number(left > right));
}

function signed(lease: number | bigint): bigint {
  return BigInt.asIntN(64, BigInt(lease));
}

/** Whether `left operator right` is true, given the sign of left minus right. */
export function satisfies(operator: ComparisonOperator, difference: number): boolean {
  switch (operator) {
    case "=":
      return difference === 0;
    case "!=":
      return difference !== 0;
    case "<":
      return difference < 0;
    case ">":
      return difference > 0;
  }
}
