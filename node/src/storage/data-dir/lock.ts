/**
 * Keeps a second process out of a data directory, with SQLite's exclusive lock on an empty file.
 * That is a POSIX lock: it is atomic, works between containers that share a volume, and is released
 * however the process ends. Node includes SQLite, but has no other way to take such a lock.
 */
import { closeSync, existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import { hostname } from "node:os";
import { DatabaseSync } from "node:sqlite";
import { ioError, StorageError } from "../../mvcc/index.ts";

export const LOCK_FILE = "LOCK";
/** The file that describes the lock's holder, for another process's error message. */
export const LOCK_OWNER_FILE = "LOCK.owner";
const SQLITE_BUSY = 5;

export interface DirectoryLock {
  release(): void;
}

/** References to the held locks, because a garbage-collected database releases its lock. */
const held = new Set<DatabaseSync>();

/**
 * Locks a data directory.
 * @throws StorageError LOCKED if it's already locked, IO, DISK_FULL
 */
export function lockDirectory(directory: string): DirectoryLock {
  const path = `${directory}/${LOCK_FILE}`;
  const database = openLockFile(path);
  try {
    // Keep the journal in memory, because nothing is ever written to this database.
    database.exec("PRAGMA journal_mode = MEMORY; PRAGMA locking_mode = EXCLUSIVE; BEGIN EXCLUSIVE");
  } catch (cause) {
    database.close();
    if (isBusy(cause)) throw lockedError(directory, cause, "two nodes cannot share it");
    throw ioError(`lock ${path}`, cause);
  }
  const lock = hold(database);
  const owner = `process ${process.pid} on ${hostname()} since ${new Date().toISOString()}`;
  writeFileSync(`${directory}/${LOCK_OWNER_FILE}`, `${owner}\n`, { mode: 0o600 });
  return lock;
}

/**
 * Takes a shared lock without writing anything. No node can start on the directory meanwhile.
 * @throws StorageError LOCKED if a node is running there, IO
 */
export function lockForReading(directory: string): DirectoryLock {
  const path = `${directory}/${LOCK_FILE}`;
  // If the lock file doesn't exist, no node is running here, so there is nothing to lock.
  if (!existsSync(path)) return { release: () => undefined };
  let database: DatabaseSync | undefined;
  try {
    database = new DatabaseSync(path, { readOnly: true, timeout: 0 });
    database.exec("BEGIN; SELECT count(*) FROM sqlite_schema");
    return hold(database);
  } catch (cause) {
    database?.close();
    if (isBusy(cause)) throw lockedError(directory, cause, "stop that node first");
    throw ioError(`lock ${path}`, cause);
  }
}

function hold(database: DatabaseSync): DirectoryLock {
  held.add(database);
  return {
    release: () => {
      if (held.delete(database)) database.close();
    },
  };
}

function openLockFile(path: string): DatabaseSync {
  try {
    // Create the file here, because SQLite would make it readable by others. Never open an existing
    // one: closing any descriptor of a file releases all of the process's POSIX locks on it.
    if (!existsSync(path)) closeSync(openSync(path, "a", 0o600));
    return new DatabaseSync(path, { timeout: 0 });
  } catch (cause) {
    throw ioError(`open ${path}`, cause);
  }
}

function isBusy(cause: unknown): boolean {
  return cause instanceof Error && "errcode" in cause && cause.errcode === SQLITE_BUSY;
}

function lockedError(directory: string, cause: unknown, advice: string): StorageError {
  const path = `${directory}/${LOCK_OWNER_FILE}`;
  const owner = existsSync(path) ? readFileSync(path, "utf8").trim() : "another process";
  const message = `the data directory ${directory} is in use by ${owner}; ${advice}`;
  return new StorageError("LOCKED", message, { cause });
}
