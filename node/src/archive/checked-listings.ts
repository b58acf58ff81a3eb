/**
 * Notices a server whose listings omit objects. The bucket is the only catalog, so such a listing
 * would hide backups from a restore, and make retention delete their parts.
 */
import { ArchiveError, type Listing, type ObjectStore } from "./ports.ts";

/** The latest uploads are remembered: this many in each of this many directories. */
export const REMEMBERED_MAX = { paths: 8, directories: 64 } as const;

export function incompleteListing(directory: string): ArchiveError {
  // Without the hour or the backup's ID, so that the message stays the same.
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

/** `list` fails with ARCHIVE_LISTING_INCOMPLETE if it lacks an upload that `get` still finds. */
export function withCheckedListings(store: ObjectStore): ObjectStore {
  /** By directory. Both levels are in the order of the uploads. */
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
      // Directories of segments and parts come and go. The others must not be displaced by them.
      const all = [...uploads.keys()];
      uploads.delete(all.find((one) => /\/(log|parts)\//.test(one)) ?? all[0] ?? "");
    },
    delete(path) {
      forget(path);
      return store.delete(path);
    },
    async list(directory) {
      const prefix = directory === "" ? "" : `${directory}/`;
      // Only uploads that have ended before the listing begins must be in it.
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
