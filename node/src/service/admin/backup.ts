/**
 * Streams a backup of the whole state: a header, the store's checksummed chunks, and a trailer with
 * totals (protocol/src/backup.ts). An incomplete backup never gets its trailer.
 */
import { crc32 } from "node:zlib";
import {
  BACKUP_MAGIC,
  BACKUP_VERSION,
  BACKUP_VERSION_SHARDED,
  encodeBackupEnd,
} from "@kvcluster/protocol";
import { ByteWriter, encode } from "../../codec/index.ts";
import { shardStateFormat } from "../../kv/index.ts";
import { nextChunk, type SnapshotSource, type StateAge } from "../../replica/index.ts";
import type { StoreSnapshot } from "../../shards/index.ts";

type Parts = AsyncGenerator<Uint8Array, null>;
interface Origin {
  readonly clusterId: string;
  readonly name: string;
  /** When the backup is made, in milliseconds since 1970. */
  readonly nowMs: number;
  /** Set if this backup is made from a stopped node's files during a recovery from quorum loss. */
  readonly salvage?: {
    readonly firstRevision: number;
    readonly isReadOnly: boolean;
    /** The shards that may lack writes, or their parts of writes that other shards have. */
    readonly outdated?: readonly number[];
  };
}

/** Encodes a backup file's header, which precedes the first chunk. */
function encodeHeader(version: number, origin: Origin, fields: object): Uint8Array {
  const { clusterId, name, salvage } = origin;
  const createdAt = new Date(origin.nowMs).toISOString();
  const header = JSON.stringify({ clusterId, node: name, createdAt, salvage, ...fields });
  const magic = Buffer.from(BACKUP_MAGIC, "latin1");
  return new ByteWriter(1024).raw(magic).u8(version).text(header).finish();
}

async function* encodeFile(header: Uint8Array, chunks: AsyncIterable<Uint8Array>): Parts {
  let bytes = 0;
  let crc = 0;
  const count = (part: Uint8Array): Uint8Array => {
    bytes += part.length;
    crc = crc32(part, crc);
    return part;
  };
  yield count(header);
  for await (const chunk of chunks)
    yield count(new ByteWriter(chunk.length + 4).bytes(chunk).finish());
  yield encodeBackupEnd({ bytes, crc });
  return null;
}

async function* chunksOf(source: SnapshotSource): AsyncGenerator<Uint8Array, void> {
  for (let chunk = await nextChunk(source); chunk !== null; chunk = await nextChunk(source))
    yield chunk;
}

/** Interleaves the shards' snapshot chunks, so that no shard closes its snapshot as idle. */
async function* interleave(parts: StoreSnapshot["parts"]): AsyncGenerator<Uint8Array, void> {
  const unfinished = new Map(parts.entries());
  while (unfinished.size > 0) {
    for (const [shard, part] of unfinished) {
      const chunk = await part.next();
      if (chunk === null) unfinished.delete(shard);
      else yield Buffer.concat([Uint8Array.of(shard), chunk]);
    }
  }
}

/** Encodes a snapshot as a backup file. The caller closes `source`. */
export function encodeBackup(identity: Origin, source: SnapshotSource): Parts {
  const { revision, metadata } = source;
  const { index, term, configuration, configurationIndex } = metadata;
  const fields = { revision, index, term, configurationIndex, members: configuration.members };
  return encodeFile(encodeHeader(BACKUP_VERSION, identity, fields), chunksOf(source));
}

/** Encodes the backup file of a sharded store, with the snapshots of all shards. */
export function encodeShardedBackup(
  origin: Origin & { readonly isPointInTime: boolean },
  { revision, states, parts }: Pick<StoreSnapshot, "revision" | "states" | "parts">,
): Parts {
  const shards = states.map((one) => Buffer.from(encode(shardStateFormat, one)).toString("base64"));
  const fields = { revision, pointInTime: origin.isPointInTime, shards };
  return encodeFile(encodeHeader(BACKUP_VERSION_SHARDED, origin, fields), interleave(parts));
}

/** An open backup, which the caller streams with `next` and then closes. */
export class Backup {
  /** The store's ID, and this node's name. */
  readonly identity: Origin;
  readonly revision: number;
  /** The index of the backup's last log entry. In a sharded store, it's that of shard 0. */
  readonly index: number;
  readonly term: number;
  /** The age of the backup's data. Null unless a stale backup was requested. */
  readonly age: StateAge | null;
  readonly #parts: Parts;
  readonly #close: () => void;

  constructor(
    identity: Origin,
    source: SnapshotSource | StoreSnapshot,
    about: { readonly age: StateAge | null; readonly onClose: () => void },
  ) {
    const isSharded = "parts" in source;
    const { index, term } = isSharded ? source : source.metadata;
    this.identity = isSharded ? { ...identity, clusterId: source.clusterId } : identity;
    this.revision = source.revision;
    this.index = index;
    this.term = term;
    this.age = about.age;
    this.#parts = isSharded
      ? encodeShardedBackup({ ...this.identity, isPointInTime: true }, source)
      : encodeBackup(identity, source);
    this.#close = () => {
      for (const part of isSharded ? source.parts : [source]) part.close();
      about.onClose();
    };
  }

  /**
   * Returns the next part of the file, or null at its end.
   * @throws ReplicaError OVERLOADED if the snapshot behind it had to be deleted, SHARD_UNAVAILABLE
   */
  async next(): Promise<Uint8Array | null> {
    const { value } = await this.#parts.next();
    return value;
  }

  /** Releases the backup's storage snapshot. Call it exactly once, even if the backup failed. */
  close(): void {
    this.#close();
  }
}
