/**
 * The binary format of a transaction in the log.
 *
 *   transaction  three lists, each a u32 count and its items: comparisons, success, failure
 *   range        start, then 0, or 1 and the end
 *   comparison   target u8, range, then operator u8 and operand i64 (u64 for a lease), or for a
 *                value: holds u8, keys u32, revision u64
 *   operation    type u8, then the fields of that type
 *
 * The numbers of targets, operators and types are their positions in the lists below. Never reuse
 * or change one.
 */
import { type ByteReader, type ByteWriter, DecodeError } from "../../codec/index.ts";
import { allComparisons, allOperations, TRANSACTION_DEPTH_MAX } from "../transaction-tree.ts";
import {
  type Comparison,
  type KeySpan,
  type Transaction,
  type TransactionOperation,
  type TransactionPut,
  toRevision,
} from "../types.ts";
import { failureOf, numberOfFailure } from "./result.ts";

const TARGETS = ["version", "createRevision", "modRevision", "lease", "value"] as const;
const OPERATORS = ["=", "!=", "<", ">"] as const;
const TYPES = ["put", "delete", "range", "transaction", "reject"] as const;

const PUT_FLAGS = {
  returnsPrevious: 1,
  mustExist: 2,
  keepsValue: 4,
  hasLease: 8,
  keepsLease: 16,
} as const;
const PUT_FLAGS_END = 32;

/** Upper bound on the size of a comparison or an operation, without its keys and value. */
const PART_BYTES_MAX = 26;
const LISTS_BYTES = 12;

function spanBytes({ start, end }: KeySpan): number {
  return start.length + (end?.length ?? 0);
}

/** Returns an upper bound on a transaction's encoded size, in bytes. */
export function transactionBytes(transaction: Transaction): number {
  let bytes = LISTS_BYTES;
  for (const { range } of allComparisons(transaction)) bytes += PART_BYTES_MAX + spanBytes(range);
  for (const one of allOperations(transaction)) {
    bytes += PART_BYTES_MAX;
    if (one.type === "put") bytes += one.key.length + one.value.length;
    else if ("range" in one) bytes += spanBytes(one.range);
  }
  return bytes;
}

/** Encodes a transaction. @throws RangeError for an empty key, which is a bug of the caller */
export function writeTransaction(writer: ByteWriter, transaction: Transaction): void {
  writer.u32(transaction.comparisons.length);
  for (const comparison of transaction.comparisons) writeComparison(writer, comparison);
  for (const branch of [transaction.success, transaction.failure]) {
    writer.u32(branch.length);
    for (const operation of branch) writeOperation(writer, operation);
  }
}

/** Decodes a transaction, including nested ones. @throws DecodeError */
export function readTransaction(reader: ByteReader, depth = 1): Transaction {
  if (depth > TRANSACTION_DEPTH_MAX) throw new DecodeError("transactions are nested too deeply");
  return {
    comparisons: readList(reader, () => readComparison(reader)),
    success: readList(reader, () => readOperation(reader, depth)),
    failure: readList(reader, () => readOperation(reader, depth)),
  };
}

function writeSpan(writer: ByteWriter, { start, end }: KeySpan): void {
  writer.bytes(start).u8(Number(end !== null));
  if (end !== null) writer.bytes(end);
}

function writeComparison(writer: ByteWriter, comparison: Comparison): void {
  writer.u8(TARGETS.indexOf(comparison.target));
  writeSpan(writer, comparison.range);
  if (comparison.target === "value") {
    writer.u8(Number(comparison.holds)).u32(comparison.keys).u64(comparison.revision);
    return;
  }
  const { target, operator, operand } = comparison;
  // Revisions and versions are safe integers, so clamping the operand doesn't change the result.
  const clamped = target === "lease" ? operand : Math.max(-1, Math.min(Number(operand), 2 ** 53));
  writer.u8(OPERATORS.indexOf(operator)).big64(BigInt.asUintN(64, BigInt(clamped)));
}

function writeOperation(writer: ByteWriter, operation: TransactionOperation): void {
  writer.u8(TYPES.indexOf(operation.type));
  switch (operation.type) {
    case "put":
      writePut(writer, operation);
      return;
    case "delete":
      writeSpan(writer, operation.range);
      writer.u8(Number(operation.returnsPrevious));
      return;
    case "range":
      writer.u64(operation.revision);
      return;
    case "transaction":
      writeTransaction(writer, operation);
      return;
    case "reject":
      writer.u8(numberOfFailure(operation.code));
      return;
  }
}

function writePut(writer: ByteWriter, put: TransactionPut): void {
  const { key, value, lease, valueRevision = 0 } = put;
  if (key.length === 0) throw new RangeError("a key must have at least one byte");
  const flags =
    (put.returnsPrevious ? PUT_FLAGS.returnsPrevious : 0) |
    (put.mustExist ? PUT_FLAGS.mustExist : 0) |
    (put.keepsValue ? PUT_FLAGS.keepsValue : 0) |
    (typeof lease === "bigint" ? PUT_FLAGS.hasLease : 0) |
    (lease === "kept" ? PUT_FLAGS.keepsLease : 0);
  writer.u8(flags).bytes(key).bytes(value);
  if (typeof lease === "bigint") writer.big64(lease);
  if (put.keepsValue) writer.u64(valueRevision);
}

/** Decodes a list. A damaged count is harmless, because the input runs out first. */
function readList<T>(reader: ByteReader, readOne: () => T): readonly T[] {
  const list: T[] = [];
  for (let left = reader.u32(); left > 0; left -= 1) list.push(readOne());
  return list;
}

function readName<T>(reader: ByteReader, names: readonly T[]): T {
  const number = reader.u8();
  const name = names[number];
  if (name === undefined) throw new DecodeError(`${number} is none of ${names.join(", ")}`);
  return name;
}

export function readFlag(reader: ByteReader): boolean {
  return readName(reader, [false, true]);
}

function readSpan(reader: ByteReader): KeySpan {
  return {
    start: reader.bytes(),
    end: readFlag(reader) ? reader.bytes() : null,
  };
}

function readComparison(reader: ByteReader): Comparison {
  const target = readName(reader, TARGETS);
  const range = readSpan(reader);
  if (target === "value") {
    const holds = readFlag(reader);
    return { target, range, holds, keys: reader.u32(), revision: toRevision(reader.u64()) };
  }
  const operator = readName(reader, OPERATORS);
  const bits = reader.big64();
  const operand = target === "lease" ? bits : Number(BigInt.asIntN(64, bits));
  return { target, range, operator, operand };
}

function readOperation(reader: ByteReader, depth: number): TransactionOperation {
  const type = readName(reader, TYPES);
  switch (type) {
    case "put":
      return readPut(reader);
    case "delete":
      return { type, range: readSpan(reader), returnsPrevious: readFlag(reader) };
    case "range":
      return { type, revision: toRevision(reader.u64()) };
    case "transaction":
      return { type, ...readTransaction(reader, depth + 1) };
    case "reject":
      return { type, code: failureOf(reader.u8()) };
  }
}

function readPut(reader: ByteReader): TransactionPut {
  const flags = reader.u8();
  const key = reader.bytes();
  if (key.length === 0) throw new DecodeError(`empty key before byte ${reader.offset}`);
  if (flags === 0) return { type: "put", key, value: reader.bytes(), returnsPrevious: false };
  const has = (name: keyof typeof PUT_FLAGS): boolean => (flags & PUT_FLAGS[name]) !== 0;
  if (flags >= PUT_FLAGS_END || (has("hasLease") && has("keepsLease"))) {
    throw new DecodeError(`a put with the flags ${flags}`);
  }
  return {
    type: "put",
    key,
    value: reader.bytes(),
    returnsPrevious: has("returnsPrevious"),
    ...(has("hasLease") && { lease: reader.big64() }),
    ...(has("keepsLease") && { lease: "kept" }),
    ...(has("mustExist") && { mustExist: true }),
    ...(has("keepsValue") && { keepsValue: true, valueRevision: toRevision(reader.u64()) }),
  };
}
