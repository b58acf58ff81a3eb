/**
 * Translates the writes and transactions of a client in a namespace to full keys and stored lease
 * IDs. Each function can throw ApiError INVALID_KEY or KEY_TOO_LARGE.
 */
import type { LimitsConfig } from "../../config/index.ts";
import type { PutOperation } from "../../kv/index.ts";
import type {
  ClientComparison,
  ClientOperation,
  ClientTransaction,
} from "../kv/transaction-request.ts";
import type { Write } from "../kv/writes.ts";
import type { Namespace } from "./namespace.ts";

export function toFullWrite(namespace: Namespace, write: Write, limits: LimitsConfig): Write {
  switch (write.type) {
    case "put":
      return toFullPut(namespace, write, limits);
    case "delete":
      return { ...write, key: namespace.toKey(write.key, limits) };
    case "deleteRange": {
      const start = namespace.toStart(write.start, limits);
      return { ...write, start, end: namespace.toEnd(write.end, limits) };
    }
    case "batch": {
      const operations = write.operations.map((one) =>
        one.type === "put"
          ? toFullPut(namespace, one, limits)
          : { ...one, key: namespace.toKey(one.key, limits) },
      );
      return { ...write, operations };
    }
    case "compact":
      return write;
  }
}

export function toFullPut<Put extends PutOperation>(
  namespace: Namespace,
  put: Put,
  limits: LimitsConfig,
): Put {
  const key = namespace.toKey(put.key, limits);
  const { lease } = put;
  return typeof lease === "bigint"
    ? { ...put, key, lease: namespace.swapLease(lease) }
    : { ...put, key };
}

export function toFullTransaction<T extends ClientTransaction>(
  namespace: Namespace,
  transaction: T,
  limits: LimitsConfig,
): T {
  const toComparison = (one: ClientComparison): ClientComparison => {
    const range = namespace.toRange(one.range, limits);
    return one.target === "lease"
      ? { ...one, range, operand: namespace.swapLease(BigInt(one.operand)) }
      : { ...one, range };
  };
  const toOperation = (one: ClientOperation): ClientOperation => {
    switch (one.type) {
      case "put":
        return toFullPut(namespace, one, limits);
      case "delete":
      case "range":
        return { ...one, range: namespace.toRange(one.range, limits) };
      case "transaction":
        return toFullTransaction(namespace, one, limits);
      case "reject":
        return one;
    }
  };
  return {
    ...transaction,
    comparisons: transaction.comparisons.map(toComparison),
    success: transaction.success.map(toOperation),
    failure: transaction.failure.map(toOperation),
  };
}
