/**
 * The file that records how much of RocksDB's write-ahead log is known to be on the disk. A record
 * stays true forever: logs only grow, and RocksDB gives later logs larger numbers. The furthest
 * record counts.
 *
 *   three pages of 4 KiB, each: version u8, log u64, bytes u64, CRC-32 u32 of everything before it
 *
 * `promise` overwrites the older of the first two pages and syncs it, so a power cut can only
 * damage a promise that wasn't given yet. `note` writes the third page without a sync. A note
 * survives the end of the process. Losing one only means that more entries are applied again.
 */
import { crc32 } from "node:zlib";
import { ByteReader, ByteWriter } from "../../codec/index.ts";
import { directoryOf, type Files, type OpenFile } from "../files.ts";

/** A place in the write-ahead log. */
export interface LogEnd {
  /** Number of the log file; 0 before the first. */
  readonly log: number;
  /** Size of that file. All earlier files lie before this place as a whole. */
  readonly bytes: number;
}

const START: LogEnd = { log: 0, bytes: 0 };
const FORMAT_VERSION = 1;
const PAGE_BYTES = 4096;
const RECORD_BYTES = 21;
const NOTED_PAGE = 2;
const PAGES = 3;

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
