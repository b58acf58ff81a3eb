/**
 * Lists what an archive has of one shard. The bucket is the only catalog. Memory grows with the
 * number of hours and gaps, not with the number of segments.
 */
import type { RestorePoint } from "@kvcluster/protocol";
import {
  type FullBackup,
  fullName,
  hourOf,
  LOG_ID,
  type LogRange,
  type Marker,
  markerName,
  type NameFormat,
  type Segment,
  type StateSample,
  sampleName,
  segmentName,
  termOfWriter,
} from "./names.ts";
import { mergeRanges, pointsOf, thinned } from "./periods.ts";
import type { ObjectStore } from "./ports.ts";

/** A directory of segments, with their lowest and highest index. */
export interface LogDirectory {
  readonly path: string;
  readonly first: number;
  readonly last: number;
  /** The archived log ranges, without the segments that are marked as damaged or expired. */
  readonly ranges: readonly LogRange[];
  /** Some of the segments' ends, including the last one of each range. */
  readonly points: readonly RestorePoint[];
}

/** What an archive has of one shard. All lists are sorted, oldest first. */
export interface Catalog {
  readonly directory: string;
  readonly ranges: readonly LogRange[];
  readonly logDirectories: readonly LogDirectory[];
  /** The full backups that are complete, and marked neither as damaged nor as expired. */
  readonly fulls: readonly FullBackup[];
  readonly manifests: readonly FullBackup[];
  readonly samples: readonly StateSample[];
  readonly markers: readonly Marker[];
}

/** Parses the names in a directory, and ignores foreign ones. The result is sorted by name. */
export async function listNames<T>(
  store: ObjectStore,
  directory: string,
  format: NameFormat<T>,
): Promise<readonly (T & { readonly objectBytes: number })[]> {
  const { objects } = await store.list(directory);
  return objects
    .toSorted((one, other) => (one.name < other.name ? -1 : 1))
    .flatMap(({ name, bytes }) => {
      const value = format.read(name);
      return value === null ? [] : [{ ...value, objectBytes: bytes }];
    });
}

/** Yields all objects below a directory, in the order in which to delete them. */
export async function* walk(
  store: ObjectStore,
  directory: string,
): AsyncGenerator<{ readonly path: string; readonly bytes: number }, void> {
  const { objects, directories } = await store.list(directory);
  for (const { name, bytes } of objects) yield { path: `${directory}/${name}`, bytes };
  // Visit directories in name order, so that backup manifests are deleted before their data.
  for (const name of directories.toSorted()) yield* walk(store, `${directory}/${name}`);
}

export function idsMarked(markers: readonly Marker[], type: "damaged" | "expired"): Set<string> {
  return new Set(markers.flatMap((one) => (one.type === type ? [one.id] : [])));
}

/**
 * Reports whether a log segment was uploaded by one clone of the cluster after another clone had
 * taken over the archive. A clone notices a takeover only after an upload, so it can leave one.
 */
export function isForeign(markers: readonly Marker[], { writer, last }: Segment): boolean {
  return markers.some(
    ({ type, id, index }) =>
      type === "confirmed" && last > index && termOfWriter(writer) < termOfWriter(id),
  );
}

export function listMarkers(store: ObjectStore, directory: string): Promise<readonly Marker[]> {
  return listNames(store, `${directory}/markers`, markerName);
}

/** Lists the segments in one hour's directory, except those of a superseded cluster copy. */
export async function listHour(
  store: ObjectStore,
  path: string,
  markers: readonly Marker[],
): Promise<readonly (Segment & { readonly objectBytes: number })[]> {
  const confirmed = markers.filter(({ type }) => type === "confirmed");
  return (await listNames(store, path, segmentName)).filter((one) => !isForeign(confirmed, one));
}

/**
 * Finds the last archived log segment in a few requests, however large the archive is.
 * @param known an archived point whose hour is searched too, in case a clock was wrong
 */
export async function findLastSegment(
  store: ObjectStore,
  { directory, markers }: Pick<Catalog, "directory" | "markers">,
  known?: RestorePoint,
): Promise<Segment | undefined> {
  const hours = (await store.list(`${directory}/log`)).directories.toSorted();
  const near = known ? hours.filter((one) => one >= hourOf(known)).slice(0, OPEN_DIRECTORIES) : [];
  let last: Segment | undefined;
  for (const [age, hour] of hours.toReversed().entries()) {
    if (last !== undefined && age >= OPEN_DIRECTORIES && !near.includes(hour)) continue;
    for (const segment of await listHour(store, `${directory}/log/${hour}`, markers))
      if (segment.last >= (last?.last ?? 0)) last = segment;
  }
  return last;
}

/** Lists points of a shard's log, among them the last one that doesn't exceed a revision. */
export async function listPoints(
  store: ObjectStore,
  { logDirectories, markers }: Catalog,
  revision: number,
): Promise<readonly RestorePoint[]> {
  const known = logDirectories.flatMap(({ points }) => points);
  const hour = logDirectories.find(({ points }) => points.some((one) => one.revision > revision));
  return hour ? known.concat(pointsOf(await listHour(store, hour.path, markers))) : known;
}

/** Returns the highest log index in any archived object, usable or not. */
export function lastIndexOf({ logDirectories, manifests }: Catalog): number {
  return logDirectories.reduce(
    (most, { last }) => Math.max(most, last),
    manifests.at(-1)?.index ?? 0,
  );
}

/** How many of the newest hourly log directories are always listed again, as they may grow. */
const OPEN_DIRECTORIES = 2;

/** Lists a shard's archive. It caches what no longer changes, so repeated listings are cheap. */
export class CatalogReader {
  readonly #store: ObjectStore;
  readonly #directory: string;
  readonly #isCautious: boolean;
  /** Cached listings of the archived log's directories for past hours. Null if one is empty. */
  #closed = new Map<string, LogDirectory | null>();
  #completeIds = new Set<string>();
  /** Identifies the log files that listings currently omit, so that a change can be detected. */
  #hidden = "";
  #reads = 0;

  /** Creates a backup lister. `isCautious` omits uploads that a cloned cluster may supersede. */
  constructor(store: ObjectStore, directory: string, isCautious = false) {
    this.#isCautious = isCautious;
    this.#store = store;
    this.#directory = directory;
  }

  /** Clears the cache, so that the next `read` notices objects that have disappeared. */
  forget(): void {
    this.#forgetLog();
    this.#completeIds.clear();
  }

  #forgetLog(): void {
    this.#closed = new Map([...this.#closed].filter(([, known]) => known === null));
  }

  /** Makes the next `read` list the log directory of this segment's hour, even if it's old. */
  reopen(range: LogRange): void {
    this.#closed.delete(hourOf(range));
  }

  /** Lists a shard's backups, log files and event markers in the backup archive. */
  async read(): Promise<Catalog> {
    const [store, directory] = [this.#store, this.#directory];
    const markers = (await listMarkers(store, directory)).map(
      (one): Marker =>
        this.#isCautious && one.type === "claimed" ? { ...one, type: "confirmed" } : one,
    );
    const [damaged, expired] = [idsMarked(markers, "damaged"), idsMarked(markers, "expired")];
    const manifests = await listNames(store, `${directory}/full`, fullName);
    const fulls = await this.#complete(
      manifests.filter(({ id }) => !damaged.has(id) && !expired.has(id)),
    );
    const spans = markers.flatMap((one) =>
      one.type === "expired" && one.id === LOG_ID
        ? [{ after: one.index, before: fulls.find(({ index }) => index > one.index)?.index ?? 0 }]
        : [],
    );
    const writer = markers.findLast(({ type }) => type === "confirmed")?.id;
    const hidden = JSON.stringify([...damaged, spans, writer]);
    if (hidden !== this.#hidden) this.#forgetLog();
    this.#hidden = hidden;
    const logDirectories = await this.#readLog(
      markers,
      ({ id, first, last }) =>
        !damaged.has(id) && !spans.some(({ after, before }) => first > after && last < before),
    );
    const samples = await listNames(store, `${directory}/states`, sampleName);
    const ranges = mergeRanges(logDirectories.flatMap((one) => one.ranges));
    return { directory, ranges, logDirectories, fulls, manifests, samples, markers };
  }

  async #complete(manifests: readonly FullBackup[]): Promise<readonly FullBackup[]> {
    const ids = new Set<string>();
    for (const { id, parts } of manifests) {
      const path = `${this.#directory}/parts/${id}`;
      if (this.#completeIds.has(id) || (await this.#store.list(path)).objects.length >= parts)
        ids.add(id);
    }
    this.#completeIds = ids;
    return manifests.filter(({ id }) => ids.has(id));
  }

  async #readLog(
    markers: readonly Marker[],
    isUsable: (segment: Segment) => boolean,
  ): Promise<readonly LogDirectory[]> {
    // Relist one cached hourly directory per read: a leader with a wrong clock may add to any.
    this.#reads += 1;
    this.#closed.delete([...this.#closed.keys()][this.#reads % this.#closed.size] ?? "");
    const { directories } = await this.#store.list(`${this.#directory}/log`);
    const found = new Map<string, LogDirectory | null>();
    for (const name of directories.toSorted()) {
      const path = `${this.#directory}/log/${name}`;
      const known = this.#closed.get(name);
      if (known !== undefined) found.set(name, known);
      else found.set(name, summarize(path, await listHour(this.#store, path, markers), isUsable));
    }
    const all = [...found.values()].filter((one) => one !== null);
    // Sort by index, not by name: a wrong clock may have made a directory far in the future.
    const open = all.toSorted((one, other) => one.last - other.last).slice(-OPEN_DIRECTORIES);
    const paths = open.map(({ path }) => path);
    const isClosed = (name: string): boolean =>
      paths.length > 0 && paths.every((path) => `${this.#directory}/log/${name}` < path);
    this.#closed = new Map([...found].filter(([name]) => isClosed(name)));
    return all.sort((one, other) => one.first - other.first);
  }
}

function summarize(
  path: string,
  segments: readonly Segment[],
  isUsable: (segment: Segment) => boolean,
): LogDirectory | null {
  const [oldest] = segments;
  if (oldest === undefined) return null;
  const last = segments.reduce((most, one) => Math.max(most, one.last), 0);
  const ranges = mergeRanges(segments.filter(isUsable));
  const points = ranges.flatMap((range) =>
    thinned(pointsOf(segments.filter((one) => range.first <= one.last && one.last <= range.last))),
  );
  return { path, first: oldest.first, last, ranges, points };
}
