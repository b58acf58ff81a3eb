/** Opens the object store that a URL names. Nothing is loaded or contacted until the first call. */
import type { BucketChange } from "@kvcluster/protocol";
import { ArchiveError, type ObjectStore, withCheckedListings } from "../../archive/index.ts";
import { DirectoryStore } from "./directory-store.ts";
import { STORE_LIMITS, type StoreLimits } from "./limits.ts";
import { toArchiveError } from "./store-error.ts";
import { parseStoreUrl, type S3Location, type StoreLocation } from "./store-url.ts";

async function connect(location: S3Location, limits: StoreLimits) {
  return new (await import("./s3-connection.ts")).S3Connection(location, limits);
}

async function load(location: StoreLocation, limits: StoreLimits): Promise<ObjectStore> {
  if (location.type === "directory") return new DirectoryStore(location.path, limits);
  const connection = await connect(location, limits);
  if (location.asOfMs === null) return new (await import("./s3-store.ts")).S3Store(connection);
  return new (await import("./s3-past.ts")).PastS3Store(connection, location.asOfMs);
}

/**
 * Opens the object store at a URL.
 * @throws ArchiveError ARCHIVE_URL_INVALID
 */
export function openStore(url: string, overrides: Partial<StoreLimits> = {}): ObjectStore {
  const location = parseStoreUrl(url);
  let store: Promise<ObjectStore> | undefined;
  const call = async <T>(
    name: keyof ObjectStore,
    task: (opened: ObjectStore) => Promise<T>,
  ): Promise<T> => {
    try {
      store ??= load(location, { ...STORE_LIMITS, ...overrides }).then(withCheckedListings);
      return await task(await store);
    } catch (error) {
      throw toArchiveError(error, location, name);
    }
  };
  return {
    put: (path, bytes) => call("put", (opened) => opened.put(path, bytes)),
    get: (path) => call("get", (opened) => opened.get(path)),
    list: (directory) => call("list", (opened) => opened.list(directory)),
    delete: (path) => call("delete", (opened) => opened.delete(path)),
  };
}

async function readPast(
  location: S3Location,
  name: "readChanges" | "readDeletedTimelines",
): Promise<readonly BucketChange[]> {
  try {
    return await (await import("./s3-past.ts"))[name](await connect(location, STORE_LIMITS));
  } catch (error) {
    throw toArchiveError(error, location, "list");
  }
}

/**
 * Lists when a versioned bucket's objects were deleted or overwritten.
 * @throws ArchiveError
 */
export function listBucketChanges(url: string): Promise<readonly BucketChange[]> {
  const location = parseStoreUrl(url);
  if (location.type === "s3") return readPast(location, "readChanges");
  throw new ArchiveError("ARCHIVE_NOT_VERSIONED", "a directory has no earlier states");
}

/**
 * Throws if a versioned bucket shows that an empty archive once had backups, so that a new cluster
 * doesn't start blank after someone deleted them.
 * @throws ArchiveError ARCHIVE_DELETED
 */
export async function assertNeverUsed(url: string): Promise<void> {
  const location = parseStoreUrl(url);
  if (location.type !== "s3") return;
  const [deleted] = await readPast(location, "readDeletedTimelines");
  if (deleted === undefined || deleted.fromMs >= (location.asOfMs ?? Number.POSITIVE_INFINITY))
    return;
  throw new ArchiveError(
    "ARCHIVE_DELETED",
    `the archive was deleted at about ${new Date(deleted.fromMs).toISOString()}, but the bucket ` +
      "has its versions: restore with asOf and a time from `kv backup versions`, or use another " +
      "prefix to start blank",
  );
}
