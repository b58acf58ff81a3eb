/**
 * A transaction as a client sends it: its types, its validation and the permissions it requires. As
 * in etcd, all branches count, because any of them may run. This file does no I/O.
 */

import type { LimitsConfig } from "../../config/index.ts";
import {
  allComparisons,
  allOperations,
  type Command,
  type ComparisonOperator,
  type Condition,
  endsBefore,
  isEmptySpan,
  type MetadataComparison,
  type Revision,
  TRANSACTION_DEPTH_MAX,
  type Transaction,
  type TransactionOperation,
  toRevision,
} from "../../kv/index.ts";
import { ApiError } from "../api-error.ts";
import type { KeyRange, Permission } from "../authorization.ts";
import type { RangeQuery } from "./selection.ts";
import { checkKey, checkRange, checkValue } from "./sizes.ts";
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

/** A read in a transaction. It sees the writes before it, unless it names a revision. */
export interface ClientRead extends RangeQuery {
  readonly revision?: Revision;
}

/** A transaction as a client sent it: nothing is encrypted or compared yet. */
export type ClientTransaction = Transaction<ClientComparison, ClientRead>;
/** A put, delete, range read or nested transaction. */
export type ClientOperation = TransactionOperation<ClientComparison, ClientRead>;

/** Returns the permissions that a transaction requires. An empty range needs none. */
export function permissionsForTransaction(transaction: ClientTransaction): readonly Permission[] {
  const reads = allComparisons(transaction).map(({ range }) => range);
  const writes: KeyRange[] = [];
  for (const one of allOperations(transaction)) {
    if (one.type === "transaction" || one.type === "reject") continue;
    const range = one.type === "put" ? { start: one.key, end: null } : one.range;
    if (one.type === "range" || one.returnsPrevious) reads.push(range);
    if (one.type !== "range") writes.push(range);
  }
  const permissions: readonly Permission[] = [
    { verb: "read", ranges: reads.filter((range) => !isEmptySpan(range)) },
    { verb: "write", ranges: writes.filter((range) => !isEmptySpan(range)) },
  ];
  return permissions.filter(({ ranges }) => ranges.length > 0);
}

/**
 * Recognizes Kubernetes' create and update: if a key has a modRevision, put it, and else possibly
 * read it. Returns the put with that condition, or null for any other transaction.
 */
export function toConditionalPut({
  comparisons,
  success,
  failure,
}: ClientTransaction): Extract<Command, { readonly type: "put" }> | null {
  const [[comparison], [put], [read]] = [comparisons, success, failure];
  if (comparisons.length !== 1 || success.length !== 1 || failure.length > 1) return null;
  if (put?.type !== "put" || put.returnsPrevious || put.mustExist || put.keepsValue) return null;
  const { key, value, lease } = put;
  if (comparison?.target !== "modRevision" || comparison.operator !== "=") return null;
  const revision = comparison.operand;
  if (typeof revision !== "number" || !Number.isSafeInteger(revision) || revision < 0) return null;
  if (!isKey(comparison.range, key) || lease === "kept") return null;
  if (read !== undefined) {
    if (read.type !== "range" || read.revision !== undefined || !isKey(read.range, key))
      return null;
  }
  const condition: Condition =
    revision === 0 ? { type: "absent" } : { type: "modRevision", revision: toRevision(revision) };
  const command = { type: "put", key, value, condition } as const;
  return lease === undefined ? command : { ...command, lease };
}

function isKey({ start, end }: KeyRange, key: Uint8Array): boolean {
  if (end !== null || start.length !== key.length) return false;
  for (let at = 0; at < key.length; at += 1) if (start[at] !== key[at]) return false;
  return true;
}

/** Maximum comparisons and operations in total, unless `limits.batchOperationsMax` is higher. */
const PARTS_MAX = 10_000;
/** Toward a transaction's size limit, an operation counts as ceil(nesting depth / this). */
const LEVELS_PER_PART = 4;
/** Maximum product of a transaction's write count and range operation count, to bound its work. */
const RANGE_WRITE_PAIRS_MAX = 65_536;

/**
 * Checks sizes and numbers, and that no key can be changed twice.
 * @returns the number of comparisons and operations, weighted by their depth
 * @throws ApiError INVALID_KEY, KEY_TOO_LARGE, VALUE_TOO_LARGE, BATCH_TOO_LARGE, DUPLICATE_KEY
 */
export function checkTransaction(transaction: ClientTransaction, limits: LimitsConfig): number {
  const partsMax = Math.max(PARTS_MAX, 3 * limits.batchOperationsMax);
  const parts = countParts(transaction, 1);
  if (parts > partsMax) {
    const counted = `${parts} comparisons and operations at all levels`;
    throw new ApiError("BATCH_TOO_LARGE", `${counted} are above the limit of ${partsMax}`);
  }
  if (parts * parts > RANGE_WRITE_PAIRS_MAX) checkPairs(transaction);
  checkLevel(transaction, limits);
  return parts;
}

/**
 * Caps a transaction's write count × range operation count.
 * @throws ApiError BATCH_TOO_LARGE
 */
function checkPairs(transaction: ClientTransaction): void {
  const operations = allOperations(transaction);
  const writes = operations.filter(({ type }) => type === "put" || type === "delete").length;
  const ranges = operations.filter((one) => "range" in one && one.range.end !== null).length;
  if (writes * ranges <= RANGE_WRITE_PAIRS_MAX) return;
  const counted = `${ranges} operations on ranges times ${writes} writes`;
  throw new ApiError("BATCH_TOO_LARGE", `${counted} are above ${RANGE_WRITE_PAIRS_MAX}`);
}

/** How many of the ranges that a writing transaction compares may contain the same key. */
export const OVERLAPS_MAX = 8;

/**
 * Limits overlapping comparisons, because each member scans their ranges while other writes wait.
 * The state machine's key limit isn't enough: it can't count tombstones, which differ by member.
 * @throws ApiError RANGE_TOO_LARGE if more than `OVERLAPS_MAX` ranges overlap
 */
export function checkOverlaps(transaction: ClientTransaction): void {
  const ranges = allComparisons(transaction)
    .flatMap(({ range }) => (range.end === null || isEmptySpan(range) ? [] : range))
    .sort((one, other) => Buffer.compare(one.start, other.start));
  let open: readonly KeyRange[] = [];
  for (const range of ranges) {
    open = [...open.filter((earlier) => !endsBefore(earlier, range.start)), range];
    if (open.length <= OVERLAPS_MAX) continue;
    const limit = `at most ${OVERLAPS_MAX} ranges that contain the same key`;
    throw new ApiError("RANGE_TOO_LARGE", `a transaction that writes can compare ${limit}`);
  }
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
    (sum, one) => sum + (one.type === "transaction" ? countParts(one, depth + 1) : 0),
    (comparisons.length + operations.length) * Math.ceil(depth / LEVELS_PER_PART),
  );
}

function checkLevel(transaction: ClientTransaction, limits: LimitsConfig): void {
  for (const { range } of transaction.comparisons) checkRange(range, limits);
  for (const part of [transaction.comparisons, transaction.success, transaction.failure]) {
    if (part.length > limits.batchOperationsMax) throw batchTooLarge(limits.batchOperationsMax);
  }
  for (const branch of [transaction.success, transaction.failure]) {
    for (const operation of branch) checkOperation(operation, limits);
    if (branch.length > 1) checkDistinct(branch);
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

/** The keys that an operation may put or delete. Two deletes of one key don't conflict. */
interface Changes {
  readonly puts: readonly KeyRange[];
  readonly deletes: readonly KeyRange[];
}

/** Only one branch of a nested transaction runs, so its branches may change the same key. */
function changesOf(operation: ClientOperation): Changes {
  const puts: KeyRange[] = [];
  const deletes: KeyRange[] = [];
  for (const one of operation.type === "transaction" ? allOperations(operation) : [operation]) {
    if (one.type === "put") puts.push({ start: one.key, end: null });
    else if (one.type === "delete") deletes.push(one.range);
  }
  return { puts, deletes };
}

interface PlacedPut {
  readonly key: Uint8Array;
  /** The position of the put's operation in its branch. */
  readonly entry: number;
}

/** @throws ApiError DUPLICATE_KEY when two operations of a branch can change the same key */
function checkDistinct(branch: readonly ClientOperation[]): void {
  const changes = branch.map(changesOf);
  const puts: PlacedPut[] = changes
    .flatMap(({ puts }, entry) => puts.map(({ start }) => ({ key: start, entry })))
    .sort((one, other) => Buffer.compare(one.key, other.key) || one.entry - other.entry);
  /** For each put in key order, find the next put that belongs to a different operation. */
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
      if (found !== undefined && !endsBefore(range, found.key)) throw duplicate();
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

function duplicate(): ApiError {
  return new ApiError("DUPLICATE_KEY", "a key would be changed twice by one transaction");
}
