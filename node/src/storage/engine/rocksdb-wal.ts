/**
 * Keeps a power cut from leaving a gap in the state. RocksDB spreads its write-ahead log over
 * several files and syncs them only on request. After a power cut, the kernel may have written a
 * newer file but not the end of an older one, and RocksDB doesn't notice.
 *
 * So this file records how far the whole log is durable, and truncates it there before RocksDB
 * opens the directory. What remains is the state at some earlier moment, and the Raft log has the
 * entries after it.
 */
import { type FileHandle, open } from "node:fs/promises";
import { join } from "node:path";
import { crc32 } from "node:zlib";
import { ByteReader, ByteWriter } from "../../codec/index.ts";
import { ioError } from "../../mvcc/index.ts";
import { directoryOf, type Files, type OpenFile, realFiles } from "../files.ts";

/** A position in the write-ahead log. */
export interface LogEnd {
  /** Number of the log file; 0 before the first. */
  readonly log: number;
  /** Size of that file. All earlier files are included in full. */
  readonly bytes: number;
}

const START: LogEnd = { log: 0, bytes: 0 };
const FORMAT_VERSION = 1;
const PAGE_BYTES = 4096;
const RECORD_BYTES = 21;
const NOTED_PAGE = 2;
const PAGES = 3;

/**
 * The file that records how much of the write-ahead log is durable. A record stays true forever,
 * because logs only grow and later logs have larger numbers. The furthest record counts.
 *
 *   three pages of 4 KiB, each: version u8, log u64, bytes u64, CRC-32 u32 of everything before it
 *
 * `promise` overwrites the older of the first two pages and syncs it, so a power cut can only
 * damage a promise that wasn't given yet. `note` writes the third page without a sync. A note
 * survives the end of the process, and losing one only means that more entries are applied again.
 */
export class WalEndFile {
  readonly #file: OpenFile;

  private constructor(file: OpenFile) {
    this.#file = file;
  }

  /** Opens the file for writing and creates it if it doesn't exist. */
  static open(files: Files, path: string): WalEndFile {
    if (files.exists(path)) return new WalEndFile(files.open(path));
    const file = files.create(path);
    // Space for all pages, so that a full disk can't keep a promise from being recorded.
    file.write([new Uint8Array(PAGE_BYTES * PAGES)], 0);
    file.sync();
    files.syncDirectory(directoryOf(path));
    return new WalEndFile(file);
  }

  /** The furthest end on record; the start of the log if there is no record. */
  read(): LogEnd {
    return [0, 1, NOTED_PAGE].map((page) => this.#read(page)).reduce(further);
  }

  /** Records an end for good: durable when it returns. */
  promise(end: LogEnd): void {
    const first = this.#read(0);
    const isFirstNewer = further(first, this.#read(1)) === first;
    this.#write(isFirstNewer ? 1 : 0, end);
    this.#file.sync();
  }

  /** Records an end that a power cut may forget. */
  note(end: LogEnd): void {
    this.#write(NOTED_PAGE, end);
  }

  close(): void {
    this.#file.close();
  }

  #read(page: number): LogEnd {
    const record = new Uint8Array(RECORD_BYTES);
    const isWhole = this.#file.read(record, page * PAGE_BYTES) === RECORD_BYTES;
    return (isWhole ? decodeEnd(record) : null) ?? START;
  }

  #write(page: number, end: LogEnd): void {
    this.#file.write([encodeEnd(end)], page * PAGE_BYTES);
  }
}

function further(one: LogEnd, other: LogEnd): LogEnd {
  const isOther = other.log > one.log || (other.log === one.log && other.bytes > one.bytes);
  return isOther ? other : one;
}

function encodeEnd({ log, bytes }: LogEnd): Uint8Array {
  const fields = new ByteWriter(RECORD_BYTES).u8(FORMAT_VERSION).u64(log).u64(bytes).finish();
  return new ByteWriter(RECORD_BYTES).raw(fields).u32(crc32(fields)).finish();
}

/** @returns null for a record that was never written, or only in part */
function decodeEnd(record: Uint8Array): LogEnd | null {
  const reader = new ByteReader(record);
  const fields = reader.raw(RECORD_BYTES - 4);
  if (reader.u32() !== crc32(fields) || fields[0] !== FORMAT_VERSION) return null;
  const numbers = new ByteReader(fields.subarray(1));
  return { log: numbers.u64(), bytes: numbers.u64() };
}

/** RocksDB ignores files whose names aren't its own. */
const DURABLE_END_FILE = "DURABLE";

/** RocksDB names its logs by a number that grows, with six digits at least. */
function numberOf(name: string): number {
  return Number(/^(\d+)\.log$/.exec(name)?.[1] ?? -1);
}

/** Names of the logs, oldest first. */
function listLogs(files: Files, directory: string): readonly string[] {
  return files
    .list(directory)
    .filter((name) => numberOf(name) >= 0)
    .sort((one, other) => numberOf(one) - numberOf(other));
}

/**
 * Removes the part of a write-ahead log that may have gaps, whatever ended the process.
 * @param directory of a database that isn't open: call it only while the data directory is locked
 */
export function removeUnprovenLog(files: Files, directory: string): void {
  const record = WalEndFile.open(files, join(directory, DURABLE_END_FILE));
  const end = record.read();
  record.close();
  for (const name of listLogs(files, directory)) {
    const path = join(directory, name);
    if (numberOf(name) > end.log) files.unlink(path);
    else if (numberOf(name) === end.log) truncate(files, path, end.bytes);
  }
  files.syncDirectory(directory);
}

function truncate(files: Files, path: string, bytes: number): void {
  const file = files.open(path);
  try {
    if (file.size() <= bytes) return;
    file.truncate(bytes);
    file.sync();
  } finally {
    file.close();
  }
}

/** The write-ahead log of a database that this thread has open and writes to. */
export class RocksWal {
  readonly #directory: string;
  readonly #record: WalEndFile;
  #isClosed = false;

  constructor(directory: string) {
    this.#directory = directory;
    this.#record = WalEndFile.open(realFiles, join(directory, DURABLE_END_FILE));
  }

  /** Records that everything written so far is durable, as it is after a synced write. */
  recordSynced(): void {
    this.#record.promise(this.#end(listLogs(realFiles, this.#directory)));
  }

  /**
   * Syncs everything written so far while the caller continues to write.
   * @param done called once, later, with a StorageError if a system call failed: as after any
   * failed sync, nothing may be retried
   */
  writeBack(done: (error: unknown) => void): void {
    this.#writeBack().then(() => done(undefined), done);
  }

  close(): void {
    this.#isClosed = true;
    this.#record.close();
  }

  async #writeBack(): Promise<void> {
    const logs = listLogs(realFiles, this.#directory);
    // Now, between two writes, so that the end lies between two records of the log.
    const end = this.#end(logs);
    for (const name of logs) await syncPath(join(this.#directory, name));
    await syncPath(this.#directory);
    if (!this.#isClosed) this.#record.note(end);
  }

  /** The newest log is the one being written, so RocksDB can't have removed it. */
  #end(logs: readonly string[]): LogEnd {
    const newest = logs.at(-1);
    if (newest === undefined) throw new Error(`${this.#directory} has no write-ahead log`);
    const file = realFiles.open(join(this.#directory, newest));
    try {
      return { log: numberOf(newest), bytes: file.size() };
    } finally {
      file.close();
    }
  }
}

async function syncPath(path: string): Promise<void> {
  const handle = await openUnlessRemoved(path);
  if (handle === null) return;
  try {
    await handle.datasync();
  } catch (cause) {
    throw ioError(`fdatasync ${path}`, cause);
  } finally {
    await handle.close();
  }
}

/** RocksDB removes a log once its rows are durable in a table file. */
async function openUnlessRemoved(path: string): Promise<FileHandle | null> {
  try {
    return await open(path, "r");
  } catch (cause) {
    if (cause instanceof Error && "code" in cause && cause.code === "ENOENT") return null;
    throw ioError(`open ${path}`, cause);
  }
}
