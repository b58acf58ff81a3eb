/** Short ways to write the commands of tests with shards. */
import type {
  Command,
  Comparison,
  ComparisonOperator,
  KeySpan,
  RangeLimits,
  TransactionPut,
} from "../../src/kv/index.ts";
import { bytes } from "../mvcc/state.ts";

export const LIMITS: RangeLimits = { keysMax: 1_000_000, bytesMax: 2 ** 30 };

/** Returns one key, or a range if it's written as `start..end`. */
export function spanOf(text: string): KeySpan {
  const [start = "", end] = text.split("..");
  return { start: bytes(start), end: end === undefined ? null : bytes(end) };
}

export function version(span: string, operator: ComparisonOperator, operand: number): Comparison {
  return { range: spanOf(span), target: "version", operator, operand };
}

export function putOf(key: string, fields: Partial<TransactionPut> = {}): TransactionPut {
  return { type: "put", key: bytes(key), value: bytes("v"), returnsPrevious: false, ...fields };
}

/** Returns a transaction that puts some keys if all comparisons hold. */
export function putIf(
  comparisons: readonly Comparison[],
  ...keys: readonly string[]
): Extract<Command, { type: "transaction" }> {
  const success = keys.map((key) => putOf(key));
  return { type: "transaction", comparisons, success, failure: [], ...LIMITS };
}

export function deleteRange(start: string, end: string): Extract<Command, { type: "deleteRange" }> {
  return { type: "deleteRange", start: bytes(start), end: bytes(end), ...LIMITS };
}
