/** Small objects in the archive with which restores and tests report findings to the leader. */
import {
  ArchiveError,
  type Catalog,
  type DamageError,
  listSegments,
  type Marker,
  markerPath,
  NO_BYTES,
  readFull,
  readObject,
  segmentPath,
} from "../../archive/index.ts";
import type { Reader } from "./reader.ts";

/** Maximum number of damaged objects to recheck. Each may need a full backup's download. */
const RECHECKED_MAX = 10;

/** Uploads empty marker objects to the archive. Returns why that failed, or "" on success. */
export async function record(
  reader: Reader,
  markers: readonly (readonly [string, Marker])[],
): Promise<string> {
  try {
    for (const [directory, marker] of markers)
      await reader.store.put(markerPath(directory, marker), NO_BYTES);
    return "";
  } catch (error) {
    if (!(error instanceof ArchiveError)) throw error;
    reader.warn(`the outcome isn't recorded in the archive: ${error.message}`);
    return `${error.code}: ${error.message}`;
  }
}

export async function markDamage(
  reader: Reader,
  { directory, subject }: DamageError,
): Promise<void> {
  await record(reader, [[directory, { type: "damaged", timeMs: Date.now(), ...subject }]]);
}

/** Removes the damage markers of objects that were repaired, or only damaged in transit. */
export async function unmarkRepaired(reader: Reader, catalog: Catalog): Promise<void> {
  const damaged = catalog.markers.flatMap((one) => (one.type === "damaged" ? [one] : []));
  for (const markers of [...Map.groupBy(damaged, ({ id }) => id).values()].slice(-RECHECKED_MAX)) {
    try {
      if (markers[0] === undefined || !(await readWhole(reader, catalog, markers[0]))) continue;
      for (const one of markers) await reader.store.delete(markerPath(catalog.directory, one));
    } catch (error) {
      if (!(error instanceof ArchiveError)) throw error;
      reader.warn(`a marker of damage stays, because ${error.message}`);
    }
  }
}

/**
 * Reads a backup or segment in full.
 * @returns whether it's listed.
 * @throws ArchiveError
 */
async function readWhole(
  reader: Reader,
  catalog: Catalog,
  subject: DamageError["subject"],
): Promise<boolean> {
  const { id, index } = subject;
  const full = catalog.manifests.find((one) => one.id === id);
  if (full !== undefined) {
    for await (const _ of readFull(reader, catalog.directory, full));
    return true;
  }
  for await (const segment of listSegments(reader, catalog, { after: index - 1, last: index })) {
    if (segment.id !== id) continue;
    await readObject(reader, segmentPath(catalog.directory, segment), subject);
    return true;
  }
  return false;
}
