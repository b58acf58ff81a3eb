/**
 * The writes of clients: their permissions, size limits, encryption and errors. A new kind of write
 * must be added to every function here.
 */
import type { LimitsConfig } from "../../config/index.ts";
import type {
  Command,
  CommandFailure,
  CommandResult,
  DeleteOperation,
  PutOperation,
} from "../../kv/index.ts";
import type { ReadFailure } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import type { KeyRange, Permission } from "../authorization.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import type { Sealer } from "../sealer.ts";
import { checkKey, checkKeyLength, checkValue } from "./sizes.ts";

type WriteType = "put" | "delete" | "deleteRange" | "batch" | "compact";

/** A client's write command, before its values are encrypted. */
export type Write = Extract<Command, { readonly type: WriteType }>;

const resultTypes = {
  put: "put",
  delete: "deleted",
  deleteRange: "deleted",
  batch: "batch",
  compact: "compacted",
} as const;

/** The result of a successful write. */
export type ResultOf<T extends WriteType> = Extract<
  CommandResult,
  { readonly type: (typeof resultTypes)[T] }
>;

export function isResultOf<T extends WriteType>(
  type: T,
  result: CommandResult,
): result is ResultOf<T> {
  return result.type === resultTypes[type];
}

function one(key: Uint8Array): KeyRange {
  return { start: key, end: null };
}

/** The permissions that a write requires. */
export function permissionsFor(write: Write): readonly Permission[] {
  switch (write.type) {
    case "put":
    case "delete":
      return [{ verb: "write", ranges: [one(write.key)] }];
    case "deleteRange":
      return [{ verb: "write", ranges: [{ start: write.start, end: write.end }] }];
    case "batch":
      return [{ verb: "write", ranges: write.operations.map(({ key }) => one(key)) }];
    case "compact":
      return [{ verb: "admin", ranges: [] }];
  }
}

const noLeases: readonly LeaseUse[] = [];

/** The leases that a write attaches keys to. */
export function leasesOf(write: Write): readonly LeaseUse[] {
  if (write.type === "put") return leasesOfOne(write);
  return write.type === "batch" ? write.operations.flatMap(leasesOfOne) : noLeases;
}

export function leasesOfOne(operation: PutOperation | DeleteOperation): readonly LeaseUse[] {
  return operation.type === "put" && typeof operation.lease === "bigint"
    ? [{ lease: operation.lease, key: operation.key }]
    : noLeases;
}

type Batch = Extract<Write, { readonly type: "batch" }>;

/** Returns the command to propose for a write, with its value encrypted and bound to its key. */
export function seal(write: Exclude<Write, Batch>, sealer: Sealer): Command {
  return write.type === "put" ? { ...write, value: sealer.seal(write.key, write.value) } : write;
}

/** Encrypts a batch in time slices: a large one would block the event loop. */
export async function sealBatch(batch: Batch, sealer: Sealer, tasks: TaskQueue): Promise<Command> {
  const operations = await tasks.map(batch.operations, (operation) =>
    operation.type === "put"
      ? { ...operation, value: sealer.seal(operation.key, operation.value) }
      : operation,
  );
  return { ...batch, operations };
}

/** @throws ApiError INVALID_KEY, KEY_TOO_LARGE, VALUE_TOO_LARGE, BATCH_TOO_LARGE */
export function checkSizes(write: Write, limits: LimitsConfig): void {
  switch (write.type) {
    case "put":
      checkKey(write.key, limits);
      checkValue(write.value, limits);
      break;
    case "delete":
      checkKey(write.key, limits);
      break;
    case "deleteRange":
      checkKeyLength(write.start, limits);
      checkKeyLength(write.end, limits);
      break;
    case "batch":
      if (write.operations.length > limits.batchOperationsMax)
        throw batchTooLarge(limits.batchOperationsMax);
      for (const operation of write.operations) {
        checkKey(operation.key, limits);
        if (operation.type === "put") checkValue(operation.value, limits);
      }
      break;
    case "compact":
      break;
  }
}

/** The error for a batch with more than `operationsMax` operations. */
export function batchTooLarge(operationsMax: number): ApiError {
  return new ApiError("BATCH_TOO_LARGE", `more operations than the limit of ${operationsMax}`);
}

const DETAILS = {
  KEY_NOT_FOUND: "a put keeps the value or lease of a missing key",
  LEASE_EXISTS: "a lease with this ID already exists",
  LEASE_NOT_FOUND: "the lease doesn't exist, has expired or was revoked",
  LEASE_FULL: "the lease already has the maximum number of keys",
  TOO_MANY_LEASES: "the cluster has as many leases as limits.leasesMax allows",
  QUOTA_EXCEEDED: "the request was rejected before, because of a quota",
  DEMOTED: "the store was demoted, and is read-only",
  IMPORT_IN_PROGRESS: "an import from etcd is unfinished: finish or abandon it",
  IMPORT_CONFLICT: "another import or another client has written to the store",
  DUPLICATE_KEY: "two operations name the same key",
} as const;

/** A lease that a request uses, and the key that the request attaches to it, if any. */
export interface LeaseUse {
  readonly lease: bigint;
  readonly key?: Uint8Array;
}

/**
 * Converts a failure of the state machine or the reader to its API error.
 * @param current for CONDITION_FAILED: the key's modRevision, 0 if it doesn't exist
 */
export function rejectionOf(
  code: CommandFailure | ReadFailure,
  revision: number,
  current: number = revision,
): ApiError {
  switch (code) {
    case "CONDITION_FAILED": {
      const now = current === 0 ? "the key does not exist" : `the key has modRevision ${current}`;
      return new ApiError(code, `the condition did not hold: ${now}`, { revision: current });
    }
    case "RANGE_TOO_LARGE": {
      const limit =
        "limits.rangeDeleteKeysMax, a sixteenth of the node's memory, or 50,000 comparisons";
      return new ApiError(
        code,
        `the keys to delete or compare exceed ${limit}; nothing was changed`,
      );
    }
    case "CONFLICT":
      return new ApiError(
        "OVERLOADED",
        "other writes kept changing the values that this write compares or replaces",
      );
    case "SEALING_KEY_REPLACED": {
      const why = "the cluster has replaced the key that the value was encrypted with";
      return new ApiError("SEALING_KEY_MISSING", `${why}; nothing was changed`);
    }
    case "IMPORT_INVALID":
      return new ApiError(code, `the changes don't follow from the store's revision ${revision}`);
    case "LOCKED":
      return new ApiError(
        "OVERLOADED",
        "other transactions kept the key locked; nothing was changed",
      );
    case "WRONG_SHARD":
      return new ApiError("SHARD_UNAVAILABLE", "the key is on a shard that this node can't reach");
    case "REVISION_COMPACTED":
      return new ApiError(code, "the requested revision has been compacted", { revision });
    case "REVISION_IN_FUTURE":
      return new ApiError(code, `the store is at revision ${revision}`, { revision });
    default:
      return new ApiError(code, DETAILS[code]);
  }
}
