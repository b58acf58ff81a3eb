/**
 * Applies a transaction, with the semantics of etcd (server/etcdserver/txn). All comparisons see
 * the state before the transaction. Each operation sees the effects of those before it.
 *
 * The evaluation is a generator that yields its reads, because it has two drivers. The state
 * machine runs it in log order to decide what changes. The node that received the request runs it
 * again on the history, at the revision before the commit, to build the response. Pure.
 */
import { valueBytes } from "../codec/record.ts";
import type {
  Command,
  CommandFailure,
  CommandResult,
  Comparison,
  ComparisonOperator,
  DeleteOperation,
  KeySpan,
  PutOperation,
  StoredRecord,
  Transaction,
  TransactionLimits,
  TransactionOperation,
  TransactionPut,
} from "../types.ts";
import { DELETION_BYTES_MAX } from "./lease.ts";
import { applyBatch, deletionBytes } from "./put-delete.ts";
import { type EffectSink, failed, type StateView } from "./state.ts";

/** Evaluates a committed transaction, and applies its writes in one revision. */
export function applyTransaction(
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

/** A key and its record. */
export interface Row<R extends StoredRecord> {
  readonly key: Uint8Array;
  readonly record: R;
}

/** The first rows of a range, in key order. */
export interface Rows<R extends StoredRecord> {
  readonly rows: readonly Row<R>[];
  /** The range has more keys. */
  readonly more: boolean;
}

export interface OwnWrite<R extends StoredRecord> {
  readonly key: Uint8Array;
  /** null: the key is deleted. */
  readonly put: TransactionPut | null;
  /** The record that it replaces. null: there is none. undefined: it hasn't been read. */
  previous: R | null | undefined;
}

/** A key in a transaction's result: as it was stored, or as the transaction wrote it. */
export type SeenKey<R extends StoredRecord> =
  | Row<R>
  | { readonly key: Uint8Array; readonly put: TransactionPut; readonly previous: R | null };

/** Maximum number of keys that a transaction changes. Every replica holds them all in memory. */
const CHANGES_MAX = 10_000;

/** A read of the state before the transaction. */
export interface Read {
  readonly range: KeySpan;
  /** Maximum number of rows. */
  readonly limit: number;
  /** The driver may stop, and report more keys, once keys and values exceed this size. */
  readonly bytesMax: number;
  readonly keysOnly: boolean;
}

export type OperationResult<Key> =
  | { readonly type: "put"; readonly previous: Key | null }
  | { readonly type: "delete"; readonly deleted: number; readonly previous: readonly Key[] }
  | { readonly type: "range"; readonly keys: readonly Key[]; readonly more: boolean }
  | ({ readonly type: "transaction" } & Outcome<Key>);

export interface Outcome<Key> {
  /** Whether all comparisons held. */
  readonly succeeded: boolean;
  /** One for each operation of the branch that ran. */
  readonly results: readonly OperationResult<Key>[];
}

export type Evaluated<R extends StoredRecord> =
  | ({ readonly type: "done"; readonly writes: readonly OwnWrite<R>[] } & Outcome<SeenKey<R>>)
  | { readonly type: "failed"; readonly code: CommandFailure };

type Steps<R extends StoredRecord, T> = Generator<Read, T, Rows<R>>;

/** Unwinds an evaluation. It never leaves this file. */
class Failure extends Error {
  readonly code: CommandFailure;

  constructor(code: CommandFailure) {
    super(code);
    this.code = code;
  }
}

/**
 * Evaluates a transaction without changing anything. It fails with RANGE_TOO_LARGE beyond its
 * limits, CONFLICT if compared values have changed, KEY_NOT_FOUND, DUPLICATE_KEY, or the code of a
 * `reject` operation.
 */
export function* evaluate<R extends StoredRecord>(
  transaction: Transaction,
  limits: TransactionLimits,
): Steps<R, Evaluated<R>> {
  const evaluation = new Evaluation<R>(limits);
  try {
    const outcome = yield* evaluation.run(transaction);
    return { type: "done", writes: evaluation.writes.all, ...outcome };
  } catch (error) {
    if (error instanceof Failure) return { type: "failed", code: error.code };
    throw error;
  }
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

function signOf(left: number | bigint, right: number | bigint): number {
  return left < right ? -1 : Number(left > right);
}

class Evaluation<R extends StoredRecord> {
  readonly writes = new OwnWrites<R>();
  #keysLeft: number;
  #bytesLeft: number;

  constructor({ keysMax, bytesMax }: TransactionLimits) {
    this.#keysLeft = keysMax;
    this.#bytesLeft = bytesMax;
  }

  *run({ comparisons, success, failure }: Transaction): Steps<R, Outcome<SeenKey<R>>> {
    let succeeded = true;
    for (const comparison of comparisons) succeeded &&= yield* this.#holds(comparison);
    const results: OperationResult<SeenKey<R>>[] = [];
    for (const operation of succeeded ? success : failure) {
      results.push(yield* this.#operate(operation));
    }
    return { succeeded, results };
  }

  *#holds(comparison: Comparison): Steps<R, boolean> {
    const { rows } = yield* this.#read(comparison.range, { limit: null, keysOnly: true });
    if (comparison.target === "value") {
      // A key that was deleted and created again has a new revision, so the count is enough.
      const isNewer = ({ record }: Row<R>): boolean => record.modRevision > comparison.revision;
      if (rows.length !== comparison.keys || rows.some(isNewer)) throw new Failure("CONFLICT");
      return comparison.holds;
    }
    const { target, operator, operand } = comparison;
    if (rows.length === 0) return satisfies(operator, signOf(0, operand));
    return rows.every(({ record }) => satisfies(operator, signOf(record[target], operand)));
  }

  *#operate(operation: TransactionOperation): Steps<R, OperationResult<SeenKey<R>>> {
    switch (operation.type) {
      case "put":
        return yield* this.#put(operation);
      case "delete":
        return yield* this.#delete(operation);
      case "range":
        return yield* this.#range(operation);
      case "transaction":
        return { type: "transaction", ...(yield* this.run(operation)) };
      case "reject":
        throw new Failure(operation.code);
    }
  }

  *#put(put: TransactionPut): Steps<R, OperationResult<SeenKey<R>>> {
    const { key, returnsPrevious, mustExist = false, keepsValue = false } = put;
    const keysOnly = !(returnsPrevious || keepsValue);
    const previous = mustExist || !keysOnly ? yield* this.#get(key, { keysOnly }) : undefined;
    if ((mustExist || keepsValue) && previous === null) throw new Failure("KEY_NOT_FOUND");
    if (!this.#write({ key, put, previous })) throw new Failure("DUPLICATE_KEY");
    return {
      type: "put",
      previous: returnsPrevious && previous ? { key, record: previous } : null,
    };
  }

  *#delete({
    range,
    returnsPrevious,
  }: Extract<TransactionOperation, { type: "delete" }>): Steps<R, OperationResult<SeenKey<R>>> {
    if (this.writes.within(range).some(({ put }) => put !== null)) {
      throw new Failure("DUPLICATE_KEY");
    }
    const { rows } = yield* this.#read(range, { limit: null, keysOnly: !returnsPrevious });
    const found = rows.filter(({ key, record }) =>
      this.#write({ key, put: null, previous: record }),
    );
    return { type: "delete", deleted: found.length, previous: returnsPrevious ? found : [] };
  }

  *#range({
    range,
    limit,
    keysOnly,
  }: Extract<TransactionOperation, { type: "range" }>): Steps<R, OperationResult<SeenKey<R>>> {
    const written = this.writes.within(range);
    // Each write may have deleted one of the stored keys.
    const wanted = limit === null ? null : limit + written.length;
    const stored = yield* this.#read(range, { limit: wanted, keysOnly });
    for (const write of written) {
      if (write.put === null) continue;
      if (write.previous === undefined) {
        write.previous = yield* this.#get(write.key, { keysOnly: true });
      }
      const { put, previous } = write;
      const bytes = put.keepsValue && previous ? valueBytes(previous) : put.value.length;
      this.#count(1, put.key.length + (keysOnly ? 0 : bytes));
    }
    const keys = overlay(stored, written);
    const isCut = limit !== null && keys.length > limit;
    return { type: "range", keys: isCut ? keys.slice(0, limit) : keys, more: stored.more || isCut };
  }

  *#get(key: Uint8Array, { keysOnly }: Pick<Read, "keysOnly">): Steps<R, R | null> {
    const { rows } = yield* this.#read({ start: key, end: null }, { limit: null, keysOnly });
    return rows[0]?.record ?? null;
  }

  *#read(
    range: KeySpan,
    { limit, keysOnly }: { readonly limit: number | null; readonly keysOnly: boolean },
  ): Steps<R, Rows<R>> {
    const wanted = limit ?? Number.MAX_SAFE_INTEGER;
    const bounds = { limit: Math.min(wanted, this.#keysLeft + 1), bytesMax: this.#bytesLeft + 1 };
    const page = yield { range, keysOnly, ...bounds };
    if (page.more && page.rows.length < wanted) throw new Failure("RANGE_TOO_LARGE");
    let bytes = 0;
    for (const { key, record } of page.rows) {
      bytes += key.length + (keysOnly ? 0 : valueBytes(record));
    }
    this.#count(page.rows.length, bytes);
    return page;
  }

  #count(keys: number, bytes: number): void {
    this.#keysLeft -= keys;
    this.#bytesLeft -= bytes;
    if (this.#keysLeft < 0 || this.#bytesLeft < 0) throw new Failure("RANGE_TOO_LARGE");
  }

  #write(write: OwnWrite<R>): boolean {
    const isNew = this.writes.add(write);
    if (this.writes.all.length > CHANGES_MAX) throw new Failure("RANGE_TOO_LARGE");
    return isNew;
  }
}

function compareKeys(one: Uint8Array, other: Uint8Array): number {
  const length = Math.min(one.length, other.length);
  for (let at = 0; at < length; at += 1) {
    const difference = (one[at] ?? 0) - (other[at] ?? 0);
    if (difference !== 0) return difference;
  }
  return one.length - other.length;
}

export class OwnWrites<R extends StoredRecord> {
  /** In the order of the operations, which is also the order of the events. */
  readonly all: OwnWrite<R>[] = [];
  readonly #sorted: OwnWrite<R>[] = [];

  /** Returns false, and adds nothing, if the key has been written already. */
  add(write: OwnWrite<R>): boolean {
    const at = this.#firstFrom(write.key);
    if (this.#has(at, write.key)) return false;
    this.#sorted.splice(at, 0, write);
    this.all.push(write);
    return true;
  }

  /** The writes in a range, in key order. */
  within({ start, end }: KeySpan): readonly OwnWrite<R>[] {
    const first = this.#firstFrom(start);
    if (end === null) return this.#sorted.slice(first, this.#has(first, start) ? first + 1 : first);
    return this.#sorted.slice(first, end.length === 0 ? undefined : this.#firstFrom(end));
  }

  #has(at: number, key: Uint8Array): boolean {
    const found = this.#sorted[at];
    return found !== undefined && compareKeys(found.key, key) === 0;
  }

  #firstFrom(key: Uint8Array): number {
    let [low, high] = [0, this.#sorted.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareKeys(this.#sorted[middle]?.key ?? key, key) < 0) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Lays the writes in a range over its stored rows. Both are in key order, and so is the result. */
export function overlay<R extends StoredRecord>(
  { rows, more }: Rows<R>,
  written: readonly OwnWrite<R>[],
): readonly SeenKey<R>[] {
  const keys: SeenKey<R>[] = [];
  let next = 0;
  for (const { key, put, previous = null } of written) {
    let row = rows[next];
    for (; row !== undefined && compareKeys(row.key, key) < 0; row = rows[next]) {
      keys.push(row);
      next += 1;
    }
    // Stored keys that weren't read may come before this one.
    if (row === undefined && more) break;
    if (row !== undefined && compareKeys(row.key, key) === 0) next += 1;
    if (put !== null) keys.push({ key, put, previous });
  }
  return keys.concat(rows.slice(next));
}
