/**
 * A backup of the whole state: a header that describes it, the store's own checksummed chunks, and
 * an end with totals (protocol/src/backup.ts). A backup that can't be finished never gets its end.
 */
import { crc32 } from "node:zlib";
import { BACKUP_MAGIC, BACKUP_VERSION, encodeBackupEnd } from "@kvcluster/protocol";
import { ByteWriter } from "../../codec/index.ts";
import type { Identity as NodeIdentity, SnapshotSource, StateAge } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";

/** The bytes before the first chunk. */
function encodeHeader(identity: NodeIdentity, source: SnapshotSource): Uint8Array {
  const { index, term, configuration, configurationIndex } = source.metadata;
  const header = JSON.stringify({
    clusterId: identity.clusterId,
    node: identity.name,
    createdAt: new Date().toISOString(),
    revision: source.revision,
    index,
    term,
    configurationIndex,
    members: configuration.members,
  });
  const magic = Buffer.from(BACKUP_MAGIC, "latin1");
  return new ByteWriter(1024).raw(magic).u8(BACKUP_VERSION).text(header).finish();
}

function frame(chunk: Uint8Array): Uint8Array {
  return new ByteWriter(chunk.length + 4).bytes(chunk).finish();
}

/** @throws ApiError OVERLOADED if the state was replaced and its old copy deleted */
function nextChunk(source: SnapshotSource): Promise<Uint8Array | null> {
  return new Promise((resolve, reject) => {
    source.next(resolve, () => {
      const why = "this node received two snapshots from the leader while it sent the backup";
      reject(new ApiError("OVERLOADED", why));
    });
  });
}

/** The bytes of a backup file. The caller closes `source`. */
export async function* encodeBackup(
  identity: NodeIdentity,
  source: SnapshotSource,
): AsyncGenerator<Uint8Array, null> {
  let bytes = 0;
  let crc = 0;
  const count = (part: Uint8Array): Uint8Array => {
    bytes += part.length;
    crc = crc32(part, crc);
    return part;
  };
  yield count(encodeHeader(identity, source));
  for (let chunk = await nextChunk(source); chunk !== null; chunk = await nextChunk(source)) {
    yield count(frame(chunk));
  }
  yield encodeBackupEnd({ bytes, crc });
  return null;
}

/** An open backup, which the caller streams with `next` and then closes. */
export class Backup {
  readonly identity: NodeIdentity;
  readonly revision: number;
  /** The index of the last log entry that it contains. */
  readonly index: number;
  readonly term: number;
  /** null unless a stale backup was requested. */
  readonly age: StateAge | null;
  readonly #parts: AsyncGenerator<Uint8Array, null>;
  readonly #close: () => void;

  constructor(
    identity: NodeIdentity,
    source: SnapshotSource,
    about: { readonly age: StateAge | null; readonly onClose: () => void },
  ) {
    this.identity = identity;
    this.revision = source.revision;
    this.index = source.metadata.index;
    this.term = source.metadata.term;
    this.age = about.age;
    this.#parts = encodeBackup(identity, source);
    this.#close = () => {
      source.close();
      about.onClose();
    };
  }

  /**
   * Returns the next part of the file, or null at its end.
   * @throws ApiError OVERLOADED if the snapshot behind it had to be deleted
   */
  async next(): Promise<Uint8Array | null> {
    const { value } = await this.#parts.next();
    return value;
  }

  /** Releases the snapshot. Call it exactly once, whether or not the backup is complete. */
  close(): void {
    this.#close();
  }
}
