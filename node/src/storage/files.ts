/**
 * The storage layer's file system interface, and its implementation on node:fs. The calls are
 * synchronous, because they run in the writer thread or at startup.
 *
 * Nothing here retries. After a failed fdatasync, the page cache may have dropped the dirty pages,
 * and a second call would report success (PostgreSQL's "fsyncgate"). The caller must crash and
 * recover from disk.
 */
import {
  closeSync,
  existsSync,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  rmSync,
  statSync,
  unlinkSync,
  writevSync,
} from "node:fs";
import { ioError } from "../mvcc/index.ts";

/** An open file, readable and writable. */
export interface OpenFile {
  readonly path: string;
  size(): number;
  /** Fills `into` from `offset`. @returns the bytes read, which are fewer only at the end */
  read(into: Uint8Array, offset: number): number;
  /** Writes the chunks consecutively from `offset`. They aren't durable before `sync`. */
  write(chunks: readonly Uint8Array[], offset: number): void;
  truncate(size: number): void;
  /** Calls fdatasync. The file's contents and size are durable when it returns. */
  sync(): void;
  /** Calls fdatasync in the background, then calls `done` once, with the error if any. */
  syncLater(done: (error: unknown) => void): void;
  close(): void;
}

/** File system operations. Every method may throw a StorageError: IO or DISK_FULL. */
export interface Files {
  /** Creates a file (0600). Its name is durable only after `syncDirectory` on its directory. */
  create(path: string): OpenFile;
  open(path: string): OpenFile;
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

  syncLater(done: (error: unknown) => void): void {
    fdatasync(this.#descriptor, (cause) => {
      done(cause === null ? undefined : ioError(`fdatasync ${this.path}`, cause));
    });
  }

  close(): void {
    attempt(`close ${this.path}`, () => closeSync(this.#descriptor));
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
