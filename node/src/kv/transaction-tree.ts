/** Traverses and rewrites the nested branches of a transaction. apply/transaction.ts runs it. */
import type { Transaction, TransactionOperation, TransactionPut } from "./types.ts";

/**
 * Maximum nesting depth of transactions, including the outermost one. etcd's default of 128
 * operations allows as many levels, and an empty transaction below them.
 */
export const TRANSACTION_DEPTH_MAX = 129;

/** Returns the operations of all branches at all levels, including nested transactions. */
export function allOperations<C, R>(
  { success, failure }: Transaction<C, R>,
  found: TransactionOperation<C, R>[] = [],
): readonly TransactionOperation<C, R>[] {
  collect(success, found);
  collect(failure, found);
  return found;
}

function collect<C, R>(
  branch: readonly TransactionOperation<C, R>[],
  found: TransactionOperation<C, R>[],
): void {
  for (const one of branch) {
    found.push(one);
    if (one.type === "transaction") allOperations(one, found);
  }
}

function isNested({ type }: { readonly type: string }): boolean {
  return type === "transaction";
}

/** Returns the comparisons of a transaction and of all its nested transactions. */
export function allComparisons<C, R>(transaction: Transaction<C, R>): readonly C[] {
  const { comparisons, success, failure } = transaction;
  if (!(success.some(isNested) || failure.some(isNested))) return comparisons;
  const found = [...comparisons];
  for (const one of allOperations(transaction)) {
    if (one.type === "transaction") found.push(...one.comparisons);
  }
  return found;
}

/** Returns the puts in all branches of a transaction, at all nesting levels. */
export function allPuts<C, R>(transaction: Transaction<C, R>): readonly TransactionPut[] {
  return allOperations(transaction).filter((one) => one.type === "put");
}

/** Functions that convert each part of a transaction to its form in the Raft log. */
interface Conversions<C, R> {
  readonly comparison: (comparison: C) => Transaction["comparisons"][number];
  readonly put: (put: TransactionPut) => TransactionOperation;
  /** Converts a transaction's read operation. Returns null to omit it from the Raft log entry. */
  readonly range: (read: R) => TransactionOperation | null;
}

/** Converts a transaction to the form that it has in the log. */
export function toLogged<C, R>(
  { comparisons, success, failure }: Transaction<C, R>,
  convert: Conversions<C, R>,
): Transaction {
  const convertOne = (one: TransactionOperation<C, R>): TransactionOperation | null => {
    if (one.type === "transaction") return { type: one.type, ...toLogged(one, convert) };
    if (one.type === "range") return convert.range(one);
    return one.type === "put" ? convert.put(one) : one;
  };
  return {
    comparisons: comparisons.map(convert.comparison),
    success: success.map(convertOne).filter((one) => one !== null),
    failure: failure.map(convertOne).filter((one) => one !== null),
  };
}
