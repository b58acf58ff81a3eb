/**
 * The number of each command, and the feature version that introduced it. A command that some
 * member can't read must never get into the log.
 */
import type { Command, DeleteOperation, OnceCommand, PutOperation } from "../types.ts";

/** Numbers on disk and wire: never reuse one, never change one. */
export const COMMAND_NUMBERS = {
  put: 1,
  /** A put that names a lease, also in a batch. Other puts save the lease's eight bytes. */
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
  once: 12,
  reject: 13,
  beginReencryption: 14,
  reencrypt: 15,
  transaction: 16,
  readOnlyTransaction: 17,
  checkpointLeases: 18,
} as const;

const ONCE_TYPES: ReadonlySet<Command["type"]> = new Set<OnceCommand["type"]>([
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
export function isOnceCommand(command: Command): command is OnceCommand {
  return ONCE_TYPES.has(command.type);
}

export function numberOf(command: Command | PutOperation | DeleteOperation): number {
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
  once: 1,
  reject: 1,
  beginReencryption: 1,
  reencrypt: 1,
  transaction: 1,
  readOnlyTransaction: 1,
  checkpointLeases: 1,
} as const satisfies Record<Command["type"], number>;

/** A command may be proposed once the cluster's feature version is at least this. */
export function neededFeatureVersion(command: Command): number {
  return command.type === "once"
    ? Math.max(FEATURE_VERSIONS.once, neededFeatureVersion(command.command))
    : FEATURE_VERSIONS[command.type];
}
