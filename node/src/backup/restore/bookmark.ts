/**
 * Records where in an archive a standby's state came from, so that it can continue after a restart.
 * The bookmark is a row of the state's own engine. A crash keeps a prefix of the writes, so the row
 * always fits the state: it's first written after the import, and then ahead of each segment.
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

/** The bookmark's key. It sorts before all rows of the state, so no snapshot includes it. */
const BOOKMARK_KEY = Uint8Array.of(0, 1);
const FORMAT = 1;
/** The error codes that affect a single archive object, so another may still be readable. */
const UNREADABLE = ["ARCHIVE_DAMAGED", "ARCHIVE_KEY_MISSING"];

export interface Bookmark {
  readonly directory: string;
  readonly full: FullBackup;
  /** The latest log segment. The state ends at or before `last`, whose leader hash is `hash`. */
  readonly segment?: { readonly path: string; readonly last: number; readonly hash: number | null };
  /** Set once values up to the key `after` (base64) are re-encrypted, which ends log replay. */
  readonly rekeyed?: { readonly purpose: string; readonly after: string };
}

/** Reads the bookmark, or returns null if there's none in this format. @throws StorageError */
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

/** Removes the bookmark, so that no standby resumes from this state. */
export function removeBookmark(engine: Engine): void {
  const batch = engine.createBatch();
  batch.delete(BOOKMARK_KEY);
  engine.write(batch, { sync: true });
}

/**
 * Checks that a saved state is on the archive's history. Segments and full backups have random IDs,
 * so no other history has an object of the same name, even if it has the same timeline.
 *
 * @returns why the state doesn't belong to the archive, or null if it does
 * @throws ArchiveError if that can't be decided now, or the keys can't read the archive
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

/** Opens any archive object, to check the keys and give the cipher the archive's key ring. */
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
