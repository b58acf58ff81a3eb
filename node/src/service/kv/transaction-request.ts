/**
 * A transaction as a client sends it: its types, its validation and the permissions it requires.
 * Like etcd, all branches count, because any of them may run. Pure.
 */
import type { LimitsConfig } from "../../config/index.ts";
import {
  type ComparisonOperator,
  type MetadataComparison,
  TRANSACTION_DEPTH_MAX,
  type Transaction,
  type TransactionOperation,
} from "../../kv/index.ts";
import { ApiError } from "../api-error.ts";
import type { KeyRange, Permission } from "../authorization.ts";
import { checkKey, checkKeyLength, checkValue } from "./sizes.ts";
import { batchTooLarge } from "./writes.ts";

/** Compares the value of a key, or of every key in a range. It's false if there is no key. */
export interface ValueComparison {
  readonly range: KeyRange;
  readonly target: "value";
  readonly operator: ComparisonOperator;
  readonly operand: Uint8Array;
}

/** A comparison of a key's metadata or value. */
export type ClientComparison = MetadataComparison | ValueComparison;
/** A transaction as a client sent it: nothing is encrypted or compared yet. */
export type ClientTransaction = Transaction<ClientComparison>;
/** A put, delete, range read or nested transaction. */
export type ClientOperation = TransactionOperation<ClientComparison>;

/** What a transaction reads and writes. */
export interface Footprint {
  readonly reads: readonly KeyRange[];
  readonly writes: readonly KeyRange[];
}

export function permissionsForTransaction(transaction: ClientTransaction): readonly Permission[] {
  const { reads, writes } = footprintOf(transaction);
  return [
    ...(reads.length === 0 ? [] : [{ verb: "read", ranges: reads } as const]),
    ...(writes.length === 0 ? [] : [{ verb: "write", ranges: writes } as const]),
  ];
}

function footprintOf({ comparisons, success, failure }: ClientTransaction): Footprint {
  const parts = [...success, ...failure].map(footprintOfOperation);
  return {
    reads: [...comparisons.map(({ range }) => range), ...parts.flatMap(({ reads }) => reads)],
    writes: parts.flatMap(({ writes }) => writes),
  };
}

function footprintOfOperation(operation: ClientOperation): Footprint {
  switch (operation.type) {
    case "put": {
      const range = { start: operation.key, end: null };
      return { reads: operation.returnsPrevious ? [range] : [], writes: [range] };
    }
    case "delete":
      return {
        reads: operation.returnsPrevious ? [operation.range] : [],
        writes: [operation.range],
      };
    case "range":
      return { reads: [operation.range], writes: [] };
    case "transaction":
      return footprintOf(operation);
    case "reject":
      return { reads: [], writes: [] };
  }
}

/**
 * Checks sizes and numbers, and that no key can be changed twice.
 * @throws ApiError INVALID_KEY, KEY_TOO_LARGE, VALUE_TOO_LARGE, BATCH_TOO_LARGE, DUPLICATE_KEY
 */
export function checkTransaction(transaction: ClientTransaction, limits: LimitsConfig): void {
  const partsMax = TRANSACTION_DEPTH_MAX * limits.batchOperationsMax;
  const parts = countParts(transaction, 1);
  if (parts > partsMax) {
    const counted = `${parts} comparisons and operations at all levels`;
    throw new ApiError("BATCH_TOO_LARGE", `${counted} are above the limit of ${partsMax}`);
  }
  checkLevel(transaction, limits);
}

/** @throws ApiError BATCH_TOO_LARGE */
function countParts({ comparisons, success, failure }: ClientTransaction, depth: number): number {
  if (depth > TRANSACTION_DEPTH_MAX) {
    throw new ApiError(
      "BATCH_TOO_LARGE",
      `transactions are nested more than ${TRANSACTION_DEPTH_MAX} deep`,
    );
  }
  const operations = [...success, ...failure];
  return operations.reduce(
    (sum, one) => sum + 1 + (one.type === "transaction" ? countParts(one, depth + 1) : 0),
    comparisons.length,
  );
}

function checkLevel(transaction: ClientTransaction, limits: LimitsConfig): void {
  for (const { range } of transaction.comparisons) checkRange(range, limits);
  for (const part of [transaction.comparisons, transaction.success, transaction.failure]) {
    if (part.length > limits.batchOperationsMax) throw batchTooLarge(limits.batchOperationsMax);
  }
  for (const branch of [transaction.success, transaction.failure]) {
    for (const operation of branch) checkOperation(operation, limits);
    checkDistinct(branch);
  }
}

function checkOperation(operation: ClientOperation, limits: LimitsConfig): void {
  switch (operation.type) {
    case "put":
      checkKey(operation.key, limits);
      checkValue(operation.value, limits);
      break;
    case "delete":
    case "range":
      checkRange(operation.range, limits);
      break;
    case "transaction":
      checkLevel(operation, limits);
      break;
    case "reject":
      break;
  }
}

function checkRange({ start, end }: KeyRange, limits: LimitsConfig): void {
  if (end === null) {
    checkKey(start, limits);
    return;
  }
  checkKeyLength(start, limits);
  checkKeyLength(end, limits);
  if (end.length === 0 || Buffer.compare(start, end) < 0) return;
  throw new ApiError("INVALID_KEY", "a range is empty: its start must be before its end");
}

/** Two deletes of a key are one. */
interface Changes {
  readonly puts: readonly KeyRange[];
  readonly deletes: readonly KeyRange[];
}

/** Only one branch of a nested transaction runs, so its branches may change the same key. */
function changesOf(operation: ClientOperation): Changes {
  switch (operation.type) {
    case "put":
      return { puts: [{ start: operation.key, end: null }], deletes: [] };
    case "delete":
      return { puts: [], deletes: [operation.range] };
    case "range":
    case "reject":
      return { puts: [], deletes: [] };
    case "transaction": {
      const parts = [...operation.success, ...operation.failure].map(changesOf);
      return {
        puts: parts.flatMap(({ puts }) => puts),
        deletes: parts.flatMap(({ deletes }) => deletes),
      };
    }
  }
}

interface PlacedPut {
  readonly key: Uint8Array;
  /** Of the operation in its branch. */
  readonly entry: number;
}

/** @throws ApiError DUPLICATE_KEY when two operations of a branch can change the same key */
function checkDistinct(branch: readonly ClientOperation[]): void {
  const changes = branch.map(changesOf);
  const puts: PlacedPut[] = changes
    .flatMap(({ puts }, entry) => puts.map(({ start }) => ({ key: start, entry })))
    .sort((one, other) => Buffer.compare(one.key, other.key) || one.entry - other.entry);
  /** For each put, the next one of another operation. */
  const others = new Array<PlacedPut | undefined>(puts.length);
  for (let at = puts.length - 2; at >= 0; at -= 1) {
    const [here, next] = [puts[at], puts[at + 1]];
    others[at] = here?.entry === next?.entry ? others[at + 1] : next;
  }
  for (const [at, put] of puts.entries()) {
    const other = others[at];
    if (other !== undefined && Buffer.compare(other.key, put.key) === 0) throw duplicate();
  }
  for (const [entry, { deletes }] of changes.entries()) {
    for (const range of deletes) {
      const at = firstFrom(puts, range.start);
      const found = puts[at]?.entry === entry ? others[at] : puts[at];
      if (found !== undefined && isBeforeEnd(found.key, range)) throw duplicate();
    }
  }
}

/** Index of the first put at or after `key`. */
function firstFrom(puts: readonly PlacedPut[], key: Uint8Array): number {
  let [low, high] = [0, puts.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    const put = puts[middle];
    if (put !== undefined && Buffer.compare(put.key, key) < 0) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** @param key not before the start of the range */
function isBeforeEnd(key: Uint8Array, { start, end }: KeyRange): boolean {
  return end === null
    ? Buffer.compare(key, start) === 0
    : end.length === 0 || Buffer.compare(key, end) < 0;
}

function duplicate(): ApiError {
  return new ApiError("DUPLICATE_KEY", "a key would be changed twice by one transaction");
}
