/** The binary format of a transaction in the log. */
import {
  big64,
  bytes,
  convert,
  DecodeError,
  type Fields,
  type Format,
  flag,
  list,
  oneOf,
  or,
  struct,
  u32,
  union,
  unionBy,
} from "../../codec/index.ts";
import { allComparisons, allOperations, TRANSACTION_DEPTH_MAX } from "../transaction-tree.ts";
import type {
  Comparison,
  KeySpan,
  Transaction,
  TransactionOperation,
  TransactionPut,
} from "../types.ts";
import { key, leaseOfPut, revision } from "./fields.ts";
import { failureFormat } from "./result.ts";

const range = struct<KeySpan>({ start: bytes, end: or(bytes, null) });
const operator = oneOf(["=", "!=", "<", ">"]);
/** The format of a number in a comparison. It's clamped, as no revision or version exceeds 2^53. */
const clampedOperand = convert<number | bigint, bigint>(
  big64,
  (operand) => BigInt.asUintN(64, BigInt(Math.max(-1, Math.min(Number(operand), 2 ** 53)))),
  (bits) => Number(BigInt.asIntN(64, bits)),
);
const leaseOperand = convert<number | bigint, bigint>(
  big64,
  (operand) => BigInt.asUintN(64, BigInt(operand)),
  (bits) => bits,
);
const comparison = unionBy<Comparison, "target">("target", {
  version: { range, operator, operand: clampedOperand },
  createRevision: { range, operator, operand: clampedOperand },
  modRevision: { range, operator, operand: clampedOperand },
  lease: { range, operator, operand: leaseOperand },
  value: { range, holds: flag, keys: u32, revision },
});

export const spanFormat: Format<KeySpan> = range;
export const comparisonFormat: Format<Comparison> = comparison;
export const transactionPutFields: Fields<Omit<TransactionPut, "type">> = {
  key,
  value: bytes,
  lease: leaseOfPut,
  returnsPrevious: flag,
  mustExist: or(flag, undefined),
  keepsValue: or(flag, undefined),
  valueRevision: or(revision, undefined),
};

/** The codec used beyond the maximum nesting depth. It always throws, to protect the stack. */
const tooDeep = {
  write: (): never => {
    throw new RangeError("transactions are nested too deeply");
  },
  read: (): never => {
    throw new DecodeError("transactions are nested too deeply");
  },
};

/**
 * Returns the formats of a transaction's fields.
 * @param depth its nesting level, from 1
 */
export function transactionFields(depth: number = 1): Fields<Transaction> {
  if (depth > TRANSACTION_DEPTH_MAX)
    return { comparisons: tooDeep, success: tooDeep, failure: tooDeep };
  const operation = union<TransactionOperation>({
    put: transactionPutFields,
    delete: { range, returnsPrevious: flag },
    range: { revision },
    transaction: transactionFields(depth + 1),
    reject: { code: failureFormat },
  });
  return { comparisons: list(comparison), success: list(operation), failure: list(operation) };
}

/** Upper bound on the size of a comparison or an operation, without its keys and value. */
const PART_BYTES_MAX = 26;
const LISTS_BYTES = 12;

function spanBytes({ start, end }: KeySpan): number {
  return start.length + (end?.length ?? 0);
}

/** Returns an upper bound on a transaction's encoded size, in bytes. */
export function transactionBytes(transaction: Transaction): number {
  let sum = LISTS_BYTES;
  for (const one of allComparisons(transaction)) sum += PART_BYTES_MAX + spanBytes(one.range);
  for (const one of allOperations(transaction)) {
    sum += PART_BYTES_MAX;
    // A put that keeps its value also stores that value's revision.
    if (one.type === "put") sum += one.key.length + one.value.length + (one.keepsValue ? 8 : 0);
    else if ("range" in one) sum += spanBytes(one.range);
  }
  return sum;
}
