/**
 * Detects an object store whose listings omit objects. The bucket is the only catalog, so such a
 * listing would hide backups from a restore, and make retention delete their parts.
 */
import { ArchiveError, type Listing, type ObjectStore } from "./ports.ts";

/** How many recent uploads are remembered per directory, and for how many directories. */
export const REMEMBERED_MAX = { paths: 8, directories: 64 } as const;

export function incompleteListing(directory: string): ArchiveError {
  // Name only the top two directory levels, so that repeated errors have the same message.
  const name = directory.split("/").slice(0, 2).join("/");
  return new ArchiveError(
    "ARCHIVE_LISTING_INCOMPLETE",
    `the server's listing of ${name}/ omits an object that was just stored, so restores may ` +
      "miss backups: allow s3:ListBucketVersions, or upgrade or replace the server",
  );
}

function isListed({ objects, directories }: Listing, relativePath: string): boolean {
  const [name = "", ...rest] = relativePath.split("/");
  return rest.length > 0 ? directories.includes(name) : objects.some((one) => one.name === name);
}

/** Wraps an object store: a listing without a recent upload throws ARCHIVE_LISTING_INCOMPLETE. */
export function withCheckedListings(store: ObjectStore): ObjectStore {
  /** The recently uploaded paths by directory. Directories and paths are both in upload order. */
  const uploads = new Map<string, readonly string[]>();
  const parentOf = (path: string): string => path.slice(0, path.lastIndexOf("/") + 1);
  const without = (path: string): readonly string[] =>
    (uploads.get(parentOf(path)) ?? []).filter((one) => one !== path);
  const forget = (path: string): void => {
    if (uploads.has(parentOf(path))) uploads.set(parentOf(path), without(path));
  };
  return {
    get: (path) => store.get(path),
    async put(path, bytes) {
      await store.put(path, bytes);
      const paths = [...without(path), path].slice(-REMEMBERED_MAX.paths);
      uploads.delete(parentOf(path));
      uploads.set(parentOf(path), paths);
      if (uploads.size <= REMEMBERED_MAX.directories) return;
      // Too many directories are tracked: forget one, preferably of log files or backup parts.
      const all = [...uploads.keys()];
      uploads.delete(all.find((one) => /\/(log|parts)\//.test(one)) ?? all[0] ?? "");
    },
    delete(path) {
      forget(path);
      return store.delete(path);
    },
    async list(directory) {
      const prefix = directory === "" ? "" : `${directory}/`;
      // Only uploads that finished before the listing began are required to be in it.
      const expected = [...uploads.values()].flat().filter((path) => path.startsWith(prefix));
      const listing = await store.list(directory);
      for (const path of expected) {
        if (isListed(listing, path.slice(prefix.length))) continue;
        if ((await store.get(path)) !== null) throw incompleteListing(directory);
        forget(path);
      }
      return listing;
    },
  };
}
