/**
 * The binary format of a command: what is proposed, stored in the log and applied. The header has
 * fixed offsets, so that a leader stamps its clock in place without decoding the rest.
 *
 *   0      feature version that a reader needs
 *   1–8    origin, u64 below 2^48
 *   9–16   sequence, u64
 *   17–24  leader's wall clock, ms since 1970, u64
 *   25–    the command's type and fields
 *
 * Input may come from a peer or a damaged disk: decoding throws only DecodeError. Its subclass
 * NewerVersionError means that the command is intact but needs a newer version.
 */

import {
  addedBefore,
  ByteReader,
  ByteWriter,
  big64,
  bytes,
  checked,
  DecodeError,
  type Format,
  flag,
  list,
  or,
  struct,
  text,
  u32,
  u64,
  union,
} from "../../codec/index.ts";
import { partBytes } from "../apply/prepared.ts";
import { archiveStepFormat } from "../archive.ts";
import { checkFeatureVersion } from "../cluster-settings.ts";
import { unstamped } from "../shard/ledger.ts";
import type {
  Command,
  CommandHeader,
  Condition,
  DeleteOperation,
  Growth,
  LeaseRef,
  PutOperation,
  ReencryptedValue,
  RetryableCommand,
  StampedCommand,
} from "../types.ts";
import { key, leaseOfPut, revision } from "./fields.ts";
import { markFormat } from "./idempotency.ts";
import { importStepFormat } from "./import.ts";
import { shardStepFormat, stampFormat } from "./ledger.ts";
import { writeU64 } from "./record.ts";
import { failureFormat } from "./result.ts";
import { settingsChangeFormat } from "./settings.ts";
import { intervalFormat } from "./shard.ts";
import { transactionBytes, transactionFields } from "./transaction.ts";

const condition = union<Condition>({ none: {}, absent: {}, exists: {}, modRevision: { revision } });
const put = { key, lease: leaseOfPut, value: bytes };
const operations = list(union<PutOperation | DeleteOperation>({ put, delete: { key } }));
const limits = { keysMax: u32, bytesMax: u32 };
const growthMax = or(list(struct<Growth>({ prefix: bytes, keys: u64, bytes: u64 })), undefined);
const leases = list(struct<LeaseRef>({ lease: big64, grantedAt: u64 }));
const leaseGuards = addedBefore(leases);

const retryable = {
  put: { ...put, condition, leaseGuards, growthMax },
  delete: { key, condition },
  deleteRange: { start: bytes, end: bytes, ...limits },
  batch: { operations, leaseGuards, growthMax },
  transaction: { ...limits, ...transactionFields(), leaseGuards, growthMax },
  readOnlyTransaction: { revision, succeeded: flag },
  grantLease: { lease: big64, ttlMs: u64, owner: text, leasesMax: u32 },
  reject: { code: failureFormat },
};

const idempotent = { mark: markFormat, command: union<RetryableCommand>(retryable) };
const compact = { revision };
const shard = { step: shardStepFormat };

/** The binary format of a command without its header. A command's number is its position here. */
export const commandFormat: Format<Command> = union<Command>({
  ...retryable,
  idempotent,
  revokeLease: { lease: big64, intervals: or(list(intervalFormat), undefined) },
  expireLease: { lease: big64, term: u64, grantedAt: u64 },
  checkpointLeases: { term: u64, clockMs: u64, idle: leases, renewed: leases },
  compact,
  verifyHash: { index: u64, hash: u32 },
  changeSettings: { configurationIndex: u64, settings: settingsChangeFormat },
  beginReencryption: {},
  reencrypt: {
    startedAt: u64,
    keys: u32,
    from: bytes,
    next: or(bytes, null),
    values: list(struct<ReencryptedValue>({ key, modRevision: revision, value: bytes })),
  },
  import: { run: text, sequence: u64, step: importStepFormat },
  shard,
  archive: { step: archiveStepFormat },
  stamped: {
    stamp: stampFormat,
    command: union<StampedCommand>({ ...retryable, idempotent, compact, shard }),
  },
  setUsers: { version: u64, sealed: bytes, isResealed: flag },
});

/** Whether the command may carry an idempotency key, which makes it safe to retry. */
export function isRetryableCommand(command: Command): command is RetryableCommand {
  return command.type in retryable;
}

/** Whether a command can have a stamp. */
export function isStampable(command: Command): command is StampedCommand {
  const { type } = command;
  return type in retryable || type === "idempotent" || type === "compact" || type === "shard";
}

/** The feature version that introduced each command. A new command doesn't compile without one. */
const FEATURE_VERSIONS: Record<Exclude<Command["type"], "idempotent" | "stamped">, number> = {
  put: 1,
  delete: 1,
  deleteRange: 1,
  batch: 1,
  transaction: 1,
  readOnlyTransaction: 1,
  grantLease: 1,
  reject: 1,
  revokeLease: 1,
  expireLease: 1,
  checkpointLeases: 1,
  compact: 1,
  verifyHash: 1,
  changeSettings: 1,
  beginReencryption: 1,
  reencrypt: 1,
  import: 1,
  shard: 1,
  archive: 1,
  setUsers: 1,
};

const STEPS_OF_VERSION_2: readonly string[] = ["absent", "lockLease", "revoke"];

/** Returns the feature version that the cluster needs before a command may be proposed. */
export function neededFeatureVersion(command: Command): number {
  const plain = unstamped(command);
  if (plain.type === "shard" && STEPS_OF_VERSION_2.includes(plain.step.type)) return 2;
  const inner = plain.type === "idempotent" ? plain.command : plain;
  return "leaseGuards" in inner && inner.leaseGuards ? 2 : FEATURE_VERSIONS[inner.type];
}

const TIMESTAMP_OFFSET = 17;
const HEADER_BYTES = 25;

const headerFormat = struct<CommandHeader>({
  origin: checked(u64, (origin) => origin < 2 ** 48, "an origin must be below 2^48"),
  sequence: u64,
  timestampMs: u64,
});

/**
 * Encodes a command for the log.
 * @throws RangeError for an empty key or a number outside of its field: a bug of the caller
 */
export function encodeCommand(header: CommandHeader, command: Command): Uint8Array {
  const writer = new ByteWriter(HEADER_BYTES + commandBytes(command), "pooled");
  headerFormat.write(writer.u8(neededFeatureVersion(command)), header);
  commandFormat.write(writer, command);
  return writer.finish();
}

/**
 * Decodes a command.
 * @throws DecodeError; NewerVersionError if the command needs a newer version
 */
export function decodeCommand(data: Uint8Array): {
  readonly header: CommandHeader;
  readonly command: Command;
} {
  const reader = new ByteReader(data);
  checkVersion(reader.u8());
  const header = headerFormat.read(reader);
  const command = commandFormat.read(reader);
  reader.end();
  return { header, command };
}

/**
 * Decodes only a command's header.
 * @throws DecodeError as decodeCommand
 */
export function readHeader(data: Uint8Array): CommandHeader {
  const reader = new ByteReader(data);
  checkVersion(reader.u8());
  return headerFormat.read(reader);
}

/**
 * Writes the leader's time into an encoded command in place. Call it only before the append.
 * @throws DecodeError when `data` is too short to be a command; NewerVersionError
 */
export function stampTimestamp(data: Uint8Array, timestampMs: number): void {
  if (!Number.isSafeInteger(timestampMs) || timestampMs < 0)
    throw new RangeError(`timestampMs must be a safe integer of at least 0, got ${timestampMs}`);
  if (data.length <= HEADER_BYTES) throw new DecodeError(`${data.length} bytes are no command`);
  checkVersion(data[0] ?? 0);
  writeU64(new DataView(data.buffer, data.byteOffset), TIMESTAMP_OFFSET, timestampMs);
}

function checkVersion(needed: number): void {
  if (needed === 0) throw new DecodeError("no command has feature version 0");
  checkFeatureVersion(needed);
}

/** The estimated size of a command's fields, other than its keys and values. */
const FIELDS_BYTES = 48;

function operationBytes(operation: PutOperation | DeleteOperation): number {
  return 5 + operation.key.length + (operation.type === "put" ? 13 + operation.value.length : 0);
}

function rowsBytes(rows: readonly Pick<PutOperation, "key" | "value">[]): number {
  return rows.reduce((sum, row) => sum + 40 + row.key.length + row.value.length, 256);
}

/** Estimates the encoded size of a command without its header. */
export function commandBytes(command: Command): number {
  switch (command.type) {
    case "put":
    case "delete":
      return 10 + operationBytes(command);
    case "deleteRange":
      return 17 + command.start.length + command.end.length;
    case "batch":
      return command.operations.reduce((sum, operation) => sum + operationBytes(operation), 6);
    case "transaction":
      return 10 + transactionBytes(command);
    case "grantLease":
      return FIELDS_BYTES + command.owner.length;
    case "revokeLease":
      return (command.intervals ?? []).reduce(
        (sum, { start, end }) => sum + 8 + start.length + end.length,
        FIELDS_BYTES,
      );
    case "idempotent":
      return FIELDS_BYTES + (command.mark.key?.length ?? 0) + commandBytes(command.command);
    case "stamped":
      return FIELDS_BYTES + commandBytes(command.command);
    case "shard":
      return FIELDS_BYTES + ("part" in command.step ? partBytes(command.step.part) : 0);
    case "setUsers":
      return FIELDS_BYTES + command.sealed.length;
    case "reencrypt":
      return rowsBytes(command.values);
    case "import":
      return rowsBytes("changes" in command.step ? command.step.changes : []);
    default:
      return FIELDS_BYTES;
  }
}
