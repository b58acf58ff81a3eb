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
  /** The number of the log file, or 0 before the first file. */
  readonly log: number;
  /** The position in that log file. All earlier files are included in full. */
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
 * damage the record that is being written. `note` writes the third page without a sync. That
 * survives a process crash, and losing it only means that more entries are applied again.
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
    // Allocate all pages now, so that a full disk can't prevent a later record.
    file.write([new Uint8Array(PAGE_BYTES * PAGES)], 0);
    file.sync();
    files.syncDirectory(directoryOf(path));
    return new WalEndFile(file);
  }

  /** Returns the furthest recorded position, or the start of the log if there's no record. */
  read(): LogEnd {
    return [0, 1, NOTED_PAGE].map((page) => this.#read(page)).reduce(further);
  }

  /** Records a log position with a sync, so the record is durable when this returns. */
  promise(end: LogEnd): void {
    const first = this.#read(0);
    const isFirstNewer = further(first, this.#read(1)) === first;
    this.#write(isFirstNewer ? 1 : 0, end);
    this.#file.sync();
  }

  /** Records a log position without a sync, so a power cut may lose the record. */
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

/**
 * Decodes a record.
 * @returns null if it was never written, or only partly written
 */
function decodeEnd(record: Uint8Array): LogEnd | null {
  const reader = new ByteReader(record);
  const fields = reader.raw(RECORD_BYTES - 4);
  if (reader.u32() !== crc32(fields) || fields[0] !== FORMAT_VERSION) return null;
  const numbers = new ByteReader(fields.subarray(1));
  return { log: numbers.u64(), bytes: numbers.u64() };
}

/** The file that records the log's durable end. RocksDB ignores file names it doesn't know. */
const DURABLE_END_FILE = "DURABLE";

/** Returns a log file's number. RocksDB names logs by increasing numbers of six or more digits. */
function numberOf(name: string): number {
  return Number(/^(\d+)\.log$/.exec(name)?.[1] ?? -1);
}

/** Returns the names of the write-ahead log files, oldest first. */
function listLogs(files: Files, directory: string): readonly string[] {
  return files
    .list(directory)
    .filter((name) => numberOf(name) >= 0)
    .sort((one, other) => numberOf(one) - numberOf(other));
}

/**
 * Removes the part of a write-ahead log that may have gaps after a crash or a power cut.
 * @param directory a closed database; call this only while the data directory is locked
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
    // Take the end position now, between two writes, so that it lies on a record boundary.
    const end = this.#end(logs);
    for (const name of logs) await syncPath(join(this.#directory, name));
    await syncPath(this.#directory);
    if (!this.#isClosed) this.#record.note(end);
  }

  /** Returns the log's current end. RocksDB can't have removed the newest file, which is in use. */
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

/** Opens a log file, or returns null if RocksDB has removed it after flushing its rows. */
async function openUnlessRemoved(path: string): Promise<FileHandle | null> {
  try {
    return await open(path, "r");
  } catch (cause) {
    if (cause instanceof Error && "code" in cause && cause.code === "ENOENT") return null;
    throw ioError(`open ${path}`, cause);
  }
}
