/** Keeps a standby at the latest revision that all shards have archived, until it's promoted. */
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import {
  describePoint,
  describeTimeline,
  type RestorePoint,
  type RestoreTarget,
  TIMELINE_ACTIVE_MS,
} from "@kvcluster/protocol";
import {
  ArchiveError,
  DamageError,
  endMsOf,
  endsInGap,
  notRestorable,
  numberOf,
  type StoreCatalog,
  Timelines,
  verifiedPeriodsOf,
} from "../../archive/index.ts";
import { CryptoError } from "../../crypto/index.ts";
import { codeOf } from "../../replica/index.ts";
import type { ArchivedState } from "./archived-state.ts";
import { markDamage } from "./markers.ts";
import { POLL_MS } from "./plan.ts";
import type { Reader } from "./reader.ts";

/** How often to reselect the timeline. A restore of the primary begins a new one. */
const POLLS_PER_SELECTION = 30;
/** Maximum retry delay. Each failing attempt may download a whole full backup. */
const RETRY_MS_MAX = 60_000;
const LATEST = { type: "latest" } as const;

export interface Standby {
  readonly planFile: string;
  /** The path of a status file that exists only while the standby is caught up. */
  readonly statusFile: string | undefined;
}

export function writeStatus(file: string | undefined, point: RestorePoint | null): void {
  if (file === undefined) return;
  if (point === null) rmSync(file, { force: true });
  else {
    writeFileSync(`${file}.next`, JSON.stringify(point));
    renameSync(`${file}.next`, file);
  }
}

/**
 * Follows the archive until a plan arrives, retrying on errors.
 * @returns the plan's text
 */
export async function follow(
  reader: Reader,
  { planFile, statusFile, shard }: Standby & { readonly shard: number },
  state: ArchivedState,
): Promise<string> {
  const timelines = new Timelines(reader.store);
  let store: StoreCatalog | null = null;
  let problem: { message: string; delayMs: number; atMs: number } | null = null;
  for (let poll = 0; ; poll += 1, await sleep(POLL_MS)) {
    const text = existsSync(planFile) ? readFileSync(planFile, "utf8").trim() : "";
    if (text !== "") return text;
    if (problem !== null && performance.now() < problem.atMs + problem.delayMs) continue;
    try {
      store =
        store === null || problem !== null || poll % POLLS_PER_SELECTION === 0
          ? await selectAgain(reader, timelines, store)
          : await timelines.read(store);
      writeStatus(statusFile, await catchUp(state, store, shard));
      problem = null;
    } catch (error) {
      if (!(error instanceof ArchiveError || error instanceof CryptoError)) throw error;
      writeStatus(statusFile, null);
      const { code, message } = error;
      const delayMs: number =
        problem?.message === message
          ? Math.min(2 * problem.delayMs + POLL_MS / 2, RETRY_MS_MAX)
          : 0;
      problem = { message, delayMs, atMs: performance.now() };
      if (delayMs > 0) continue;
      reader.warn(`${code}: ${message}`);
      // Flag the damaged object in the archive, so that the primary takes a new full backup.
      if (error instanceof DamageError) await markDamage(reader, error);
    }
  }
}

/** Selects the backup history that the standby follows. If that's ambiguous, it doesn't switch. */
async function selectAgain(
  reader: Reader,
  timelines: Timelines,
  current: StoreCatalog | null,
): Promise<StoreCatalog> {
  try {
    return await timelines.select(reader.timeline, LATEST);
  } catch (error) {
    if (current === null || codeOf(error) !== "TIMELINE_AMBIGUOUS") throw error;
    const what = `the archive has a second history; following ${describeTimeline(current)}`;
    reader.warn(`${what}. A promotion has to name its timeline`);
    return await timelines.read(current);
  }
}

async function catchUp(
  state: ArchivedState,
  store: StoreCatalog,
  shard: number,
): Promise<RestorePoint> {
  const point = store.periods.at(-1)?.to;
  if (point === undefined) throw notRestorable([], LATEST);
  const catalog = store.shards[shard];
  const target: RestoreTarget =
    store.shards.length === 1 ? LATEST : { type: "revision", revision: point.revision };
  if (catalog !== undefined) await state.advance(catalog, target);
  if (endsInGap(store)) throw notRestorable(store.periods, LATEST);
  if (endMsOf(store) - point.timeMs > TIMELINE_ACTIVE_MS) checkShardsKeepUp(store, point);
  return point;
}

/**
 * Reports the shards that hold a standby back.
 * @throws ArchiveError ARCHIVE_INCOMPLETE
 */
function checkShardsKeepUp(store: StoreCatalog, point: RestorePoint): void {
  const behind = store.shards.filter(
    (one) => (verifiedPeriodsOf(one, store.home).at(-1)?.to.revision ?? 0) <= point.revision,
  );
  if (behind.length === 0 || behind.includes(store.home)) return;
  const names = behind.map((one) => `shard ${numberOf(store, one)}`).join(" and ");
  throw new ArchiveError(
    "ARCHIVE_INCOMPLETE",
    `the standby waits at ${describePoint(point)}, where the archive of ${names} ends. ` +
      "A promotion gets the other shards' later writes, or names those that it would drop",
  );
}
