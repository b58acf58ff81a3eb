/**
 * The errors of the MVCC store and the storage layer. Each message names the file and what an
 * operator can do. Never catch and ignore one: the process must not keep writing afterwards.
 */
import { DecodeError, NewerVersionError } from "../codec/index.ts";
import { RAFT_GROUP } from "../raft/index.ts";

/** The kinds of storage error. The kind decides the process's exit code and last log line. */
export type StorageErrorCode =
  /** Data on disk is damaged. The message names the file and, if known, the offset. */
  | "CORRUPT"
  /** The disk is full (ENOSPC), or its quota is exceeded (EDQUOT). */
  | "DISK_FULL"
  /** Any other failure of a system call. */
  | "IO"
  /** A read arrived after the state was closed. The data is fine. */
  | "CLOSED"
  /** Another process works on the same data directory. */
  | "LOCKED"
  /** The directory contains files that KVCluster didn't write. */
  | "FOREIGN_DIRECTORY"
  /** The data belongs to another node or cluster than the configuration says. */
  | "WRONG_IDENTITY"
  /** The data's format is too old for this version. */
  | "UNSUPPORTED_FORMAT"
  /** A newer version wrote the data. It is intact and must not be changed. */
  | "NEWER_VERSION"
  /** The data directory holds no data from which a cluster could be recovered. */
  | "NO_DATA"
  /** A bootstrap or join was attempted on a data directory that already has an identity. */
  | "ALREADY_BOOTSTRAPPED";

/** A failure to read or write the data directory. */
export class StorageError extends Error {
  override readonly name = "StorageError";
  readonly code: StorageErrorCode;
  constructor(code: StorageErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

const ADVICE = "remove the member, delete its data and add it again";

/**
 * Creates a CORRUPT error.
 * @param where the file, and the offset if it is known
 */
export function corrupt(where: string, what: string, cause?: unknown): StorageError {
  return new StorageError(
    "CORRUPT",
    `${where}: ${what}; ${ADVICE}`,
    cause === undefined ? undefined : { cause },
  );
}

/** Replaces the repair advice in a CORRUPT error's message, for callers that aren't a node. */
export function withAdvice(error: unknown, advice: string): unknown {
  return error instanceof StorageError && error.code === "CORRUPT"
    ? new StorageError("CORRUPT", error.message.replace(ADVICE, advice), { cause: error })
    : error;
}

/**
 * Creates a NEWER_VERSION error.
 * @param where the file or log entry
 * @param cause names the version that is needed
 */
export function newerVersion(where: string, cause: NewerVersionError): StorageError {
  return new StorageError("NEWER_VERSION", `${where} ${cause.message}`, { cause });
}

/** A file, the name of its format, the version in the file, and the supported version. */
export interface UnknownFormat {
  readonly path: string;
  readonly what: string;
  readonly found: number;
  readonly known: number;
}

/** Returns NEWER_VERSION or UNSUPPORTED_FORMAT. A newer format is no reason to discard data. */
export function unknownFormat({ path, what, found, known }: UnknownFormat): StorageError {
  if (found > known) return newerVersion(path, new NewerVersionError(what, found, known));
  const message =
    `${path} has ${what} ${found}, but this version reads only ${what} ${known}: use ` +
    "the version that wrote it, or another directory";
  return new StorageError("UNSUPPORTED_FORMAT", message);
}

/**
 * Checks a file's Raft group.
 * @throws StorageError NEWER_VERSION for an unknown group
 */
export function checkGroup(path: string, group: number): void {
  if (group === RAFT_GROUP) return;
  const message = `${path} belongs to unsupported Raft group ${group} (expected ${RAFT_GROUP})`;
  throw new StorageError("NEWER_VERSION", `${message}: upgrade this node`);
}

const DISK_FULL_CODES: readonly string[] = ["ENOSPC", "EDQUOT"];

function systemCode(cause: unknown): string {
  return cause instanceof Error && "code" in cause && typeof cause.code === "string"
    ? cause.code
    : "";
}

/**
 * Wraps the failure of a system call.
 * @param attempted for example `write 512 bytes to <path>`
 */
export function ioError(attempted: string, cause: unknown): StorageError {
  const code = systemCode(cause);
  if (DISK_FULL_CODES.includes(code)) {
    return new StorageError(
      "DISK_FULL",
      `disk full (${code}): could not ${attempted}; free space or expand the volume, then restart`,
      { cause },
    );
  }
  const detail = cause instanceof Error ? cause.message : String(cause);
  return new StorageError("IO", `could not ${attempted}: ${detail}`, { cause });
}

/** A StorageError as a plain value, which can be sent to another thread. */
export interface ErrorMessage {
  readonly code: StorageErrorCode;
  readonly message: string;
  readonly stack: string;
}

/** Serializes an error. Anything but a StorageError gets the code IO. */
export function toErrorMessage(error: unknown): ErrorMessage {
  const stack = error instanceof Error ? (error.stack ?? "") : "";
  if (error instanceof StorageError) return { code: error.code, message: error.message, stack };
  return { code: "IO", message: error instanceof Error ? error.message : String(error), stack };
}

/** Restores an error that `toErrorMessage` serialized. */
export function fromErrorMessage(message: ErrorMessage): StorageError {
  return new StorageError(message.code, message.message, { cause: new Error(message.stack) });
}

const KEY_BYTES_SHOWN = 64;

/** Formats a stored key in hexadecimal, because keys may contain any bytes. */
export function showKey(key: Uint8Array): string {
  const shown = Buffer.from(key.subarray(0, KEY_BYTES_SHOWN)).toString("hex");
  return key.length > KEY_BYTES_SHOWN ? `${shown}…` : shown;
}

/**
 * Decodes a stored row. A row that can't be decoded is corruption, and is never replaced by a
 * default.
 * @throws StorageError CORRUPT with the directory and the key; NEWER_VERSION
 */
export function decodeRow<T>(
  location: { readonly path: string; readonly key: Uint8Array },
  value: Uint8Array,
  decode: (bytes: Uint8Array) => T,
): T {
  try {
    return decode(value);
  } catch (cause) {
    if (cause instanceof NewerVersionError) throw newerVersion(location.path, cause);
    if (!(cause instanceof DecodeError)) throw cause;
    throw corrupt(
      location.path,
      `row ${showKey(location.key)} can't be decoded: ${cause.message}`,
      cause,
    );
  }
}
