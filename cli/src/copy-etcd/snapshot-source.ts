/**
 * Reads a file from `etcdctl snapshot save`: a bbolt database followed by its SHA-256. The bucket
 * `key` is the history. A row's key is revision u64, "_", position u64, and "t" for a deletion
 * (etcd's server/storage/mvcc/revision.go). Like etcd, this keeps the key names in memory.
 */
import { createHash } from "node:crypto";
import type { FileHandle } from "node:fs/promises";
import { KeyValue } from "@kvcluster/protocol/etcd";
import { LeaseRecord } from "@kvcluster/protocol/etcd-import";
import { RoleRecord, UserRecord } from "@kvcluster/protocol/etcd-snapshot";
import type { Accounts } from "./accounts.ts";
import { BoltFile, type BoltRow } from "./bolt.ts";
import { deletionOf, nameOf, type Range, rangeOfPrefix } from "./etcd-keys.ts";
import { appendChange, type Changes, HistoryGapError, type Source } from "./source.ts";

const DIGEST_BYTES = 32;
const DELETION_KEY_BYTES = 18;
const PART_BYTES = 4 * 1024 * 1024;
/** The snapshot's metadata keys that hold etcd's finished and scheduled compact revisions. */
const COMPACTION_ROWS = ["finishedCompactRev", "scheduledCompactRev"];

/**
 * Verifies the checksum.
 * @throws Error unless the file ends with the digest of the rest
 */
async function checkDigest(file: FileHandle, end: number): Promise<string> {
  if (end > 0) {
    const hash = createHash("sha256");
    const content = file.createReadStream({ start: 0, end: end - 1, autoClose: false });
    for await (const part of content) hash.update(part);
    const { buffer } = await file.read(Buffer.alloc(DIGEST_BYTES), 0, DIGEST_BYTES, end);
    if (hash.digest().equals(buffer)) return buffer.toString("hex");
  }
  throw new Error(
    "the file's SHA-256 is wrong: it's damaged, or isn't from `etcdctl snapshot save`",
  );
}

function toChange({ key, value }: BoltRow): KeyValue {
  const kv = KeyValue.decode(value);
  if (key.length !== DELETION_KEY_BYTES) return kv;
  return { ...deletionOf(kv.key), modRevision: key.readBigInt64BE(0) };
}

function later(revision: bigint, encoded: Buffer): bigint {
  const other = encoded.readBigInt64BE(0);
  if (other > revision) return other;
  return revision;
}

export class SnapshotSource implements Source {
  readonly range: Range = rangeOfPrefix(new Uint8Array(0));
  readonly #file: BoltFile;
  readonly #digest: string;
  readonly #oldest: bigint;
  readonly #newest: bigint;

  private constructor(file: BoltFile, digest: string) {
    this.#file = file;
    this.#digest = digest;
    this.#oldest = 1n;
    for (const { key, value } of file.rows("meta")) {
      if (COMPACTION_ROWS.includes(`${key}`)) this.#oldest = later(this.#oldest, value);
    }
    this.#newest = this.#oldest;
    for (const { key } of file.rows("key")) this.#newest = later(this.#newest, key);
  }

  /**
   * Opens and verifies a snapshot. The file must stay open.
   * @throws Error if it's damaged
   */
  static async open(file: FileHandle): Promise<SnapshotSource> {
    const end = (await file.stat()).size - DIGEST_BYTES;
    const digest = await checkDigest(file, end);
    return new SnapshotSource(new BoltFile(file.fd, end), digest);
  }

  /** Returns etcd's users and roles. */
  accounts(): Accounts {
    const users = Array.from(this.#file.rows("authUsers"), ({ value }) => {
      const { name, password, roles, options } = UserRecord.decode(value);
      return { name, roles, hasNoPassword: options?.noPassword === true, passwordHash: password };
    });
    const roles = Array.from(this.#file.rows("authRoles"), ({ value }) => {
      const { name, keyPermission } = RoleRecord.decode(value);
      return { name, permissions: keyPermission };
    });
    return { users, roles };
  }

  async identify(): Promise<string> {
    return `snapshot ${this.#digest}`;
  }

  async oldestRevision(): Promise<bigint> {
    return this.#oldest;
  }

  async newestRevision(): Promise<bigint> {
    return this.#newest;
  }

  async *keys(revision: bigint): AsyncGenerator<KeyValue, void, void> {
    const latest = new Map<string, readonly [offset: number, length: number]>();
    for (const row of this.#history()) {
      if (row.change.modRevision > revision) break;
      if (row.change.version === 0n) latest.delete(nameOf(row.change));
      else latest.set(nameOf(row.change), [row.offset, row.value.length]);
    }
    for (const [, location] of [...latest].sort(([one], [other]) => (one < other ? -1 : 1))) {
      yield KeyValue.decode(this.#file.read(...location));
    }
  }

  async *changes(from: bigint): AsyncGenerator<Changes, void, void> {
    if (from < this.#oldest) throw new HistoryGapError(this.#oldest);
    const revisions: KeyValue[][] = [];
    let bytes = 0;
    for (const { change, value } of this.#history()) {
      if (change.modRevision < from) continue;
      appendChange(revisions, change);
      bytes += value.length;
      if (bytes < PART_BYTES || revisions.length === 1) continue;
      yield { revisions: revisions.splice(0, revisions.length - 1), upTo: change.modRevision - 1n };
      bytes = 0;
    }
    yield { revisions, upTo: this.#newest };
  }

  /** As in etcd's own restore, a lease without a checkpoint gets its full TTL. */
  async leases(ids: readonly bigint[]): Promise<readonly LeaseRecord[]> {
    const leases = new Map(ids.map((ID) => [ID, { ID, TTL: 0n, remainingTTL: 0n }]));
    for (const { value } of this.#file.rows("lease")) {
      const { ID, TTL, remainingTTL } = LeaseRecord.decode(value);
      const hasCheckpoint = remainingTTL > 0n && remainingTTL < TTL;
      leases.set(ID, { ID, TTL, remainingTTL: hasCheckpoint ? remainingTTL : TTL });
    }
    return [...leases.values()];
  }

  /** Yields all changes, except the empty one that etcdutl's `--bump-revision` adds. */
  *#history(): Iterable<BoltRow & { readonly change: KeyValue }> {
    for (const row of this.#file.rows("key")) {
      const change = toChange(row);
      if (change.key.length > 0) yield { ...row, change };
    }
  }
}
