/** Plans a restore once for all shards, and promotes a standby. */
import { setTimeout as sleep } from "node:timers/promises";
import type { RestorePlan, StoreName } from "@kvcluster/protocol";
import {
  ArchiveError,
  type Branch,
  begunPromotion,
  chooseTimeline,
  compareTo,
  decide,
  fullPath,
  type History,
  listTimelines,
  notRestorable,
  openLastSegment,
  promote,
  readObject,
  Timelines,
} from "../../archive/index.ts";
import { fromBound } from "../../kv/index.ts";
import { type Reader, scratchLayout, withEnd } from "./reader.ts";

/** How often a standby lists the archive. */
export const POLL_MS = 2000;
/** A plan must fit into the 4 KB of a pod's termination message. */
const PREFIX_BYTES_MAX = 2048;

/**
 * Whether the archive is empty, so a cluster may start.
 * @throws ArchiveError ARCHIVE_DAMAGED
 */
export async function isEmpty({ store }: Reader): Promise<boolean> {
  if ((await listTimelines(store)).length > 0) return false;
  for (const name of (await store.list("")).directories.filter((one) => /^[\da-f]{8}$/.test(one))) {
    if ((await store.list(`${name}/full`)).objects.length === 0) continue;
    const what = `${name} has backups, but the objects in timelines/ are missing`;
    throw new ArchiveError("ARCHIVE_DAMAGED", `${what}: put them back, or use another URL`);
  }
  return true;
}

/**
 * Plans a restore.
 * @param resuming the name of a store that restores itself after losing its data
 * @throws ArchiveError
 */
export async function planRestore(
  reader: Reader,
  resuming: StoreName | null = null,
): Promise<RestorePlan> {
  const history = await new Timelines(reader.store).readAll();
  const latest = chooseTimeline(history, reader.timeline, { type: "latest" });
  const ended = history.with(history.indexOf(latest), await withEnd(reader, latest));
  return await planIn(ended, reader, resuming);
}

/**
 * Plans what a standby follows. If it has already fenced its primary, this finishes that promotion
 * instead, because there would otherwise be no primary.
 * @throws ArchiveError
 */
export async function planStandby(reader: Reader, standby: string): Promise<RestorePlan> {
  const history = await new Timelines(reader.store).readAll();
  const begun = begunPromotion(history, standby);
  if (begun !== null) return await planPromotion(reader, begun);
  // Following drops nothing. The promotion checks the archive's end.
  return await planIn(history, { ...reader, acceptsLoss: true }, null);
}

async function planIn(
  history: History,
  reader: Reader,
  resuming: StoreName | null,
): Promise<RestorePlan> {
  const { timeline, target, acceptsLoss } = reader;
  const decision = decide(history, {
    type: "restore",
    timeline,
    target,
    resuming,
    acceptsLoss,
    nowMs: Date.now(),
  });
  if (decision.type === "reject") throw decision.error;
  const plan = { ...(await planBranch(reader, decision)), ...(resuming && { resumes: true }) };
  return decision.type === "demote" ? { ...plan, readOnlyReason: decision.reason } : plan;
}

/**
 * Plans a restore, and checks the keys of its backups and last segments.
 * @throws ArchiveError
 */
async function planBranch(reader: Reader, branch: Branch): Promise<RestorePlan> {
  const { store, firstRevision } = branch;
  const latest = store.periods.at(-1)?.to;
  if (latest === undefined) throw notRestorable([], branch.target);
  const shards = await scratchLayout(reader, { store, target: branch.target });
  const target = shards[0]?.target ?? branch.target;
  for (const { catalog } of shards) {
    const { directory, fulls } = catalog;
    if (compareTo(latest, target) <= 0) await openLastSegment(reader, catalog).catch(ignoreDamage);
    const full = fulls.findLast((one) => compareTo(one, target) <= 0);
    if (full !== undefined)
      await readObject(reader, fullPath(directory, full), full).catch(ignoreDamage);
  }
  const prefixes = (shards[0]?.state?.map.prefixes ?? []).map((one) =>
    new TextDecoder().decode(fromBound(one)),
  );
  const fits = Buffer.byteLength(JSON.stringify(prefixes)) <= PREFIX_BYTES_MAX;
  return {
    timeline: store.id,
    target,
    shards: shards.length,
    prefixes: fits ? prefixes : null,
    plannedAtMs: Date.now(),
    firstRevision,
    latest,
    ...(store.end && { idleSince: store.end.idleSince }),
  };
}

/** Ignores damage, because the restore can fall back to an older full backup. */
function ignoreDamage(error: unknown): void {
  if (!(error instanceof ArchiveError && error.code === "ARCHIVE_DAMAGED")) throw error;
}

/**
 * Plans a standby's promotion.
 * @param standby its ID, which is the same in each attempt
 */
export async function planPromotion(
  reader: Reader,
  request: { readonly isForced: boolean; readonly standby: string },
): Promise<RestorePlan> {
  const { isLossless, fenceError, ...branch } = await promote({
    ...request,
    archive: reader,
    timeline: reader.timeline,
    acceptsLoss: reader.acceptsLoss,
    nowMs: Date.now,
    readEnd: (store) => withEnd(reader, store),
    check: (candidate) => planBranch(reader, candidate),
    wait: (awaited) => {
      reader.onProgress({ stage: `waiting for ${awaited}`, unit: "entries", done: 0, total: 0 });
      return sleep(POLL_MS);
    },
  });
  const plan = await planBranch(reader, branch);
  const lostMsMax = isLossless ? 0 : Math.max(1, plan.plannedAtMs - plan.latest.timeMs);
  return { ...plan, promotion: { lostMsMax, fenceError } };
}
