/** Reads a versioned bucket's history: its objects at a past time, and a list of its changes. */
import { posix } from "node:path";
import type { BucketChange } from "@kvcluster/protocol";
import { LRUCache } from "lru-cache";
import { ArchiveError, type Listing, type ObjectStore, TIMELINES } from "../../archive/index.ts";
import { checkNameCount, checkPath } from "./limits.ts";
import { nullIfUnavailable, type S3Connection } from "./s3-connection.ts";
import { hasVersioning, listVersions } from "./s3-listing.ts";
import { download } from "./s3-store.ts";
import { changesIn, groupChanges, objectsBefore, type StoredVersion } from "./versions.ts";

/** Number of cached directory listings: enough for a restore of 16 shards at once. */
const DIRECTORIES_CACHED = 64;
/** Maximum depth of the archive's directories, as in CLUSTER/log/HOUR. */
const DEPTH_MAX = 3;

interface PastDirectory extends Listing {
  readonly objects: readonly StoredVersion[];
}

async function assertVersioned(connection: S3Connection): Promise<void> {
  if ((await hasVersioning(connection)) !== false) return;
  const why = "versioning was never on, so it has no earlier states: use the URL without asOf";
  throw new ArchiveError("ARCHIVE_NOT_VERSIONED", why);
}

export class PastS3Store implements ObjectStore {
  readonly #connection: S3Connection;
  readonly #timeMs: number;
  readonly #listings = new LRUCache<string, Promise<PastDirectory>>({ max: DIRECTORIES_CACHED });
  #isChecked = false;

  constructor(connection: S3Connection, timeMs: number) {
    this.#connection = connection;
    this.#timeMs = timeMs;
  }

  put(): Promise<void> {
    const why = "a URL with asOf can only be read: archive to a URL without it";
    return Promise.reject(new ArchiveError("ARCHIVE_READ_ONLY", why));
  }

  delete(): Promise<void> {
    return this.put();
  }

  async get(path: string): Promise<Uint8Array | null> {
    const { dir, base } = posix.parse(checkPath(path));
    const version = (await this.list(dir)).objects.find(({ name }) => name === base);
    return version === undefined ? null : await download(this.#connection, path, version.id);
  }

  list(directory: string): Promise<PastDirectory> {
    const listing =
      this.#listings.get(directory) ??
      this.#read(directory).catch((error: unknown) => {
        this.#listings.delete(directory);
        throw error;
      });
    this.#listings.set(directory, listing);
    return listing;
  }

  async #read(directory: string): Promise<PastDirectory> {
    if (!this.#isChecked) await assertVersioned(this.#connection);
    this.#isChecked = true;
    const { versions, directories } = await listVersions(this.#connection, directory);
    return { objects: objectsBefore(versions, this.#timeMs), directories };
  }
}

/** Lists every version in the archive. The result is sorted by time. */
export async function readChanges(connection: S3Connection): Promise<readonly BucketChange[]> {
  await assertVersioned(connection);
  const changes: (readonly BucketChange[])[] = [];
  const pending = [""];
  for (const directory of pending) {
    const listing = await listVersions(connection, directory);
    changes.push(groupChanges(changesIn(directory, listing.versions)));
    if (directory.split("/").length < DEPTH_MAX)
      for (const name of listing.directories) pending.push(posix.join(directory, name));
    checkNameCount(pending.length, connection.limits);
  }
  return groupChanges(changes.flat());
}

/** Lists when backup histories were deleted. Empty if the bucket's versions can't be listed. */
export async function readDeletedTimelines(
  connection: S3Connection,
): Promise<readonly BucketChange[]> {
  if ((await hasVersioning(connection)) === false) return [];
  const listing = await listVersions(connection, TIMELINES).catch(nullIfUnavailable);
  return changesIn(TIMELINES, listing?.versions ?? []).filter(({ type }) => type === "deleted");
}
