/** Traverses and rewrites the nested branches of a transaction. apply/transaction.ts runs it. */
import type { Transaction, TransactionOperation, TransactionPut } from "./types.ts";

/** Maximum nesting depth of transactions, including the outermost one. */
export const TRANSACTION_DEPTH_MAX = 4;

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
