/** Opens the object store that a URL names. Nothing is loaded or contacted until the first call. */
import type { ObjectStore } from "../../archive/index.ts";
import { DirectoryStore } from "./directory-store.ts";
import { STORE_LIMITS, type StoreLimits } from "./limits.ts";
import { toArchiveError } from "./store-error.ts";
import { parseStoreUrl } from "./store-url.ts";

/** @throws ArchiveError ARCHIVE_URL_INVALID */
export function openStore(url: string, overrides: Partial<StoreLimits> = {}): ObjectStore {
  const location = parseStoreUrl(url);
  const limits = { ...STORE_LIMITS, ...overrides };
  let store: ObjectStore | undefined;
  const call = async <T>(task: (opened: ObjectStore) => Promise<T>): Promise<T> => {
    try {
      if (location.type === "directory") store ??= new DirectoryStore(location.path, limits);
      else if (store === undefined) {
        const { S3Store } = await import("./s3-store.ts");
        store ??= new S3Store(location, limits);
      }
      return await task(store);
    } catch (error) {
      throw toArchiveError(error, location);
    }
  };
  return {
    put: (path, bytes) => call((opened) => opened.put(path, bytes)),
    get: (path) => call((opened) => opened.get(path)),
    list: (directory) => call((opened) => opened.list(directory)),
    delete: (path) => call((opened) => opened.delete(path)),
  };
}
