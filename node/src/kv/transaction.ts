/**
 * The semantics of a transaction, as in etcd (server/etcdserver/txn). All comparisons see the state
 * before the transaction. Each operation sees the effects of those before it.
 *
 * The evaluation is a generator that yields its reads, because it has two drivers. The state
 * machine runs it in log order to decide what changes. The node that received the request runs it
 * again on the history, at the revision before the commit, to build the response. Pure.
 */

import { valueBytes } from "./codec/record.ts";
import {
  type OwnWrite,
  OwnWrites,
  overlay,
  type Row,
  type Rows,
  type SeenKey,
} from "./own-writes.ts";
import type {
  CommandFailure,
  Comparison,
  ComparisonOperator,
  KeySpan,
  StoredRecord,
  Transaction,
  TransactionLimits,
  TransactionOperation,
  TransactionPut,
} from "./types.ts";

/** Maximum nesting depth of transactions, including the outermost one. */
export const TRANSACTION_DEPTH_MAX = 4;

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

/** The operations of all branches at all levels, including the nested transactions themselves. */
export function allOperations<C>({
  success,
  failure,
}: Transaction<C>): readonly TransactionOperation<C>[] {
  return [...success, ...failure].flatMap((one) =>
    one.type === "transaction" ? [one, ...allOperations(one)] : one,
  );
}

/** The comparisons at all levels. */
export function allComparisons<C>(transaction: Transaction<C>): readonly C[] {
  return transaction.comparisons.concat(
    allOperations(transaction).flatMap((one) =>
      one.type === "transaction" ? one.comparisons : [],
    ),
  );
}

/** The puts of all branches at all levels. */
export function allPuts<C>(transaction: Transaction<C>): readonly TransactionPut[] {
  return allOperations(transaction).filter((one) => one.type === "put");
}

interface Rewrites<From, To> {
  readonly comparison: (comparison: From) => To;
  readonly put?: (put: TransactionPut) => TransactionOperation<To>;
  /** Operations to leave out. */
  readonly omits?: (operation: TransactionOperation<From>) => boolean;
}

/** A copy of a transaction, with other comparisons and puts at all levels. */
export function rewrite<From, To>(
  { comparisons, success, failure }: Transaction<From>,
  rewrites: Rewrites<From, To>,
): Transaction<To> {
  const rewriteOne = (one: TransactionOperation<From>): TransactionOperation<To> => {
    if (one.type === "transaction") return { type: one.type, ...rewrite(one, rewrites) };
    return one.type === "put" ? (rewrites.put?.(one) ?? one) : one;
  };
  const isKept = (one: TransactionOperation<From>): boolean => rewrites.omits?.(one) !== true;
  return {
    comparisons: comparisons.map(rewrites.comparison),
    success: success.filter(isKept).map(rewriteOne),
    failure: failure.filter(isKept).map(rewriteOne),
  };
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
