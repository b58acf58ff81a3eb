/**
 * Reads a backup file (protocol/src/backup.ts) as a stream, in bounded memory. If the stream ends
 * without an error, the caller has read exactly what the node wrote.
 */
import { crc32 } from "node:zlib";
import {
  BACKUP_END_BYTES,
  BACKUP_HEADER_BYTES_MAX,
  BACKUP_MAGIC,
  BACKUP_VERSION,
  BACKUP_VERSION_SHARDED,
  isBackupEnd,
} from "@kvcluster/protocol";
import { ByteReader, DecodeError, NewerVersionError } from "../../codec/index.ts";
import {
  decodeRecord,
  findInterval,
  fromBound,
  type Interval,
  isSharded,
  LAST,
  newestMap,
  type RestoredShards,
  restoreShards,
  SHARDS_MAX,
  type ShardState,
  shardStateFormat,
  TAG_KEY,
  TAG_VALUE,
  toBound,
  valueOwner,
  withLosses,
} from "../../kv/index.ts";
import {
  CHUNK_BYTES_MAX,
  decodeSettings,
  type EngineRow,
  SETTINGS_KEY,
  SnapshotDecoder,
} from "../../mvcc/index.ts";

/** The origin and size of a backup. */
export interface BackupSummary {
  /** The cluster and the node that the backup came from. */
  readonly clusterId: string;
  readonly node: string;
  /** When the backup was created, in ISO 8601 format. */
  readonly createdAt: string;
  readonly revision: number;
  readonly keys: number;
  /** The number of shards in the backup. Absent if the store is unsharded. */
  readonly shards?: number;
  readonly keysPerShard?: readonly number[];
  /** False for a salvaged backup, whose shards were captured at different times. */
  readonly pointInTime?: boolean;
  /** Key ranges that no salvaged shard has in full, so any key may be missing or stale. */
  readonly incompleteRanges?: readonly string[];
  /** Key ranges of a salvaged backup that may lack writes, or parts of transactions. */
  readonly outdatedRanges?: readonly string[];
}

/**
 * Verifies a whole backup: every checksum, the order of the rows, and the totals.
 * @param onValue called with each key and its encrypted value; an error ends the scan
 * @throws BackupError if the file is damaged, incomplete or not a backup
 */
export async function scanBackup(
  source: AsyncIterable<Uint8Array>,
  onValue: OnValue,
): Promise<BackupSummary> {
  const { header, chunks } = await readBackup(source);
  const { fields, shards } = header;
  const scans = (shards?.states ?? [undefined]).map((state) => new ShardScan(state, onValue));
  for await (const { shard, chunk } of chunks) decoding(() => scans[shard]?.push(chunk));
  const totals = scans.map((scan) => scan.finish());
  const keysPerShard = totals.map(({ keys }) => keys);
  const outdated = shards?.losses.filter(({ lost }) => lost === "recentWrites") ?? [];
  const text = (name: string): string => String(fields[name] ?? "");
  return {
    ...{ clusterId: text("clusterId"), node: text("node"), createdAt: text("createdAt") },
    revision: Math.max(...totals.map(({ revision }) => revision)),
    keys: keysPerShard.reduce((sum, keys) => sum + keys),
    ...(shards && {
      shards: scans.length,
      keysPerShard,
      pointInTime: shards.isPointInTime,
      incompleteRanges: shards.incomplete.map(describeRange),
    }),
    ...(outdated.length > 0 && { outdatedRanges: outdated.map(describeRange) }),
  };
}

function describeRange({ start, end }: Interval): string {
  const quote = (bound: string) => JSON.stringify(new TextDecoder().decode(fromBound(bound)));
  return `${quote(start)} to ${end === LAST ? "the end" : quote(end)}`;
}

/** Whether a restore keeps a key: true if the store is unsharded or this shard owns the key. */
export function isRestored(state: ShardState | undefined, key: Uint8Array): boolean {
  return state === undefined || findInterval(state.owned, toBound(key)) !== undefined;
}

export function onlyOneShard({ shard }: ShardState): BackupError {
  return new BackupError(
    `this is only shard ${shard} of a sharded store: use a backup of all shards, or make one ` +
      "with `kv snapshot salvage DATA_DIR... FILE` from a member of each",
  );
}

type OnValue = (key: Uint8Array, sealed: Uint8Array) => void;

/** Verifies the snapshot of one shard, or of an unsharded store. */
class ShardScan {
  readonly #decoder = new SnapshotDecoder();
  readonly #state: ShardState | undefined;
  readonly #onValue: OnValue;
  #records = 0;
  #keys = 0;

  constructor(state: ShardState | undefined, onValue: OnValue) {
    this.#state = state;
    this.#onValue = onValue;
  }

  push(chunk: Uint8Array): void {
    const state = this.#state;
    for (const row of this.#decoder.push(chunk)) {
      if (row.key[0] === TAG_KEY) {
        this.#records += 1;
        if (isRestored(state, row.key.subarray(1))) this.#keys += 1;
      } else if (state === undefined && Buffer.compare(row.key, SETTINGS_KEY) === 0) {
        const { sharding } = decodeSettings(row.value);
        if (sharding !== undefined && isSharded(sharding)) throw onlyOneShard(sharding);
      }
      const found = sealedValueOf(row);
      if (found !== null && isRestored(state, found.key)) this.#onValue(found.key, found.sealed);
    }
  }

  finish(): Pick<BackupSummary, "revision" | "keys"> {
    const { header, isComplete } = this.#decoder;
    if (header === null || !isComplete || header.keys !== this.#records) {
      throw new BackupError("the backup's snapshot is incomplete");
    }
    return { revision: header.revision, keys: this.#keys };
  }
}

interface SealedValue {
  readonly key: Uint8Array;
  readonly sealed: Uint8Array;
}

/**
 * Returns a row's encrypted value, or null if it has none.
 * @throws DecodeError
 */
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

const LENGTH_BYTES = 4;

/** Thrown if a file isn't a backup, or is incomplete or damaged. */
export class BackupError extends Error {
  override readonly name = "BackupError";
}

export interface BackupHeader {
  readonly fields: Readonly<Record<string, unknown>>;
  /** Details of the salvage that wrote the file, or null for an ordinary backup. */
  readonly salvage: { readonly firstRevision: number; readonly isReadOnly: boolean } | null;
  /** The backup's shards, or null for an unsharded store. `revision` is their highest. */
  readonly shards:
    | (RestoredShards & { readonly revision: number; readonly isPointInTime: boolean })
    | null;
}

type Chunks = AsyncGenerator<{ readonly shard: number; readonly chunk: Uint8Array }, void>;

/** Reads exact numbers of bytes from a stream, and counts the bytes read. */
class ByteStream {
  readonly #source: AsyncIterator<Uint8Array>;
  #held: Uint8Array = new Uint8Array(0);
  bytes = 0;
  crc = 0;

  constructor(source: AsyncIterable<Uint8Array>) {
    this.#source = source[Symbol.asyncIterator]();
  }

  /**
   * Reads exactly `count` bytes.
   * @throws BackupError if the stream ends first
   */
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

async function readHeader(stream: ByteStream): Promise<BackupHeader> {
  const start = await stream.take(BACKUP_MAGIC.length + 1);
  if (start.toString("latin1", 0, BACKUP_MAGIC.length) !== BACKUP_MAGIC) {
    throw new BackupError("the file is not a KVCluster backup");
  }
  const version = start[BACKUP_MAGIC.length];
  const hasShards = version === BACKUP_VERSION_SHARDED;
  if (version !== BACKUP_VERSION && !hasShards) {
    const expected = `${BACKUP_VERSION} or ${BACKUP_VERSION_SHARDED}`;
    throw new BackupError(`unsupported backup format ${version} (expected ${expected})`);
  }
  const length = (await stream.take(LENGTH_BYTES)).readUInt32BE();
  if (length > BACKUP_HEADER_BYTES_MAX)
    throw new BackupError(`the header is too large: ${length} bytes`);
  const text = (await stream.take(length)).toString("utf8");
  try {
    const fields = { ...JSON.parse(text) };
    return {
      fields,
      salvage: decodeSalvage(fields),
      shards: hasShards ? decodeShards(fields) : null,
    };
  } catch (cause) {
    throw new BackupError("the header is damaged", { cause });
  }
}

function decodeSalvage({ salvage }: BackupHeader["fields"]): BackupHeader["salvage"] {
  if (salvage === undefined) return null;
  const { firstRevision, isReadOnly } = Object(salvage);
  if (!Number.isSafeInteger(firstRevision)) throw new DecodeError("no first revision");
  return { firstRevision, isReadOnly: isReadOnly === true };
}

function decodeShards(fields: BackupHeader["fields"]): BackupHeader["shards"] {
  const { shards, revision, pointInTime, salvage } = fields;
  if (!Array.isArray(shards) || shards.length > SHARDS_MAX || !Number.isSafeInteger(revision))
    throw new DecodeError("no shards or no revision");
  const states = shards.map((state) =>
    shardStateFormat.read(new ByteReader(Buffer.from(String(state), "base64"))),
  );
  const map = newestMap(states.map((state) => state.map));
  if (map.shards.length !== states.length || states.some(({ shard }, at) => shard !== at))
    throw new DecodeError("the shards don't match their map");
  const isPointInTime = pointInTime === true;
  // A salvage by release 0.1.0 doesn't say which shards are outdated.
  const { outdated = isPointInTime ? [] : [...states.keys()] } = Object(salvage);
  return {
    ...withLosses(restoreShards(states), outdated),
    revision: Number(revision),
    isPointInTime,
  };
}

/**
 * Opens a backup file.
 * @throws BackupError if it's invalid, possibly only at its last chunk
 */
export async function readBackup(
  source: AsyncIterable<Uint8Array>,
): Promise<{ readonly header: BackupHeader; readonly chunks: Chunks }> {
  const stream = new ByteStream(source);
  const header = await readHeader(stream);
  return { header, chunks: readChunks(stream, header) };
}

async function* readChunks(stream: ByteStream, { shards }: BackupHeader): Chunks {
  const shardBytes = shards === null ? 0 : 1;
  for (;;) {
    const length = (await stream.peek(LENGTH_BYTES)).readUInt32BE();
    if (length === 0) break;
    if (length > CHUNK_BYTES_MAX + shardBytes)
      throw new BackupError(`a chunk is too large: ${length} bytes`);
    const chunk = (await stream.take(LENGTH_BYTES + length)).subarray(LENGTH_BYTES);
    const [shard = 0] = chunk.subarray(0, shardBytes);
    if (shard >= (shards?.states.length ?? 1))
      throw new BackupError(`the backup is damaged: it has no shard ${shard}`);
    yield { shard, chunk: chunk.subarray(shardBytes) };
  }
  const { bytes, crc } = stream;
  const end = await stream.take(BACKUP_END_BYTES);
  if (!isBackupEnd(end, { bytes, crc })) throw new BackupError("the file's checksum is wrong");
  if (!(await stream.isAtEnd())) throw new BackupError("the file has trailing data");
}
