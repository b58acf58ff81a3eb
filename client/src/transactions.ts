/**
 * Converts transactions to the API's form and back. Every field is validated first: a condition
 * that was silently dropped would turn a conditional write into an unconditional one.
 */

import type {
  ComparisonOperator,
  JsonRange,
  ListItem,
  TransactionComparison,
  TransactionOutcome,
  TransactionRequest,
  TransactionStep,
  TransactionStepResult,
} from "@kvcluster/protocol";
import {
  bytesRule,
  type Check,
  check,
  checkFields,
  countRule,
  flagRule,
  invalidArgument,
} from "./argument-checks.ts";
import { toBase64 } from "./encoding.ts";
import { type Bytes, type Entry, toBytes, toJsonKey } from "./entries.ts";
import { type EncodeLease, type Expiry, expiryChecks } from "./requests.ts";

/** One key, all keys with a prefix, or start ≤ key < end. */
export type KeyOrRange =
  | { readonly key: Bytes }
  | { readonly prefix: Bytes }
  | { readonly start: Bytes; readonly end: Bytes };

/** A value to compare with for equality, or an operator (`=`, `!=`, `<`, `>`) and its operand. */
export type Expected<T> = T | readonly [operator: ComparisonOperator, operand: T];

/** One comparison. On a range, it must hold for every key. */
export type TransactionCondition = KeyOrRange &
  (
    | { readonly exists: boolean }
    | { readonly version: Expected<number> }
    | { readonly createRevision: Expected<number> }
    | { readonly modRevision: Expected<number> }
    /** Compares the value. The comparison is false for a key that doesn't exist. */
    | { readonly value: Expected<Bytes> }
  );

/** One operation of a branch. It sees the effects of the operations before it. */
export type TransactionOperation =
  | (Expiry & {
      readonly type: "put";
      readonly key: Bytes;
      readonly value: Bytes;
      readonly returnPrevious?: boolean;
    })
  | (KeyOrRange & { readonly type: "delete"; readonly returnPrevious?: boolean })
  | (KeyOrRange & { readonly type: "get"; readonly limit?: number; readonly keysOnly?: boolean })
  | ({ readonly type: "txn" } & Transaction);

/** Conditions and two branches. A branch may change each key only once. */
export interface Transaction {
  readonly if?: readonly TransactionCondition[];
  /** The operations that run if all conditions hold. */
  readonly do?: readonly TransactionOperation[];
  /** The operations that run if any condition doesn't hold. */
  readonly else?: readonly TransactionOperation[];
}

/** The result of one operation. `previous` is filled if the operation had `returnPrevious`. */
export type TransactionOperationResult =
  | { readonly type: "put"; readonly previous: Entry | null }
  | { readonly type: "delete"; readonly deleted: number; readonly previous: readonly Entry[] }
  /** The result of a get. `more` is true if the limit has left keys out. */
  | { readonly type: "get"; readonly entries: readonly Entry[]; readonly more: boolean }
  | ({ readonly type: "txn" } & TransactionBranchResult);

/** The result of a transaction: whether its conditions held, and its operations' results. */
export interface TransactionBranchResult {
  /** Whether all conditions held. */
  readonly succeeded: boolean;
  /** One result for each operation of the branch that ran. */
  readonly results: readonly TransactionOperationResult[];
}

/** The result of `txn`. */
export interface TransactionResult extends TransactionBranchResult {
  /** The revision of all effects and results. */
  readonly revision: number;
}

const listRule: Check = (value) => (Array.isArray(value) ? null : "a list");
const rangeChecks = { key: bytesRule, prefix: bytesRule, start: bytesRule, end: bytesRule };
const branchChecks = { if: listRule, do: listRule, else: listRule };

function toRange(what: string, fields: object): JsonRange {
  const { key, prefix, start, end }: { [name in keyof typeof rangeChecks]?: Bytes } = fields;
  const given = Object.keys(rangeChecks).filter((name) => name in fields);
  if (key !== undefined && given.length === 1) return toJsonKey(key);
  if (prefix !== undefined && given.length === 1) return { ...toJsonBytes(prefix), prefix: true };
  if (start !== undefined && end !== undefined && given.length === 2) {
    const { key: text, keyBase64 } = toJsonBytes(end);
    const last = text === undefined ? { endBase64: keyBase64 ?? "" } : { end: text };
    return { ...toJsonBytes(start), ...last };
  }
  throw invalidArgument(`${what} needs a key, a prefix, or start and end; got ${given.join(", ")}`);
}

/** Encodes a bound of a range for JSON. Unlike a key, it may be empty. */
function toJsonBytes(bytes: Bytes): ReturnType<typeof toJsonKey> {
  return toBytes(bytes).byteLength === 0 ? { key: "" } : toJsonKey(bytes);
}

const operators: readonly unknown[] = ["=", "!=", "<", ">"] satisfies ComparisonOperator[];
const numberRule: Check = (value) =>
  Number.isSafeInteger(value) && Number(value) >= 0 ? null : "a whole number";

function expectedRule(rule: Check): Check {
  return (value) => {
    if (!Array.isArray(value)) return rule(value);
    if (value.length === 2 && operators.includes(value[0])) return rule(value[1]);
    return `a value or a list of one of ${operators.join(" ")} and a value`;
  };
}

const targetChecks = {
  exists: flagRule,
  version: expectedRule(numberRule),
  createRevision: expectedRule(numberRule),
  modRevision: expectedRule(numberRule),
  value: expectedRule(bytesRule),
};

function isPair<T>(expected: Expected<T>): expected is readonly [ComparisonOperator, T] {
  return Array.isArray(expected);
}

function operatorOf<T>(expected: Expected<T>): ComparisonOperator {
  return isPair(expected) ? expected[0] : "=";
}

function operandOf<T>(expected: Expected<T>): T {
  return isPair(expected) ? expected[1] : expected;
}

function toComparison(condition: TransactionCondition): TransactionComparison {
  checkFields("a condition", condition, { ...rangeChecks, ...targetChecks });
  const targets = Object.keys(targetChecks).filter((name) => name in condition);
  if (targets.length !== 1) {
    const known = Object.keys(targetChecks).join(", ");
    throw invalidArgument(`a condition needs one of ${known}; got ${targets.join(", ")}`);
  }
  const range = toRange("a condition", condition);
  if ("exists" in condition) {
    return { ...range, target: "exists", operator: "=", operand: condition.exists };
  }
  if ("value" in condition) {
    const operand = toBase64(toBytes(operandOf(condition.value)));
    return { ...range, target: "value", operator: operatorOf(condition.value), operand };
  }
  const [target, expected] =
    "version" in condition
      ? (["version", condition.version] as const)
      : "modRevision" in condition
        ? (["modRevision", condition.modRevision] as const)
        : (["createRevision", condition.createRevision] as const);
  return { ...range, target, operator: operatorOf(expected), operand: operandOf(expected) };
}

const typeRule: Check = () => null;

function toStep(operation: TransactionOperation, leaseOf: EncodeLease): TransactionStep {
  const what = "an operation of a transaction";
  switch (operation?.type) {
    case "put": {
      const checks = {
        key: bytesRule,
        value: bytesRule,
        returnPrevious: flagRule,
        ...expiryChecks,
      };
      checkFields(what, operation, { type: typeRule, ...checks });
      const { key, value, returnPrevious = false } = operation;
      return {
        type: "put",
        ...toJsonKey(key),
        value: toBase64(toBytes(value)),
        returnPrevious,
        ...leaseOf(operation),
      };
    }
    case "delete": {
      checkFields(what, operation, { type: typeRule, ...rangeChecks, returnPrevious: flagRule });
      const { returnPrevious = false } = operation;
      const range = toRange(what, operation);
      if (range.key !== "" && range.end !== "") return { type: "delete", ...range, returnPrevious };
      throw invalidArgument(
        "a delete in a transaction needs a prefix, start or end that isn't empty",
      );
    }
    case "get": {
      const checks = { ...rangeChecks, limit: countRule, keysOnly: flagRule };
      checkFields(what, operation, { type: typeRule, ...checks });
      const { limit, keysOnly = false } = operation;
      const range = toRange(what, operation);
      return { type: "get", ...range, keysOnly, ...(limit === undefined ? {} : { limit }) };
    }
    case "txn": {
      const { type, ...transaction } = operation;
      return { type, ...toRequest(transaction, leaseOf) };
    }
    default:
      check(`${what}: type`, Object(operation).type, () => '"put", "delete", "get" or "txn"');
      throw invalidArgument(`${what} is unusable`);
  }
}

/**
 * Validates and encodes a transaction.
 * @throws KVClientError INVALID_ARGUMENT
 */
export function toRequest(transaction: Transaction, leaseOf: EncodeLease): TransactionRequest {
  checkFields("a transaction", transaction, branchChecks);
  return {
    compare: (transaction.if ?? []).map(toComparison),
    success: (transaction.do ?? []).map((one) => toStep(one, leaseOf)),
    failure: (transaction.else ?? []).map((one) => toStep(one, leaseOf)),
  };
}

export function toBranchResult(
  { succeeded, results }: TransactionOutcome,
  toEntry: (item: ListItem) => Entry,
): TransactionBranchResult {
  return { succeeded, results: results.map((result) => toOperationResult(result, toEntry)) };
}

function toOperationResult(
  result: TransactionStepResult,
  toEntry: (item: ListItem) => Entry,
): TransactionOperationResult {
  switch (result.type) {
    case "put":
      return {
        type: "put",
        previous: result.previous === undefined ? null : toEntry(result.previous),
      };
    case "delete": {
      const { deleted, previous = [] } = result;
      return { type: "delete", deleted, previous: previous.map(toEntry) };
    }
    case "get":
      return { type: "get", entries: result.items.map(toEntry), more: result.more === true };
    case "txn":
      return { type: "txn", ...toBranchResult(result, toEntry) };
  }
}

/** Reports whether a transaction put or deleted any key. */
export function hasChanges({ results }: TransactionBranchResult): boolean {
  return results.some((one) => {
    if (one.type === "txn") return hasChanges(one);
    return one.type === "delete" ? one.deleted > 0 : one.type === "put";
  });
}
