/**
 * Reads a backup file (protocol/src/backup.ts) as a stream, in bounded memory. If the stream ends
 * without an error, the caller has read exactly what the node wrote.
 */
import { crc32 } from "node:zlib";
import { BACKUP_END_BYTES, BACKUP_MAGIC, BACKUP_VERSION, isBackupEnd } from "@kvcluster/protocol";
import { DecodeError, NewerVersionError } from "../codec/index.ts";
import { decodeRecord, TAG_KEY, TAG_VALUE, valueOwner } from "../kv/index.ts";
import { CHUNK_BYTES_MAX, type EngineRow, SnapshotDecoder } from "../mvcc/index.ts";

/** The origin and size of a backup. */
export interface BackupSummary {
  /** The cluster and the node that it came from. */
  readonly clusterId: string;
  readonly node: string;
  /** ISO 8601. */
  readonly createdAt: string;
  readonly revision: number;
  readonly keys: number;
}

/**
 * Verifies a whole backup: every checksum, the order of the rows, and the totals.
 * @param onValue called with each key and its encrypted value; an error ends the scan
 * @throws BackupError if the file is damaged, incomplete or not a backup
 */
export async function scanBackup(
  source: AsyncIterable<Uint8Array>,
  onValue: (key: Uint8Array, sealed: Uint8Array) => void,
): Promise<BackupSummary> {
  const decoder = new SnapshotDecoder();
  let fields: Readonly<Record<string, unknown>> = {};
  let keys = 0;
  for await (const part of readBackup(source)) {
    if (part.type === "header") {
      fields = part.fields;
      continue;
    }
    for (const row of decoding(() => decoder.push(part.chunk))) {
      if (row.key[0] === TAG_KEY) keys += 1;
      const found = decoding(() => sealedValueOf(row));
      if (found !== null) onValue(found.key, found.sealed);
    }
  }
  const { header, isComplete } = decoder;
  if (header === null || !isComplete || header.keys !== keys) {
    throw new BackupError("the backup's snapshot is incomplete");
  }
  const text = (name: string): string => String(fields[name] ?? "");
  const about = { clusterId: text("clusterId"), node: text("node"), createdAt: text("createdAt") };
  return { ...about, revision: header.revision, keys };
}

interface SealedValue {
  readonly key: Uint8Array;
  readonly sealed: Uint8Array;
}

/** null for a row without a value. @throws DecodeError */
export function sealedValueOf({ key, value }: EngineRow): SealedValue | null {
  if (key[0] === TAG_VALUE) return { key: valueOwner(key), sealed: value };
  if (key[0] !== TAG_KEY) return null;
  const record = decodeRecord(value);
  return record.value === null ? null : { key: key.subarray(1), sealed: record.value };
}

function decoding<T>(decode: () => T): T {
  try {
    return decode();
  } catch (cause) {
    if (cause instanceof NewerVersionError) {
      throw new BackupError(`the backup ${cause.message}`, { cause });
    }
    if (!(cause instanceof DecodeError)) throw cause;
    throw new BackupError(`the backup is damaged: ${cause.message}`, { cause });
  }
}

const HEADER_BYTES_MAX = 1024 * 1024;
const LENGTH_BYTES = 4;
/** Development builds numbered their formats from 1, too. Only this magic distinguishes them. */
const DEVELOPMENT_MAGIC = "KVSNAP";

/** The file is not a backup, or not a complete and undamaged one. */
export class BackupError extends Error {
  override readonly name = "BackupError";
}

/** The JSON header and then the store's chunks. */
export type BackupPart =
  | { readonly type: "header"; readonly fields: Readonly<Record<string, unknown>> }
  | { readonly type: "chunk"; readonly chunk: Uint8Array };

/** Takes exact numbers of bytes from a stream, and counts what it took. */
class ByteStream {
  readonly #source: AsyncIterator<Uint8Array>;
  #held: Uint8Array = new Uint8Array(0);
  bytes = 0;
  crc = 0;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /** @throws BackupError when the stream ends before */
  async take(count: number): Promise<Buffer> {
    const taken = await this.peek(count);
    this.#held = this.#held.subarray(count);
    this.bytes += count;
    this.crc = crc32(taken, this.crc);
    return taken;
  }

  async peek(count: number): Promise<Buffer> {
    const pieces = [this.#held];
    let length = this.#held.length;
    while (length < count) {
      const { done, value } = await this.#source.next();
      if (done === true) {
        throw new BackupError(`the file is truncated after ${this.bytes + length} bytes`);
      }
      pieces.push(value);
      length += value.length;
    }
    if (pieces.length > 1) this.#held = Buffer.concat(pieces);
    return Buffer.from(this.#held.buffer, this.#held.byteOffset, count);
  }

  async isAtEnd(): Promise<boolean> {
    while (this.#held.length === 0) {
      const { done, value } = await this.#source.next();
      if (done === true) return true;
      this.#held = value;
    }
    return false;
  }
}

async function readHeader(stream: ByteStream): Promise<BackupPart> {
  const start = await stream.take(BACKUP_MAGIC.length + 1);
  if (start.toString("latin1").startsWith(DEVELOPMENT_MAGIC)) {
    throw new BackupError(
      "the backup was written by a development build whose format this version can't read " +
        "(UNSUPPORTED_FORMAT). To keep its keys, restore it and run `kv export` with that " +
        "build, and then `kv import`",
    );
  }
  if (start.toString("latin1", 0, BACKUP_MAGIC.length) !== BACKUP_MAGIC) {
    throw new BackupError("the file is not a KVCluster backup");
  }
  const version = start[BACKUP_MAGIC.length];
  if (version !== BACKUP_VERSION) {
    throw new BackupError(`unsupported backup format ${version} (expected ${BACKUP_VERSION})`);
  }
  const length = (await stream.take(LENGTH_BYTES)).readUInt32BE();
  if (length > HEADER_BYTES_MAX) throw new BackupError(`the header is too large: ${length} bytes`);
  const text = (await stream.take(length)).toString("utf8");
  try {
    return { type: "header", fields: { ...JSON.parse(text) } };
  } catch (cause) {
    throw new BackupError("the header is damaged", { cause });
  }
}

/** @throws BackupError for a foreign, damaged or incomplete file, possibly only at its end */
export async function* readBackup(
  source: AsyncIterable<Uint8Array>,
): AsyncGenerator<BackupPart, void> {
  const stream = new ByteStream(source);
  yield await readHeader(stream);
  for (;;) {
    const length = (await stream.peek(LENGTH_BYTES)).readUInt32BE();
    if (length === 0) break;
    if (length > CHUNK_BYTES_MAX) throw new BackupError(`a chunk is too large: ${length} bytes`);
    const chunk = (await stream.take(LENGTH_BYTES + length)).subarray(LENGTH_BYTES);
    yield { type: "chunk", chunk };
  }
  const { bytes, crc } = stream;
  const end = await stream.take(BACKUP_END_BYTES);
  if (!isBackupEnd(end, { bytes, crc })) throw new BackupError("the file's checksum is wrong");
  if (!(await stream.isAtEnd())) throw new BackupError("the file has trailing data");
}
