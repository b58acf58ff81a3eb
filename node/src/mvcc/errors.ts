/**
 * The errors of the storage layer. Each names the file and says what an operator can do about it;
 * none of them may be caught and dropped: after one of them this process must not go on writing.
 */
import { DecodeError, NewerVersionError } from "../codec/index.ts";
import { RAFT_GROUP } from "../raft/index.ts";

/**
 * Reading what the state store wrote. A row that does not decode is corruption of this replica's
 * disk: it is told with the directory and the key, and never becomes wrong data or a default.
 */
const KEY_BYTES_SHOWN = 64;

/** Hexadecimal digits of a stored key: keys may be any bytes, and logs must stay readable. */
export function showKey(key: Uint8Array): string {
  const shown = Buffer.from(key.subarray(0, KEY_BYTES_SHOWN)).toString("hex");
  return key.length > KEY_BYTES_SHOWN ? `${shown}…` : shown;
}

/**
 * Runs a decoder on the row at `key`.
 * @throws StorageError CORRUPT, naming the directory and the key, when it rejects; NEWER_VERSION
 */
export function decodeRow<T>(
  place: { readonly path: string; readonly key: Uint8Array },
  value: Uint8Array,
  decode: (bytes: Uint8Array) => T,
): T {
  try {
    return decode(value);
  } catch (cause) {
    if (cause instanceof NewerVersionError) throw newerVersion(place.path, cause);
    if (!(cause instanceof DecodeError)) throw cause;
    throw corrupt(place.path, `row ${showKey(place.key)} does not decode: ${cause.message}`, cause);
  }
}

/** What went wrong, for the composition root's exit code and log line. */
export type StorageErrorCode =
  /** Bytes on the disk are not what was written; the message names file and offset. */
  | "CORRUPT"
  /** ENOSPC or EDQUOT. */
  | "DISK_FULL"
  /** Any other failure of a system call. */
  | "IO"
  /** A read came when the state was closed already: nothing is wrong with it. */
  | "CLOSED"
  /** Another process works on the same data directory. */
  | "LOCKED"
  /** The directory holds files that are not ours. */
  | "FOREIGN_DIRECTORY"
  /** The data belongs to another node or cluster than the configuration says. */
  | "WRONG_IDENTITY"
  /** Written by a version of this program that is too old for this one to read. */
  | "UNSUPPORTED_FORMAT"
  /** Written by a newer version of this program. The data is whole and must stay as it is. */
  | "NEWER_VERSION"
  /** The data directory has nothing to salvage. */
  | "NO_DATA"
  /** Bootstrap or join of a directory that already has an identity. */
  | "ALREADY_BOOTSTRAPPED";

export class StorageError extends Error {
  override readonly name = "StorageError";
  readonly code: StorageErrorCode;
  constructor(code: StorageErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

const ADVICE = "this replica must not serve: remove it from the cluster and let it join again";

/** A CORRUPT error, worded the same everywhere. @param where file, and offset where one is known */
export function corrupt(where: string, what: string, cause?: unknown): StorageError {
  return new StorageError(
    "CORRUPT",
    `${where}: ${what}; ${ADVICE}`,
    cause === undefined ? undefined : { cause },
  );
}

/** Replaces the advice of a CORRUPT error, which is meant for a node. Other errors pass through. */
export function withAdvice(error: unknown, advice: string): unknown {
  return error instanceof StorageError && error.code === "CORRUPT"
    ? new StorageError("CORRUPT", error.message.replace(ADVICE, advice), { cause: error })
    : error;
}

/**
 * A NEWER_VERSION error, worded the same everywhere. @param where file or log entry
 * @param cause its message says which version is needed
 */
export function newerVersion(where: string, cause: NewerVersionError): StorageError {
  return new StorageError("NEWER_VERSION", `${where} ${cause.message}`, { cause });
}

/** Names of a file and of its format, and the format's version found there and known here. */
export interface UnknownFormat {
  readonly path: string;
  readonly what: string;
  readonly found: number;
  readonly known: number;
}

/** NEWER_VERSION or UNSUPPORTED_FORMAT: a format from the future is no reason to discard data. */
export function unknownFormat({ path, what, found, known }: UnknownFormat): StorageError {
  if (found > known) return newerVersion(path, new NewerVersionError(what, found, known));
  const message =
    `${path} has ${what} ${found}, this program reads ${what} ${known} and converts nothing: use ` +
    "the program that wrote it, or another directory";
  return new StorageError("UNSUPPORTED_FORMAT", message);
}

/** @throws StorageError NEWER_VERSION: only a later release has other groups */
export function checkGroup(path: string, group: number): void {
  if (group === RAFT_GROUP) return;
  const message = `${path} is of Raft group ${group}, this program knows only group ${RAFT_GROUP}`;
  throw new StorageError("NEWER_VERSION", `${message}: upgrade this node`);
}

const DISK_FULL_CODES: readonly string[] = ["ENOSPC", "EDQUOT"];

function systemCode(cause: unknown): string {
  return cause instanceof Error && "code" in cause && typeof cause.code === "string"
    ? cause.code
    : "";
}

/** Wraps the failure of a system call. @param attempted for example `write 512 bytes to <path>` */
export function ioError(attempted: string, cause: unknown): StorageError {
  const code = systemCode(cause);
  if (DISK_FULL_CODES.includes(code)) {
    return new StorageError(
      "DISK_FULL",
      `disk full (${code}): could not ${attempted}; free space or grow the volume, then restart`,
      { cause },
    );
  }
  const detail = cause instanceof Error ? cause.message : String(cause);
  return new StorageError("IO", `could not ${attempted}: ${detail}`, { cause });
}

/** Errors cross the thread boundary as plain values. */
export interface ErrorMessage {
  readonly code: StorageErrorCode;
  readonly message: string;
  readonly stack: string;
}

export function toErrorMessage(error: unknown): ErrorMessage {
  const stack = error instanceof Error ? (error.stack ?? "") : "";
  if (error instanceof StorageError) return { code: error.code, message: error.message, stack };
  return { code: "IO", message: error instanceof Error ? error.message : String(error), stack };
}

export function fromErrorMessage(message: ErrorMessage): StorageError {
  return new StorageError(message.code, message.message, { cause: new Error(message.stack) });
}
