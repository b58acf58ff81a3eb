/** Reads full backups and segments in order, with a bounded number of downloads ahead. */
import { ByteReader } from "../../codec/index.ts";
import type { Entry } from "../../raft/index.ts";
import { type Catalog, listHour } from "../catalog.ts";
import { type FullBackup, fullPath, partPath, type Segment, segmentPath } from "../names.ts";
import {
  DamageError,
  decodeSegment,
  partFormat,
  readObject,
  type SegmentContents,
} from "../objects.ts";
import { type Archive, ArchiveError } from "../ports.ts";

/** Limits on prefetching. A day has thousands of small segments, so downloads must overlap. */
const AHEAD_MAX = { objects: 16, bytes: 6 * 1024 * 1024 };

/** Size of the smallest buffer that is freed explicitly. A smaller one may share its memory. */
const FREED_BYTES_MIN = 256 * 1024;

interface Sized {
  readonly objectBytes: number;
}

/** Downloads objects ahead, in order. An error is thrown only when the caller reaches it. */
async function* prefetch<T extends Sized>(
  items: AsyncIterable<T> | Iterable<T>,
  read: (item: T) => Promise<Uint8Array>,
): AsyncGenerator<{ readonly item: T; readonly download: Promise<Uint8Array> }, void> {
  const queue: { readonly item: T; readonly download: Promise<Uint8Array> }[] = [];
  const queuedBytes = (): number => queue.reduce((sum, { item }) => sum + item.objectBytes, 0);
  for await (const item of items) {
    const download = read(item);
    download.catch(() => undefined);
    queue.push({ item, download });
    while (queue.length >= AHEAD_MAX.objects || queuedBytes() >= AHEAD_MAX.bytes)
      yield* queue.splice(0, 1);
  }
  yield* queue;
}

/**
 * Yields a full backup's snapshot chunks, each valid until the next.
 * @throws ArchiveError
 */
export async function* readFull(
  archive: Archive,
  directory: string,
  full: FullBackup,
): AsyncGenerator<Uint8Array, void> {
  await readObject(archive, fullPath(directory, full), full);
  const objectBytes = full.bytes / full.parts;
  const parts = Array.from({ length: full.parts }, (_, at) => ({
    objectBytes,
    path: partPath(directory, full.id, at),
  }));
  const read = ({ path }: { readonly path: string }) => readObject(archive, path, full);
  for await (const { download } of prefetch(parts, read)) {
    const part = await download;
    yield* partFormat.read(new ByteReader(part));
    // Free each part at once, or garbage collection would take a third of a restore's CPU time.
    if (part.length >= FREED_BYTES_MIN && part.buffer instanceof ArrayBuffer)
      part.buffer.transfer(0);
  }
}

/** The log entries to read: those with an index in (after, last]. */
interface Wanted {
  readonly after: number;
  readonly last: number;
}

/** Yields the wanted segments by their first index, even where directories overlap. */
export async function* listSegments(
  { store }: Archive,
  catalog: Catalog,
  { after, last }: Wanted,
): AsyncGenerator<Segment & Sized, void> {
  const isWanted = (one: Pick<Segment, "first" | "last">): boolean =>
    one.last > after && one.first <= last;
  const directories = catalog.logDirectories.filter(isWanted);
  let waiting: (Segment & Sized)[] = [];
  for (const [at, { path }] of directories.entries()) {
    waiting = [...waiting, ...(await listHour(store, path, catalog.markers)).filter(isWanted)];
    waiting.sort((one, other) => one.first - other.first);
    const next = directories[at + 1]?.first ?? Number.POSITIVE_INFINITY;
    yield* waiting.filter(({ first }) => first <= next);
    waiting = waiting.filter(({ first }) => first > next);
  }
}

export interface LogPiece extends SegmentContents {
  readonly path: string;
}

/**
 * Yields the wanted Raft entries from the archived log files, each once. Overlapping files are
 * compared, and can replace a damaged one. The last piece may extend past the wanted range.
 *
 * @throws ArchiveError ARCHIVE_DAMAGED, ARCHIVE_FORKED, ARCHIVE_GAP
 */
export async function* readLog(
  archive: Archive,
  catalog: Catalog,
  wanted: Wanted & { readonly followsFull?: boolean },
): AsyncGenerator<LogPiece, void> {
  const pathOf = (one: Segment): string => segmentPath(catalog.directory, one);
  const read = (one: Segment) => readObject(archive, pathOf(one), { id: one.id, index: one.last });
  let next = wanted.after + 1;
  let tip: LogPiece = { path: "", entries: [], hash: null };
  // Log entries aren't yielded until they've been compared with all overlapping log segments.
  let held: LogPiece[] = [];
  let damage: DamageError | null = null;
  // Start one log entry early, to check that the archived log matches the full backup's end.
  const listed = { ...wanted, after: wanted.after - Number(wanted.followsFull ?? false) };
  for await (const { item, download } of prefetch(listSegments(archive, catalog, listed), read)) {
    if (item.first > next) break;
    if (item.first === next) yield* held.splice(0);
    const plain = await download.catch((error: unknown) => {
      if (error instanceof DamageError) return error;
      throw error;
    });
    if (plain instanceof DamageError) {
      if (item.last >= next) damage = plain;
      continue;
    }
    const piece = { path: pathOf(item), ...decodeSegment(plain, item.first, item.last) };
    const fork = findFork(tip.entries, piece.entries);
    if (fork !== undefined) {
      yield* held.map((one) => ({
        ...one,
        hash: null,
        entries: one.entries.filter(({ index }) => index < fork),
      }));
      throw forked(`${tip.path} and ${piece.path} differ at entry ${fork}`);
    }
    if (tip.path === "") tip = piece;
    if (item.last < next) continue;
    yield* held;
    held = [{ ...piece, entries: piece.entries.slice(next - item.first) }];
    [tip, next] = [piece, item.last + 1];
  }
  yield* held;
  if (next <= wanted.last)
    throw (
      damage ??
      new ArchiveError("ARCHIVE_GAP", `no segment in ${catalog.directory} has entry ${next}`)
    );
}

function forked(detail: string): ArchiveError {
  const advice = "two clusters had copies of the same volumes; restore to an earlier point";
  return new ArchiveError("ARCHIVE_FORKED", `${detail}: ${advice}`);
}

/** Returns the first index at which two lists of entries have different entries. */
function findFork(earlier: readonly Entry[], later: readonly Entry[]): number | undefined {
  const offset = (later[0]?.index ?? 0) - (earlier[0]?.index ?? 0);
  return earlier.slice(offset, offset + later.length).find(({ term, data }, at) => {
    const other = later[at];
    return (
      other?.term !== term ||
      other.data.length !== data.length ||
      data.some((byte, n) => byte !== other.data[n])
    );
  })?.index;
}
