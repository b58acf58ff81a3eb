/** Decides once what all shards restore, and promotes a standby. */
import { setTimeout as sleep } from "node:timers/promises";
import type { RestorePlan } from "@kvcluster/protocol";
import {
  ArchiveError,
  type Catalog,
  compareTo,
  endsInGap,
  fullPath,
  isDemoted,
  listSegments,
  markerPath,
  NO_BYTES,
  notRestorable,
  pinTarget,
  readObject,
  segmentPath,
  Timelines,
} from "../../archive/index.ts";
import { fromBound } from "../../kv/index.ts";
import { type Reader, type Selection, scratchLayout, select } from "./reader.ts";

/** How often a standby lists the archive. */
export const POLL_MS = 2000;
/** A plan must fit into the 4 KB of a pod's termination message. */
const PREFIX_BYTES_MAX = 2048;

/** Whether a cluster may start blank. @throws ArchiveError ARCHIVE_DAMAGED */
export async function isEmpty({ store }: Reader): Promise<boolean> {
  if ((await new Timelines(store).list()).length > 0) return false;
  for (const name of (await store.list("")).directories.filter((one) => /^[\da-f]{8}$/.test(one))) {
    if ((await store.list(`${name}/full`)).objects.length === 0) continue;
    const what = `${name} has backups, but the objects in timelines/ are missing`;
    throw new ArchiveError("ARCHIVE_DAMAGED", `${what}: put them back, or use another URL`);
  }
  return true;
}

/** Also checks the keys of the full backups and the last segments. @throws ArchiveError */
export async function planRestore(reader: Reader, selection?: Selection): Promise<RestorePlan> {
  const { store, target } = selection ?? (await select(reader));
  const latest = store.periods.at(-1)?.to;
  if (latest === undefined) throw notRestorable([], target);
  const shards = await scratchLayout(reader, { store, target });
  for (const { catalog } of shards) {
    const { directory, fulls } = catalog;
    if (compareTo(latest, target) <= 0) await openLastSegment(reader, catalog).catch(ignoreDamage);
    const full = fulls.findLast((one) => compareTo(one, target) <= 0);
    if (full !== undefined)
      await readObject(reader, fullPath(directory, full), full).catch(ignoreDamage);
  }
  const prefixes = (shards[0]?.state?.map.wantedPrefixes ?? []).map((one) =>
    new TextDecoder().decode(fromBound(one)),
  );
  const fits = Buffer.byteLength(JSON.stringify(prefixes)) <= PREFIX_BYTES_MAX;
  return {
    timeline: store.clusterId,
    target,
    shards: shards.length,
    prefixes: fits ? prefixes : null,
    plannedAtMs: Date.now(),
    latest,
  };
}

/** The restore can fall back to an older full backup. */
function ignoreDamage(error: unknown): void {
  if (!(error instanceof ArchiveError && error.code === "ARCHIVE_DAMAGED")) throw error;
}

/** A planned promotion waits until the primary's demotion is archived, however long it takes. */
export async function planPromotion(
  reader: Reader,
  mode: "planned" | "forced",
): Promise<RestorePlan> {
  const timelines = new Timelines(reader.store);
  const latest = { type: "latest" } as const;
  let store = await timelines.select(reader.timeline, latest);
  while (mode === "planned" && !isDemoted(store)) {
    reader.onProgress({
      stage: "waiting for `kv demote` on the primary",
      unit: "entries",
      done: 0,
      total: 0,
    });
    await sleep(POLL_MS);
    store = await timelines.read(store);
  }
  const revision = store.periods.at(-1)?.to.revision ?? 0;
  const target = pinTarget(store, endsInGap(store) ? { type: "revision", revision } : latest);
  const plan = await planRestore(reader, { store, target });
  let fenceError = "";
  for (const catalog of store.shards) {
    await fence(reader, catalog).catch((error: unknown) => {
      if (!(error instanceof ArchiveError)) throw error;
      fenceError = `${error.code}: ${error.message}`.slice(0, 500);
    });
  }
  const lostMsMax = isDemoted(store) ? 0 : Math.max(1, plan.plannedAtMs - plan.latest.timeMs);
  return { ...plan, promotion: { lostMsMax, fenceError } };
}

async function openLastSegment(reader: Reader, catalog: Catalog): Promise<void> {
  const { directory, ranges } = catalog;
  const last = ranges.at(-1)?.last ?? 0;
  for await (const segment of listSegments(reader, catalog, { after: last - 1, last })) {
    await readObject(reader, segmentPath(directory, segment), { id: segment.id, index: last });
    return;
  }
  throw new ArchiveError("ARCHIVE_DAMAGED", `${directory} has no segment`);
}

/** Writes the marker at which the old leader demotes its shard, with the key that it used last. */
async function fence(reader: Reader, catalog: Catalog): Promise<void> {
  await openLastSegment(reader, catalog);
  const path = markerPath(catalog.directory, { type: "promoted", timeMs: Date.now() });
  await reader.store.put(path, reader.cipher.seal(path, NO_BYTES));
}
