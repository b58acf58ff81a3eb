/**
 * Reads and creates files that hold secrets, and checks that other users can't read them. Follows
 * symbolic links, because Kubernetes mounts Secrets through them. Permissions are checked on the
 * opened file, so it can't be swapped between the check and the read.
 */
import {
  closeSync,
  constants,
  fstatSync,
  fsyncSync,
  openSync,
  readFileSync,
  type Stats,
  statSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import { CryptoError } from "./crypto-error.ts";

const FILE_BYTES_MAX = 256 * 1024;
const GROUP_AND_OTHERS = 0o077;
/** Permission bits forbidden on root's files. The group may read, as with a Secret's fsGroup. */
const ROOT_FILE_FORBIDDEN = 0o037;

/** A token that stays equal exactly as long as a path names the same, unchanged file. */
export type FileVersion = string;

/**
 * Reads a secret file.
 * @throws CryptoError KEY_RING_UNREADABLE, KEY_RING_PERMISSIONS
 */
export function readPrivateFile(path: string): { text: string; version: FileVersion } {
  return attempt(path, "read", () => {
    // Without O_NONBLOCK a named pipe at this path would block the node, even a running one.
    const file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
    try {
      const stats = fstatSync(file);
      if (!stats.isFile()) throw unreadable(path, "it is not a regular file");
      if (stats.size > FILE_BYTES_MAX) {
        throw unreadable(path, `it has ${stats.size} bytes, at most ${FILE_BYTES_MAX}`);
      }
      rejectShared(path, stats);
      return { text: readFileSync(file, "utf8"), version: versionOf(stats) };
    } finally {
      closeSync(file);
    }
  });
}

/**
 * Returns a file's version without reading it.
 * @throws CryptoError KEY_RING_UNREADABLE
 */
export function privateFileVersion(path: string): FileVersion {
  return attempt(path, "stat", () => versionOf(statSync(path)));
}

/**
 * Durably creates a private file.
 * @throws Error with the system's code if the file exists
 */
export function createPrivateFile(path: string, text: string): void {
  const file = openSync(path, "wx", 0o600);
  try {
    writeSync(file, text);
    fsyncSync(file);
  } finally {
    closeSync(file);
  }
  syncDirectory(dirname(path));
}

/** Syncs a directory, so that its entries survive a crash. */
export function syncDirectory(path: string): void {
  const directory = openSync(path, "r");
  try {
    fsyncSync(directory);
  } finally {
    closeSync(directory);
  }
}

function versionOf(stats: Stats): FileVersion {
  return [stats.dev, stats.ino, stats.size, stats.mtimeMs, stats.ctimeMs].join(":");
}

function unreadable(path: string, why: string, cause?: unknown): CryptoError {
  return new CryptoError("KEY_RING_UNREADABLE", `key ring ${path}: ${why}`, { cause });
}

/**
 * Checks permissions as PostgreSQL and OpenSSH do: our own file must be private, and a file that
 * root owns may also be readable by its group.
 */
function rejectShared(path: string, stats: Stats): void {
  const self = process.geteuid?.() ?? stats.uid;
  const forbidden = stats.uid === self ? GROUP_AND_OTHERS : ROOT_FILE_FORBIDDEN;
  const isTrustedOwner = stats.uid === self || stats.uid === 0;
  if (isTrustedOwner && (stats.mode & forbidden) === 0) return;
  const mode = (stats.mode & 0o777).toString(8).padStart(4, "0");
  const wanted = stats.uid === self ? "0600" : "0640, owned by root";
  throw new CryptoError(
    "KEY_RING_PERMISSIONS",
    `key ring ${path}: mode ${mode}, owner ${stats.uid}: others could read or change the keys. ` +
      `Make it ${wanted}, or owned by user ${self} with 0600 (chmod 600 ${path})`,
  );
}

function attempt<T>(path: string, verb: string, action: () => T): T {
  try {
    return action();
  } catch (error) {
    if (error instanceof CryptoError) throw error;
    const why = error instanceof Error ? error.message : String(error);
    throw unreadable(path, `cannot ${verb} it: ${why}`, error);
  }
}
