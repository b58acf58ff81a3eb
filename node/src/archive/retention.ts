/**
 * Deletes what a shard's archive no longer has to keep. A full backup first expires, and its parts
 * and segments stay for a grace period, so that running restores finish. Each pass starts from the
 * bucket's names alone, so it can be interrupted anywhere.
 */
import { type Catalog, idsMarked, listNames, walk } from "./catalog.ts";
import { verifies } from "./markers.ts";
import {
  fullPath,
  LOG_ID,
  type Marker,
  markerPath,
  type Subject,
  samplePath,
  segmentName,
  termOfWriter,
  timeOfId,
} from "./names.ts";
import { NO_BYTES } from "./objects.ts";
import { rangeAt } from "./periods.ts";
import type { ObjectStore } from "./ports.ts";

const TEST_MARKERS_KEPT = 10;
const WRITER_MARKERS: ReadonlySet<Marker["type"]> = new Set(["claimed", "confirmed"]);

export interface RetentionPolicy {
  readonly retentionMs: number;
  readonly fullBackupsMin: number;
  readonly graceMs: number;
}

export interface RetentionPlan {
  readonly expiring: readonly Subject[];
  /** The IDs of all full backups whose parts are kept. */
  readonly keptIds: ReadonlySet<string>;
  /** The first log index to keep. Entries that the last good restore test used are kept too. */
  readonly keptFrom: number;
  readonly tested: { readonly first: number; readonly last: number } | null;
  /** The oldest log index that any retained backup covers. */
  readonly oldestIndex: number;
  readonly obsoleteMarkers: readonly Marker[];
  /** The IDs of the full backups whose parts are to be deleted. */
  readonly obsoleteParts: readonly string[];
  /** The archive directories of shards that were removed before the oldest retained log entry. */
  readonly obsoleteShards: readonly string[];
}

export interface RetentionFacts extends Catalog {
  /** The IDs of all full backups that have uploaded parts, except the one that is running. */
  readonly partIds: readonly string[];
  /** Whether this is shard 0, which also cleans up for former shards, as they have no leader. */
  readonly isHome?: boolean;
  /** Whether the bucket is full. If so, expired backups are deleted without a grace period. */
  readonly isFull?: boolean;
  /** The last revision that all shards have archived. It stays restorable, however old it is. */
  readonly storeRevision?: number | undefined;
}

function oldestKept(
  { fulls, storeRevision = Number.POSITIVE_INFINITY }: RetentionFacts,
  policy: RetentionPolicy,
  nowMs: number,
): Catalog["fulls"][number] | undefined {
  const firstRecent = fulls.findIndex(({ timeMs }) => timeMs > nowMs - policy.retentionMs);
  const beforePeriod = (firstRecent < 0 ? fulls.length : firstRecent) - 1;
  const needed = fulls.findLastIndex(({ revision }) => revision <= storeRevision);
  return fulls[Math.max(0, Math.min(beforePeriod, needed, fulls.length - policy.fullBackupsMin))];
}

/** Returns canceled "unverified" markers, and in a later pass the markers that canceled them. */
function settledMarkers(markers: readonly Marker[]): readonly Marker[] {
  return markers.filter((marker) =>
    marker.type === "verified"
      ? !markers.some((one) => verifies(marker, one))
      : marker.type === "unverified" && markers.some((one) => verifies(one, marker)),
  );
}

/**
 * Plans a retention pass. Pure.
 * @returns null (delete nothing) without a usable full backup
 */
export function planRetention(
  facts: RetentionFacts,
  policy: RetentionPolicy,
  nowMs: number,
): RetentionPlan | null {
  const { fulls, manifests, markers, ranges, samples, partIds, isHome, isFull } = facts;
  const oldest = oldestKept(facts, policy, nowMs);
  if (oldest === undefined) return null;
  const tests = markers.filter((one) => one.type === "tested");
  const isUsable = (id: string): boolean => fulls.some((one) => one.id === id);
  const passed = tests.findLast(({ error, id }) => error === "" && isUsable(id));
  const testedFull = fulls.find(({ id }) => id === passed?.id);
  const expiredIds = idsMarked(markers, "expired");
  const listed = manifests.filter(({ id }) => !expiredIds.has(id));
  const expiring: Subject[] = listed
    .slice(0, listed.indexOf(oldest))
    .filter((one) => one !== testedFull);
  const tested = testedFull && passed ? { first: testedFull.index, last: passed.index } : null;
  // The last backup that passed a restore test is kept, but the unneeded log after it expires.
  if (
    tested !== null &&
    tested.last + 1 < oldest.index &&
    !markers.some((one) => one.type === "expired" && one.id === LOG_ID && one.index === tested.last)
  ) {
    if ((rangeAt(ranges, tested.last)?.last ?? 0) > tested.last)
      expiring.push({ id: LOG_ID, index: tested.last });
  }
  const abandonedBeforeMs = isFull ? Number.POSITIVE_INFINITY : nowMs - policy.graceMs;
  const inGrace = markers.flatMap((one) =>
    one.type === "expired" && one.timeMs > abandonedBeforeMs ? [one] : [],
  );
  const keptFrom = (isFull ? [] : [...expiring, ...inGrace]).reduce(
    (least, one) => Math.min(least, one.index),
    oldest.index,
  );
  const oldestIndex = Math.min(keptFrom, testedFull?.index ?? keptFrom);
  // Keep the record of which leader uploaded last, so an outdated cluster copy sees it's outdated.
  const oldestTerm = markers
    .filter(({ type, index }) => type === "confirmed" && index < oldestIndex)
    .reduce((most, { id }) => Math.max(most, termOfWriter(id)), 0);
  const obsoleteMarkers = [
    ...markers.filter((one) => one.type === "expired" && one.timeMs <= abandonedBeforeMs),
    ...markers.filter((one) => one.type === "damaged" && one.index < oldestIndex),
    ...markers.filter(({ type, id }) => WRITER_MARKERS.has(type) && termOfWriter(id) < oldestTerm),
    ...settledMarkers(markers).filter(({ timeMs }) => timeMs <= abandonedBeforeMs),
    ...tests.slice(0, -TEST_MARKERS_KEPT).filter((one) => one !== passed),
  ];
  const kept = listed.filter((one) => !(isFull && expiring.includes(one)));
  const keptIds = new Set([...kept, ...inGrace].map(({ id }) => id));
  const obsoleteParts = abandonedParts(partIds, manifests, abandonedBeforeMs)
    .concat(partIds.filter((id) => expiredIds.has(id) || expiring.some((one) => one.id === id)))
    .filter((id) => !keptIds.has(id));
  const obsoleteShards = isHome ? formerShards(samples, oldestIndex) : [];
  return {
    expiring,
    keptIds,
    keptFrom,
    tested,
    oldestIndex,
    obsoleteMarkers,
    obsoleteParts: [...new Set(obsoleteParts)],
    obsoleteShards,
  };
}

/** Finds the leftover parts of unfinished backups that began before the newest finished one. */
function abandonedParts(
  partIds: readonly string[],
  manifests: Catalog["manifests"],
  beforeMs: number,
): readonly string[] {
  const newestMs = manifests.reduce((most, { id }) => Math.max(most, timeOfId(id)), 0);
  return partIds.filter((id) => timeOfId(id) <= Math.min(beforeMs, newestMs));
}

function obsoleteSamples(samples: Catalog["samples"], oldestIndex: number): Catalog["samples"] {
  return samples.filter(({ index }) => index < oldestIndex).slice(0, -1);
}

function formerShards(samples: Catalog["samples"], oldestIndex: number): readonly string[] {
  const obsolete = obsoleteSamples(samples, oldestIndex);
  const kept = new Set(samples.slice(obsolete.length).flatMap(({ shards }) => shards));
  return [...new Set(obsolete.flatMap(({ shards }) => shards))].filter((one) => !kept.has(one));
}

/** Marks old full backups as expired, so that restores ignore them even if deletion fails. */
export async function expire(
  store: ObjectStore,
  { directory }: Catalog,
  { expiring, timeMs }: Pick<RetentionPlan, "expiring"> & { readonly timeMs: number },
): Promise<void> {
  for (const { id, index } of expiring)
    await store.put(markerPath(directory, { type: "expired", timeMs, id, index }), NO_BYTES);
}

/** Yields the archive paths to delete: first backup manifests, then their data, then markers. */
export async function* obsoletePaths(
  store: ObjectStore,
  catalog: Catalog,
  plan: RetentionPlan,
): AsyncGenerator<string, void> {
  const { directory, manifests, samples } = catalog;
  for (const full of manifests) if (!plan.keptIds.has(full.id)) yield fullPath(directory, full);
  for (const id of plan.obsoleteParts) {
    const path = `${directory}/parts/${id}`;
    for (const { name } of (await store.list(path)).objects) yield `${path}/${name}`;
  }
  const { tested, keptFrom } = plan;
  for (const { path } of catalog.logDirectories.filter(({ first }) => first < keptFrom)) {
    for (const segment of await listNames(store, path, segmentName)) {
      const isTested = tested && segment.first <= tested.last && segment.last >= tested.first;
      if (segment.last < keptFrom && !isTested) yield `${path}/${segmentName.write(segment)}`;
    }
  }
  for (const shard of plan.obsoleteShards)
    for await (const { path } of walk(store, shard)) yield path;
  for (const sample of obsoleteSamples(samples, plan.oldestIndex))
    yield samplePath(directory, sample);
  for (const marker of plan.obsoleteMarkers) yield markerPath(directory, marker);
}
