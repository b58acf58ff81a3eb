/**
 * The storage layer's file system interface, and its implementation on node:fs. The calls are
 * synchronous, because they run in the writer thread or at startup. Only a `DurableFile` is used on
 * the main thread.
 *
 * Nothing here retries. After a failed fdatasync, the page cache may have dropped the dirty pages,
 * and a second call would report success (PostgreSQL's "fsyncgate"). The caller must crash and
 * recover from disk.
 */
import {
  close,
  closeSync,
  constants,
  existsSync,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  open,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  unlinkSync,
  writev,
  writevSync,
} from "node:fs";
import { ioError } from "../mvcc/index.ts";

/** An open file, readable and writable. */
export interface OpenFile {
  readonly path: string;
  size(): number;
  /**
   * Fills `into` from `offset`.
   * @returns the bytes read, which are fewer only at the end
   */
  read(into: Uint8Array, offset: number): number;
  /** Writes the chunks consecutively from `offset`. They aren't durable before `sync`. */
  write(chunks: readonly Uint8Array[], offset: number): void;
  truncate(size: number): void;
  /** Calls fdatasync. The file's contents and size are durable when it returns. */
  sync(): void;
  close(): void;
}

/** A file whose writes are asynchronous, and durable when they complete. */
export interface DurableFile {
  /**
   * Writes the chunks consecutively from `offset`. Only one write may be in flight.
   * @param done called once, after this method has returned, with a StorageError if it failed
   */
  write(chunks: readonly Uint8Array[], offset: number, done: (error: unknown) => void): void;
  /** Closes the file, after the write that is in flight. */
  close(): void;
}

/** File system operations. Every method may throw a StorageError: IO or DISK_FULL. */
export interface Files {
  /** Creates a file (0600). Its name is durable only after `syncDirectory` on its directory. */
  create(path: string): OpenFile;
  open(path: string): OpenFile;
  /** Opens an existing file without blocking. If that fails, its first write does. */
  openDurable(path: string): DurableFile;
  exists(path: string): boolean;
  /** Returns the names in a directory, sorted. */
  list(directory: string): readonly string[];
  /** Creates a directory (0700) whose parent exists. Does nothing if it already exists. */
  makeDirectory(directory: string): void;
  /** Renames a file or directory, and replaces `to` atomically. */
  rename(from: string, to: string): void;
  unlink(path: string): void;
  /** Removes a directory and its contents. Does nothing if it doesn't exist. */
  removeTree(directory: string): void;
  /** Calls fsync on a directory. The names in it are durable when this returns. */
  syncDirectory(directory: string): void;
}

function attempt<T>(attempted: string, call: () => T): T {
  try {
    return call();
  } catch (cause) {
    throw ioError(attempted, cause);
  }
}

class RealFile implements OpenFile {
  readonly path: string;
  readonly #descriptor: number;

  constructor(path: string, descriptor: number) {
    this.path = path;
    this.#descriptor = descriptor;
  }

  size(): number {
    return attempt(`stat ${this.path}`, () => fstatSync(this.#descriptor).size);
  }

  read(into: Uint8Array, offset: number): number {
    return attempt(`read ${into.length} bytes at ${offset} of ${this.path}`, () => {
      let done = 0;
      while (done < into.length) {
        const count = readSync(this.#descriptor, into, done, into.length - done, offset + done);
        if (count === 0) break;
        done += count;
      }
      return done;
    });
  }

  write(chunks: readonly Uint8Array[], offset: number): void {
    attempt(`write at ${offset} of ${this.path}`, () => {
      let rest = chunks.filter((chunk) => chunk.length > 0);
      let at = offset;
      while (rest.length > 0) {
        const count = writevSync(this.#descriptor, rest, at);
        at += count;
        rest = dropBytes(rest, count);
      }
    });
  }

  truncate(size: number): void {
    attempt(`truncate ${this.path} to ${size} bytes`, () => ftruncateSync(this.#descriptor, size));
  }

  sync(): void {
    attempt(`fdatasync ${this.path}`, () => fdatasyncSync(this.#descriptor));
  }

  close(): void {
    attempt(`close ${this.path}`, () => closeSync(this.#descriptor));
  }
}

/** With O_DSYNC, one system call writes and syncs. On macOS it leaves data in the drive's cache. */
const HAS_SYNCED_WRITES = process.platform === "linux";

class RealDurableFile implements DurableFile {
  readonly #path: string;
  #descriptor: number | null = null;
  #isWriting = false;
  #isClosed = false;

  constructor(path: string) {
    this.#path = path;
  }

  write(chunks: readonly Uint8Array[], offset: number, done: (error: unknown) => void): void {
    this.#isWriting = true;
    this.#write(chunks, offset, (cause) => {
      this.#isWriting = false;
      if (this.#isClosed) this.close();
      done(cause === null ? undefined : ioError(`write at ${offset} of ${this.#path}`, cause));
    });
  }

  #write(chunks: readonly Uint8Array[], offset: number, done: (cause: Error | null) => void): void {
    const descriptor = this.#descriptor;
    if (descriptor === null) {
      open(this.#path, constants.O_WRONLY | constants.O_DSYNC, (cause, opened) => {
        if (cause !== null) return done(cause);
        this.#descriptor = opened;
        this.#write(chunks, offset, done);
      });
      return;
    }
    writev(descriptor, chunks, offset, (cause, count) => {
      if (cause !== null) return done(cause);
      const rest = dropBytes(chunks, count);
      if (rest.length > 0) this.#write(rest, offset + count, done);
      else if (HAS_SYNCED_WRITES) done(null);
      else fdatasync(descriptor, done);
    });
  }

  close(): void {
    this.#isClosed = true;
    if (this.#isWriting || this.#descriptor === null) return;
    // Every write is durable already, so an error here loses nothing.
    close(this.#descriptor, () => undefined);
    this.#descriptor = null;
  }
}

/** Drops the first `count` bytes of the chunks, to continue after a partial writev. */
function dropBytes(chunks: readonly Uint8Array[], count: number): Uint8Array[] {
  let skip = count;
  const rest: Uint8Array[] = [];
  for (const chunk of chunks) {
    if (skip >= chunk.length) {
      skip -= chunk.length;
    } else {
      rest.push(skip === 0 ? chunk : chunk.subarray(skip));
      skip = 0;
    }
  }
  return rest;
}

/** The `Files` implementation on the real file system. */
export const realFiles: Files = {
  create: (path) =>
    new RealFile(
      path,
      attempt(`create ${path}`, () => openSync(path, "wx+", 0o600)),
    ),
  open: (path) =>
    new RealFile(
      path,
      attempt(`open ${path}`, () => openSync(path, "r+")),
    ),
  openDurable: (path) => new RealDurableFile(path),
  exists: (path) => existsSync(path),
  list: (directory) => attempt(`list ${directory}`, () => readdirSync(directory).sort()),
  makeDirectory: (directory) =>
    attempt(`make directory ${directory}`, () => {
      if (!existsSync(directory)) mkdirSync(directory, { mode: 0o700 });
    }),
  rename: (from, to) => attempt(`rename ${from} to ${to}`, () => renameSync(from, to)),
  unlink: (path) => attempt(`remove ${path}`, () => unlinkSync(path)),
  removeTree: (directory) =>
    attempt(`remove directory ${directory}`, () =>
      rmSync(directory, { recursive: true, force: true }),
    ),
  syncDirectory: (directory) =>
    attempt(`fsync directory ${directory}`, () => {
      const descriptor = openSync(directory, "r");
      try {
        fsyncSync(descriptor);
      } finally {
        closeSync(descriptor);
      }
    }),
};

function rejectChange(path: string): never {
  throw new TypeError(`${path} must not be changed`);
}

/** The real file system, read-only, for a directory that must not be changed. */
export const readOnlyFiles: Files = {
  open: (path) =>
    new RealFile(
      path,
      attempt(`open ${path}`, () => openSync(path, "r")),
    ),
  // Unlike `existsSync`, this doesn't report a file as missing if permission is denied.
  exists: (path) =>
    attempt(`stat ${path}`, () => statSync(path, { throwIfNoEntry: false })) !== undefined,
  list: realFiles.list,
  create: rejectChange,
  openDurable: rejectChange,
  makeDirectory: rejectChange,
  rename: rejectChange,
  unlink: rejectChange,
  removeTree: rejectChange,
  syncDirectory: rejectChange,
};

/** Reads the whole contents of a small file. */
export function readWhole(files: Files, path: string): Uint8Array {
  const file = files.open(path);
  try {
    const bytes = new Uint8Array(file.size());
    return bytes.subarray(0, file.read(bytes, 0));
  } finally {
    file.close();
  }
}

/**
 * Writes a file so that a crash leaves either the old or the new content. It writes and syncs a
 * temporary file, renames it, and syncs the directory.
 */
export function writeAtomically(files: Files, path: string, bytes: Uint8Array): void {
  const temporary = `${path}.tmp`;
  if (files.exists(temporary)) files.unlink(temporary);
  const file = files.create(temporary);
  try {
    file.write([bytes], 0);
    file.sync();
  } finally {
    file.close();
  }
  files.rename(temporary, path);
  files.syncDirectory(directoryOf(path));
}

/** Returns the directory part of a path that has at least one slash. */
export function directoryOf(path: string): string {
  return path.slice(0, Math.max(1, path.lastIndexOf("/")));
}
