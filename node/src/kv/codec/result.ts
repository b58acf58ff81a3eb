/**
 * Results of commands as four numbers each: type, revision, and two whose meaning depends on the
 * type. They are in idempotency records, so never reuse a number and never change one.
 */
import { DecodeError } from "../../codec/index.ts";
import {
  type CommandFailure,
  type CommandResult,
  NO_LEASE,
  type Revision,
  toRevision,
} from "../types.ts";

/** A type's number is its index in this list. */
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
/** As for types. */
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
];

export function isFailure(code: string): code is CommandFailure {
  return FAILURES.some((one) => one === code);
}

export function numberOfFailure(code: CommandFailure): number {
  return FAILURES.indexOf(code);
}

/** @throws DecodeError for a number that no failure has */
export function failureOf(number: number): CommandFailure {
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

export function toNumbers(result: CommandResult): ResultNumbers {
  const [first, second] = detailsOf(result);
  return [TYPES.indexOf(result.type), result.revision, first, second];
}

/** Numbers have 53 bits, leases 64. */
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
      return [numberOfFailure(result.code), result.current];
  }
}

/** The first number has the high bits of the lease, and whether the key was created. */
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

/** @throws DecodeError for numbers that no result has */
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
