/**
 * Encodes a command's result as four numbers: its type, its revision, and two that depend on the
 * type. They are stored in idempotency records, so never reuse or change a type's number.
 */
import { DecodeError, type Format, oneOf } from "../../codec/index.ts";
import {
  type CommandFailure,
  type CommandResult,
  NO_LEASE,
  type Revision,
  toRevision,
} from "../types.ts";

/** The result types. Each is encoded as its index in this list. */
const TYPES: readonly CommandResult["type"][] = [
  "put",
  "deleted",
  "batch",
  "compacted",
  "verified",
  "settings",
  "failed",
  "granted",
  "repeated",
  "transaction",
  "checkpointed",
];
/** The failure codes. Each is encoded as its index in this list. */
const FAILURES: readonly CommandFailure[] = [
  "CONDITION_FAILED",
  "RANGE_TOO_LARGE",
  "DUPLICATE_KEY",
  "REVISION_COMPACTED",
  "REVISION_IN_FUTURE",
  "CONFLICT",
  "LEASE_EXISTS",
  "LEASE_NOT_FOUND",
  "LEASE_FULL",
  "TOO_MANY_LEASES",
  "SEALING_KEY_REPLACED",
  "QUOTA_EXCEEDED",
  "KEY_NOT_FOUND",
  "IMPORT_IN_PROGRESS",
  "IMPORT_CONFLICT",
  "IMPORT_INVALID",
  "WRONG_SHARD",
  "DEMOTED",
  "LOCKED",
];

export function isFailure(code: string): code is CommandFailure {
  return FAILURES.some((one) => one === code);
}

export const failureFormat: Format<CommandFailure> = oneOf(FAILURES);

/**
 * Returns the failure code that a number encodes.
 * @throws DecodeError if there is none
 */
function failureOf(number: number): CommandFailure {
  const code = FAILURES[number];
  if (code === undefined) throw new DecodeError(`no failure has the number ${number}`);
  return code;
}

export type ResultNumbers = readonly [
  type: number,
  revision: number,
  first: number,
  second: number,
];

/** The format of a result. Every result has the same size, so that a reader can skip it. */
export const resultFormat: Format<CommandResult> = {
  write: (writer, result) => {
    const [type, revision, first, second] = toNumbers(result);
    writer.u8(type).u64(revision).u64(first).u64(second);
  },
  read: (reader) => fromNumbers([reader.u8(), reader.u64(), reader.u64(), reader.u64()]),
};

export function toNumbers(result: CommandResult): ResultNumbers {
  const [first, second] = detailsOf(result);
  return [TYPES.indexOf(result.type), result.revision, first, second];
}

/** A JavaScript number holds 53 bits, so a 64-bit lease ID is split at this bit. */
const LOW_BITS = 53;

function highOf(lease: bigint): number {
  return Number(lease >> BigInt(LOW_BITS));
}

function lowOf(lease: bigint): number {
  return Number(BigInt.asUintN(LOW_BITS, lease));
}

function toLease(high: number, low: number): bigint {
  return (BigInt(high) << BigInt(LOW_BITS)) + BigInt(low);
}

function detailsOf(result: CommandResult): readonly [number, number] {
  switch (result.type) {
    case "put":
      return putDetails(result);
    case "deleted":
      return [result.count, 0];
    case "batch":
      return [result.puts, result.deletes];
    case "transaction":
      return [Number(result.succeeded), result.changes];
    case "compacted":
      return [result.compactRevision, 0];
    case "granted":
      return [highOf(result.lease), lowOf(result.lease)];
    case "verified":
    case "settings":
    case "checkpointed":
      return [0, 0];
    case "repeated":
      return [result.record, 0];
    case "failed":
      return [FAILURES.indexOf(result.code), result.current];
  }
}

/** Packs a put's result, which is its lease ID and whether it created the key, into two numbers. */
function putDetails({
  created,
  lease = NO_LEASE,
}: Extract<CommandResult, { readonly type: "put" }>): readonly [number, number] {
  const flag = created ? 1 : 0;
  return lease === NO_LEASE ? [flag, 0] : [2 * highOf(lease) + flag, lowOf(lease)];
}

function toPut(revision: Revision, first: number, second: number): CommandResult {
  const result = { type: "put", revision, created: first % 2 === 1 } as const;
  if (first < 2 && second === 0) return result;
  return { ...result, lease: toLease(Math.floor(first / 2), second) };
}

/**
 * Decodes a command's result from its four numbers.
 * @throws DecodeError if they're invalid
 */
export function fromNumbers([number, at, first, second]: ResultNumbers): CommandResult {
  const revision = toRevision(at);
  const type = TYPES[number];
  if (type === undefined) throw new DecodeError(`no command result has the number ${number}`);
  switch (type) {
    case "put":
      return toPut(revision, first, second);
    case "deleted":
      return { type, revision, count: first };
    case "batch":
      return { type, revision, puts: first, deletes: second };
    case "transaction":
      return { type, revision, succeeded: first === 1, changes: second };
    case "compacted":
      return { type, revision, compactRevision: toRevision(first) };
    case "granted":
      return { type, revision, lease: toLease(first, second) };
    case "verified":
    case "settings":
    case "checkpointed":
      return { type, revision };
    case "repeated":
      return { type, revision, record: first };
    case "failed":
      return { type, revision, code: failureOf(first), current: toRevision(second) };
  }
}
