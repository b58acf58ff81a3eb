/**
 * The binary format of a command: what is proposed, stored in the log and applied. The header has
 * fixed offsets, so that a leader stamps its clock in place without decoding the rest.
 *
 *   0      feature version that a reader needs
 *   1      type of the command
 *   2–9    origin, u64 below 2^48
 *   10–17  sequence, u64
 *   18–25  leader's wall clock, ms since 1970, u64
 *   26–    the body, by type
 *
 * Input may come from a peer or a damaged disk: decoding throws only DecodeError. Its subclass
 * NewerVersionError means that the command is intact but needs a newer version.
 */

import {
  ByteReader,
  ByteWriter,
  bytes,
  DecodeError,
  type Format,
  list,
  struct,
  u64,
} from "../../codec/index.ts";
import { archiveStepFormat } from "../archive.ts";
import {
  checkFeatureVersion,
  readClusterSettings,
  writeClusterSettings,
} from "../cluster-settings.ts";
import { readReencrypt, reencryptBytes, writeReencrypt } from "../reencryption.ts";
import {
  type Command,
  type CommandHeader,
  type Condition,
  type DeleteOperation,
  type Growth,
  type PutOperation,
  type RetryableCommand,
  type Revision,
  toRevision,
} from "../types.ts";
import { MARK_BYTES, readMark, writeMark } from "./idempotency.ts";
import { importBytes, readImport, writeImport } from "./import.ts";
import {
  checkpointBytes,
  readCheckpoint,
  readExpiry,
  readGrant,
  readRevocation,
  writeCheckpoint,
  writeLeaseCommand,
} from "./lease.ts";
import { failureOf, numberOfFailure } from "./result.ts";
import { shardStepFormat } from "./shard.ts";
import { readFlag, readTransaction, transactionBytes, writeTransaction } from "./transaction.ts";

/** A condition is encoded as its type, followed by the revision if it has one. */
const CONDITION_BYTES_MAX = 9;

const CONDITION_NUMBERS = {
  none: 0,
  absent: 1,
  exists: 2,
  modRevision: 3,
} as const satisfies Record<Condition["type"], number>;

export function writeCondition(writer: ByteWriter, condition: Condition): void {
  writer.u8(CONDITION_NUMBERS[condition.type]);
  if (condition.type === "modRevision") writer.u64(condition.revision);
}

/** Decodes the condition of a put or a delete. @throws DecodeError */
function readCondition(reader: ByteReader): Condition {
  const number = reader.u8();
  switch (number) {
    case CONDITION_NUMBERS.none:
      return { type: "none" };
    case CONDITION_NUMBERS.absent:
      return { type: "absent" };
    case CONDITION_NUMBERS.exists:
      return { type: "exists" };
    case CONDITION_NUMBERS.modRevision:
      return { type: "modRevision", revision: toRevision(reader.u64()) };
    default:
      throw new DecodeError(`unknown condition ${number}`);
  }
}

/** These numbers are stored on disk and sent to peers. Never reuse or change one. */
const COMMAND_NUMBERS = {
  put: 1,
  /** A put with a lease, alone or in a batch. Other puts omit the lease's eight bytes. */
  leasedPut: 2,
  delete: 3,
  deleteRange: 4,
  batch: 5,
  compact: 6,
  verifyHash: 7,
  changeSettings: 8,
  grantLease: 9,
  revokeLease: 10,
  expireLease: 11,
  idempotent: 12,
  reject: 13,
  beginReencryption: 14,
  reencrypt: 15,
  transaction: 16,
  readOnlyTransaction: 17,
  checkpointLeases: 18,
  import: 19,
  shard: 20,
  /** An idempotent command that also names a key, so that its record can move between shards. */
  keyedIdempotent: 21,
  archive: 22,
  /** A quota limit (`growthMax`), followed by the command that it applies to. */
  limitedGrowth: 23,
} as const;

const growthFormat = list(struct<Growth>({ prefix: bytes, keys: u64, bytes: u64 }));

const RETRYABLE_TYPES: ReadonlySet<Command["type"]> = new Set<RetryableCommand["type"]>([
  "put",
  "delete",
  "deleteRange",
  "batch",
  "transaction",
  "readOnlyTransaction",
  "grantLease",
  "reject",
]);

/** Whether the command can have an idempotency mark. */
export function isRetryableCommand(command: Command): command is RetryableCommand {
  return RETRYABLE_TYPES.has(command.type);
}

export function numberOf(command: Command | PutOperation | DeleteOperation): number {
  if ("growthMax" in command) return COMMAND_NUMBERS.limitedGrowth;
  if (command.type === "idempotent" && command.mark.key !== undefined) {
    return COMMAND_NUMBERS.keyedIdempotent;
  }
  return command.type === "put" && command.lease !== undefined
    ? COMMAND_NUMBERS.leasedPut
    : COMMAND_NUMBERS[command.type];
}

/** The feature version that introduced each command. */
const FEATURE_VERSIONS = {
  put: 1,
  delete: 1,
  deleteRange: 1,
  batch: 1,
  compact: 1,
  verifyHash: 1,
  changeSettings: 1,
  grantLease: 1,
  revokeLease: 1,
  expireLease: 1,
  idempotent: 1,
  reject: 1,
  beginReencryption: 1,
  reencrypt: 1,
  transaction: 1,
  readOnlyTransaction: 1,
  checkpointLeases: 1,
  import: 1,
  shard: 1,
  archive: 1,
} as const satisfies Record<Command["type"], number>;

/** Returns the feature version that the cluster needs before a command may be proposed. */
export function neededFeatureVersion(command: Command): number {
  return command.type === "idempotent"
    ? Math.max(FEATURE_VERSIONS.idempotent, neededFeatureVersion(command.command))
    : FEATURE_VERSIONS[command.type];
}

const TIMESTAMP_OFFSET = 18;
const HEADER_BYTES = 26;
const ORIGIN_MAX = 2 ** 48 - 1;
const U32_MAX = 2 ** 32 - 1;
/** Minimum encoded size of an operation: its type, a key's length and one byte of key. */
const ITEM_BYTES_MIN = 6;
/** Encodes "keep the key's current lease". No real lease has this ID. */
const KEPT_LEASE = 0n;

function assertWithin(value: number, max: number, what: string): void {
  if (!Number.isSafeInteger(value) || value < 0 || value > max) {
    throw new RangeError(`${what} must be an integer from 0 to ${max}, got ${value}`);
  }
}

/**
 * Encodes a command for the log.
 * @throws RangeError for an empty key or a number outside of its field: a bug of the caller
 */
export function encodeCommand(header: CommandHeader, command: Command): Uint8Array {
  assertWithin(header.origin, ORIGIN_MAX, "origin");
  assertWithin(header.sequence, Number.MAX_SAFE_INTEGER, "sequence");
  assertWithin(header.timestampMs, Number.MAX_SAFE_INTEGER, "timestampMs");
  const writer = new ByteWriter(HEADER_BYTES + commandBytes(command), "pooled");
  writer.u8(neededFeatureVersion(command)).u8(numberOf(command));
  writer.u64(header.origin).u64(header.sequence).u64(header.timestampMs);
  writeBody(writer, command);
  return writer.finish();
}

/**
 * Decodes a command.
 * @throws DecodeError; NewerVersionError if the command needs a newer version
 */
export function decodeCommand(bytes: Uint8Array): {
  readonly header: CommandHeader;
  readonly command: Command;
} {
  const reader = new ByteReader(bytes);
  readVersion(reader);
  const number = reader.u8();
  const header = readHeaderFields(reader);
  const command = readBody(reader, number);
  reader.end();
  return { header, command };
}

/** The binary format of a command without its header. */
export const commandFormat: Format<Command> = {
  write: (writer, command) => writeBody(writer.u8(numberOf(command)), command),
  read: (reader) => readBody(reader, reader.u8()),
};

/** Decodes only a command's header. @throws DecodeError as decodeCommand */
export function readHeader(data: Uint8Array): CommandHeader {
  const reader = new ByteReader(data);
  readVersion(reader);
  reader.u8();
  return readHeaderFields(reader);
}

/**
 * Writes the leader's time into an encoded command in place. Call it only before the append.
 * @throws DecodeError when `data` is too short to be a command; NewerVersionError
 */
export function stampTimestamp(data: Uint8Array, timestampMs: number): void {
  assertWithin(timestampMs, Number.MAX_SAFE_INTEGER, "timestampMs");
  if (data.length < HEADER_BYTES) throw new DecodeError(`${data.length} bytes are no command`);
  checkVersion(data[0] ?? 0);
  const view = new DataView(data.buffer, data.byteOffset + TIMESTAMP_OFFSET, 8);
  view.setUint32(0, Math.floor(timestampMs / 2 ** 32));
  view.setUint32(4, timestampMs % 2 ** 32);
}

function readVersion(reader: ByteReader): void {
  checkVersion(reader.u8());
}

function checkVersion(needed: number): void {
  if (needed === 0) throw new DecodeError("no command has feature version 0");
  checkFeatureVersion(needed);
}

function readHeaderFields(reader: ByteReader): CommandHeader {
  const origin = reader.u64();
  if (origin > ORIGIN_MAX) throw new DecodeError(`origin ${origin} is above 2^48 - 1`);
  return { origin, sequence: reader.u64(), timestampMs: reader.u64() };
}

/** The estimated size of encoded settings. A good estimate avoids growing the buffer. */
const SETTINGS_BYTES = 128;

function operationBytes(operation: PutOperation | DeleteOperation): number {
  return 5 + operation.key.length + (operation.type === "put" ? 12 + operation.value.length : 0);
}

/** Estimates the encoded size of a command without its header. */
export function commandBytes(command: Command): number {
  switch (command.type) {
    case "put":
    case "delete":
      return CONDITION_BYTES_MAX + operationBytes(command);
    case "deleteRange":
      return 16 + command.start.length + command.end.length;
    case "batch":
      return command.operations.reduce((sum, operation) => sum + operationBytes(operation), 4);
    case "transaction":
      return 8 + transactionBytes(command);
    case "readOnlyTransaction":
      return 9;
    case "checkpointLeases":
      return checkpointBytes(command);
    case "compact":
      return 8;
    case "verifyHash":
      return 12;
    case "grantLease":
      return 24 + command.owner.length;
    case "revokeLease":
      return (command.prefixes ?? []).reduce((sum, { length }) => sum + 4 + length, 12);
    case "expireLease":
      return 24;
    case "idempotent":
      return MARK_BYTES + 5 + (command.mark.key?.length ?? 0) + commandBytes(command.command);
    case "reject":
      return 1;
    case "changeSettings":
    case "shard":
    case "archive":
      return SETTINGS_BYTES;
    case "beginReencryption":
      return 0;
    case "reencrypt":
      return reencryptBytes(command);
    case "import":
      return importBytes(command);
  }
}

function writeBody(writer: ByteWriter, command: Command): void {
  if (!("growthMax" in command)) {
    writeFields(writer, command);
    return;
  }
  const { growthMax = [], ...unlimited } = command;
  growthFormat.write(writer, growthMax);
  commandFormat.write(writer, unlimited);
}

function writeFields(writer: ByteWriter, command: Command): void {
  switch (command.type) {
    case "put":
      writeKey(writer, command.key);
      writeCondition(writer, command.condition);
      writeValue(writer, command);
      return;
    case "delete":
      writeKey(writer, command.key);
      writeCondition(writer, command.condition);
      return;
    case "deleteRange":
      assertWithin(command.keysMax, U32_MAX, "keysMax");
      assertWithin(command.bytesMax, U32_MAX, "bytesMax");
      writer.bytes(command.start).bytes(command.end).u32(command.keysMax).u32(command.bytesMax);
      return;
    case "batch":
      writer.u32(command.operations.length);
      for (const operation of command.operations) writeOperation(writer, operation);
      return;
    case "transaction":
      assertWithin(command.keysMax, U32_MAX, "keysMax");
      assertWithin(command.bytesMax, U32_MAX, "bytesMax");
      writeTransaction(writer.u32(command.keysMax).u32(command.bytesMax), command);
      return;
    case "readOnlyTransaction":
      writer.u64(command.revision).u8(Number(command.succeeded));
      return;
    case "checkpointLeases":
      writeCheckpoint(writer, command);
      return;
    case "compact":
      writer.u64(command.revision);
      return;
    case "verifyHash":
      assertWithin(command.index, Number.MAX_SAFE_INTEGER, "index");
      assertWithin(command.hash, U32_MAX, "hash");
      writer.u64(command.index).u32(command.hash);
      return;
    case "grantLease":
    case "revokeLease":
    case "expireLease":
      writeLeaseCommand(writer, command);
      return;
    case "idempotent":
      writeIdempotent(writer, command);
      return;
    case "reject":
      writer.u8(numberOfFailure(command.code));
      return;
    case "changeSettings":
      assertWithin(command.configurationIndex, Number.MAX_SAFE_INTEGER, "configurationIndex");
      writer.u64(command.configurationIndex);
      writeClusterSettings(writer, command.settings);
      return;
    case "beginReencryption":
      return;
    case "reencrypt":
      writeReencrypt(writer, command);
      return;
    case "import":
      writeImport(writer, command);
      return;
    case "archive":
      archiveStepFormat.write(writer, command.step);
      return;
    case "shard":
      shardStepFormat.write(writer, command.step);
  }
}

function writeIdempotent(
  writer: ByteWriter,
  { mark, command }: Extract<Command, { readonly type: "idempotent" }>,
): void {
  writeMark(writer, mark);
  if (mark.key !== undefined) writer.text(mark.key);
  commandFormat.write(writer, command);
}

function writeKey(writer: ByteWriter, key: Uint8Array): void {
  if (key.length === 0) throw new RangeError("a key must have at least one byte");
  writer.bytes(key);
}

function writeOperation(writer: ByteWriter, operation: PutOperation | DeleteOperation): void {
  writer.u8(numberOf(operation));
  writeKey(writer, operation.key);
  if (operation.type === "put") writeValue(writer, operation);
}

function writeValue(writer: ByteWriter, { lease, value }: PutOperation): void {
  if (lease !== undefined) writer.big64(lease === "kept" ? KEPT_LEASE : lease);
  writer.bytes(value);
}

function readBody(reader: ByteReader, number: number): Command {
  switch (number) {
    case COMMAND_NUMBERS.put: {
      const key = readKey(reader);
      const condition = readCondition(reader);
      return { type: "put", key, condition, value: reader.bytes() };
    }
    case COMMAND_NUMBERS.leasedPut: {
      const key = readKey(reader);
      const condition = readCondition(reader);
      return { type: "put", key, condition, lease: readLease(reader), value: reader.bytes() };
    }
    case COMMAND_NUMBERS.delete:
      return { type: "delete", key: readKey(reader), condition: readCondition(reader) };
    case COMMAND_NUMBERS.deleteRange: {
      const start = reader.bytes();
      const end = reader.bytes();
      return { type: "deleteRange", start, end, keysMax: reader.u32(), bytesMax: reader.u32() };
    }
    case COMMAND_NUMBERS.batch:
      return { type: "batch", operations: readOperations(reader) };
    case COMMAND_NUMBERS.transaction: {
      const limits = { keysMax: reader.u32(), bytesMax: reader.u32() };
      const { comparisons, success, failure } = readTransaction(reader);
      return { type: "transaction", comparisons, success, failure, ...limits };
    }
    case COMMAND_NUMBERS.readOnlyTransaction: {
      const revision = readRevision(reader);
      return { type: "readOnlyTransaction", revision, succeeded: readFlag(reader) };
    }
    case COMMAND_NUMBERS.checkpointLeases:
      return readCheckpoint(reader);
    case COMMAND_NUMBERS.compact:
      return { type: "compact", revision: readRevision(reader) };
    case COMMAND_NUMBERS.verifyHash:
      return { type: "verifyHash", index: reader.u64(), hash: reader.u32() };
    case COMMAND_NUMBERS.grantLease:
      return readGrant(reader);
    case COMMAND_NUMBERS.revokeLease:
      return readRevocation(reader);
    case COMMAND_NUMBERS.expireLease:
      return readExpiry(reader);
    case COMMAND_NUMBERS.idempotent:
    case COMMAND_NUMBERS.keyedIdempotent:
      return readIdempotent(reader, number === COMMAND_NUMBERS.keyedIdempotent);
    case COMMAND_NUMBERS.reject:
      return { type: "reject", code: failureOf(reader.u8()) };
    case COMMAND_NUMBERS.changeSettings: {
      const configurationIndex = reader.u64();
      return { type: "changeSettings", configurationIndex, settings: readClusterSettings(reader) };
    }
    case COMMAND_NUMBERS.beginReencryption:
      return { type: "beginReencryption" };
    case COMMAND_NUMBERS.reencrypt:
      return readReencrypt(reader);
    case COMMAND_NUMBERS.import:
      return readImport(reader);
    case COMMAND_NUMBERS.archive:
      return { type: "archive", step: archiveStepFormat.read(reader) };
    case COMMAND_NUMBERS.shard:
      return { type: "shard", step: shardStepFormat.read(reader) };
    case COMMAND_NUMBERS.limitedGrowth:
      return readLimitedGrowth(reader);
    default:
      throw new DecodeError(`unknown command type ${number}`);
  }
}

function readIdempotent(reader: ByteReader, hasKey: boolean): Command {
  const mark = hasKey ? { ...readMark(reader), key: reader.text() } : readMark(reader);
  const number = reader.u8();
  // Reject nesting before decoding, because deeply nested commands would overflow the stack.
  const { idempotent, keyedIdempotent } = COMMAND_NUMBERS;
  const command =
    number === idempotent || number === keyedIdempotent ? null : readBody(reader, number);
  if (command !== null && isRetryableCommand(command)) return { type: "idempotent", mark, command };
  throw new DecodeError(`command ${number} can't have an idempotency mark`);
}

function readLimitedGrowth(reader: ByteReader): Command {
  const growthMax = growthFormat.read(reader);
  const number = reader.u8();
  const { put, leasedPut, batch, transaction } = COMMAND_NUMBERS;
  // Check the type before decoding, because deeply nested commands would overflow the stack.
  const canGrow = [put, leasedPut, batch, transaction].some((one) => one === number);
  const command = canGrow ? readBody(reader, number) : null;
  if (command?.type === "put" || command?.type === "batch" || command?.type === "transaction") {
    return { ...command, growthMax };
  }
  throw new DecodeError(`command ${number} can't have a growth limit`);
}

function readKey(reader: ByteReader): Uint8Array {
  const key = reader.bytes();
  if (key.length === 0) throw new DecodeError(`empty key before byte ${reader.offset}`);
  return key;
}

function readRevision(reader: ByteReader): Revision {
  return toRevision(reader.u64());
}

function readLease(reader: ByteReader): bigint | "kept" {
  const lease = reader.big64();
  return lease === KEPT_LEASE ? "kept" : lease;
}

function readOperations(reader: ByteReader): readonly (PutOperation | DeleteOperation)[] {
  const count = reader.u32();
  // Check the count before allocating, so that a damaged one can't allocate gigabytes.
  if (count * ITEM_BYTES_MIN > reader.remaining) {
    throw new DecodeError(`${count} operations do not fit in ${reader.remaining} bytes`);
  }
  return Array.from({ length: count }, () => readOperation(reader));
}

function readOperation(reader: ByteReader): PutOperation | DeleteOperation {
  const number = reader.u8();
  const key = readKey(reader);
  switch (number) {
    case COMMAND_NUMBERS.put:
      return { type: "put", key, value: reader.bytes() };
    case COMMAND_NUMBERS.leasedPut:
      return { type: "put", key, lease: readLease(reader), value: reader.bytes() };
    case COMMAND_NUMBERS.delete:
      return { type: "delete", key };
    default:
      throw new DecodeError(`unknown operation ${number} in a batch`);
  }
}
