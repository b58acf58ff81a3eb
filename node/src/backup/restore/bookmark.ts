/**
 * Records how far a standby has restored an archive, so that it can continue after a restart. This
 * bookmark is stored in the same database as the data, so the two still match after a crash. It's
 * first written after the full backup is loaded, and then before each log segment.
 */
import {
  type Archive,
  ArchiveError,
  type Catalog,
  type FullBackup,
  fullPath,
  listSegments,
  readObject,
  segmentPath,
} from "../../archive/index.ts";
import { corrupt, type Engine, type EngineBatch } from "../../mvcc/index.ts";
import type { StateSummary } from "../../replica/index.ts";

/** The storage key of a restore's saved progress. It sorts first, so no snapshot includes it. */
const BOOKMARK_KEY = Uint8Array.of(0, 1);
const FORMAT = 1;
/** The error codes that affect a single archive object, so another may still be readable. */
const UNREADABLE = ["ARCHIVE_DAMAGED", "ARCHIVE_KEY_MISSING"];

export interface Bookmark {
  readonly directory: string;
  readonly full: FullBackup;
  /** The last replayed log segment: its path, last index, and the leader's state hash there. */
  readonly segment?: { readonly path: string; readonly last: number; readonly hash: number | null };
  /** Re-encryption progress: the last key done (base64). Once set, no more log is replayed. */
  readonly rekeyed?: { readonly purpose: string; readonly after: string };
}

/**
 * Reads the bookmark, or returns null if there's none in this format.
 * @throws StorageError
 */
export function readBookmark(engine: Engine): Bookmark | null {
  const [row] = engine.getMany([BOOKMARK_KEY]);
  if (row?.[0] !== FORMAT) return null;
  try {
    return JSON.parse(Buffer.from(row.subarray(1)).toString());
  } catch (cause) {
    throw corrupt(engine.path, "the standby's bookmark can't be decoded", cause);
  }
}

export function putBookmark(batch: EngineBatch, bookmark: Bookmark): void {
  const text = Buffer.from(JSON.stringify(bookmark));
  batch.put(BOOKMARK_KEY, Buffer.concat([Uint8Array.of(FORMAT), text]));
}

/** Deletes the state's saved archive position, so that no standby resumes from this state. */
export function removeBookmark(engine: Engine): void {
  const batch = engine.createBatch();
  batch.delete(BOOKMARK_KEY);
  engine.write(batch, { sync: true });
}

/**
 * Checks that a standby's saved state was built from this archive. Log segments and full backups
 * have random IDs, so no other cluster's backups have an object of the same name.
 *
 * @returns why the state doesn't belong to the archive, or null if it does
 * @throws ArchiveError if that can't be decided now, or the encryption keys can't read the archive
 */
export async function checkBookmark(
  archive: Archive,
  catalog: Catalog,
  { directory, full, segment, state }: Bookmark & { readonly state: StateSummary },
): Promise<string | null> {
  if (directory !== catalog.directory) return "it's from another timeline or shard";
  const objects = catalog.fulls.map((one) => ({ ...one, path: fullPath(directory, one) }));
  if (segment === undefined) {
    if (!objects.some(({ id }) => id === full.id)) return "the archive lacks its full backup";
    await openAny(archive, objects.toReversed());
    return null;
  }
  const { path, last, hash } = segment;
  if (state.appliedIndex === last && hash !== null && hash !== state.hash >>> 0)
    return "its hash differs from the leader's";
  for await (const one of listSegments(archive, catalog, { after: last - 1, last })) {
    if (segmentPath(directory, one) !== path) continue;
    await openAny(archive, [{ path, id: one.id, index: last }, ...objects.toReversed()]);
    return null;
  }
  return `the archive lacks its last segment, ${path}`;
}

/** Decrypts any one archive object, to verify the encryption keys and select the right ring. */
async function openAny(
  archive: Archive,
  objects: readonly { readonly path: string; readonly id: string; readonly index: number }[],
): Promise<void> {
  const errors: ArchiveError[] = [];
  for (const object of objects) {
    try {
      await readObject(archive, object.path, object);
      return;
    } catch (error) {
      if (!(error instanceof ArchiveError && UNREADABLE.includes(error.code))) throw error;
      errors.push(error);
    }
  }
  throw errors[0];
}
