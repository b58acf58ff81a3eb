/** Helpers shared by the backup tool's commands: reading an archive, and temporary restores. */
import { setTimeout as sleep } from "node:timers/promises";
import type { BackupProgress, RestoreTarget } from "@kvcluster/protocol";
import {
  type Archive,
  awaitEnd,
  type Catalog,
  checkLayout,
  compareTo,
  findLoss,
  pinTarget,
  type RestoredShard,
  readEnd,
  readLayout,
  type StoreCatalog,
  Timelines,
} from "../../archive/index.ts";
import { recreateEngine } from "../../storage/index.ts";
import type { ArchiveKeys } from "./archive-keys.ts";
import { ArchivedState, type ArchivedStateOptions, tracer } from "./archived-state.ts";

export interface Reader extends Archive {
  readonly cipher: ArchiveKeys;
  /** The timeline to read, or null to choose one automatically. */
  readonly timeline: string | null;
  readonly target: RestoreTarget;
  /** Whether "latest" may drop archived writes that can't be restored. */
  readonly acceptsLoss: boolean;
  /** Returns a private directory, which is deleted when the tool ends. */
  scratch(): string;
  onProgress(progress: BackupProgress): void;
  /** Reports a problem that the command works around. */
  warn(message: string): void;
}

/** What to restore: one backup history (timeline), and a point in it that is restorable. */
export interface Selection {
  readonly store: StoreCatalog;
  readonly target: RestoreTarget;
}

function scratchOptions(reader: Reader): ArchivedStateOptions {
  return {
    archive: reader,
    createEngine: () => recreateEngine(`${reader.scratch()}/0`),
    onProgress: reader.onProgress,
    onDamage: () => undefined,
  };
}

/** Reads the end of a store's logs, which may replay shard 0 in scratch space. */
export async function withEnd(reader: Reader, store: StoreCatalog): Promise<StoreCatalog> {
  const request = { archive: reader, target: reader.target, trace: tracer(scratchOptions(reader)) };
  const wait = (ms: number): Promise<void> => {
    const stage = "waiting for all shards to archive the last writes";
    reader.onProgress({ stage, unit: "entries", done: 0, total: 0 });
    return sleep(ms);
  };
  if (!reader.acceptsLoss)
    return await awaitEnd({ ...request, nowMs: Date.now, sleep: wait }, store);
  const ended = await readEnd(request, store);
  const loss = reader.target.type === "latest" ? findLoss(ended) : null;
  if (loss !== null) reader.warn(`accepting a loss: ${loss.message}`);
  return ended;
}

/** Selects the timeline that has the target, or the latest one if the target is after its end. */
export async function selectTimeline(reader: Reader, timelines: Timelines): Promise<StoreCatalog> {
  const { timeline, target } = reader;
  const latest = await timelines.select(timeline, { type: "latest" });
  const end = latest.periods.at(-1)?.to;
  return end && compareTo(end, target) < 0 ? latest : await timelines.select(timeline, target);
}

/**
 * Selects the point to restore.
 * @throws ArchiveError
 */
export async function selectPoint(reader: Reader, listed: StoreCatalog): Promise<Selection> {
  const store = await withEnd(reader, listed);
  return { store, target: pinTarget(store, reader.target, reader.acceptsLoss) };
}

/**
 * Selects the timeline and the point to restore.
 * @throws ArchiveError
 */
export async function select(reader: Reader): Promise<Selection> {
  return await selectPoint(reader, await selectTimeline(reader, new Timelines(reader.store)));
}

export function createState(
  reader: Reader,
  path: string,
  extras: Pick<ArchivedStateOptions, "resealer" | "saved"> = {},
): ArchivedState {
  return new ArchivedState({
    ...extras,
    archive: reader,
    createEngine: () => recreateEngine(path),
    onProgress: reader.onProgress,
    onDamage: ({ message }) => reader.warn(`using an older full backup, because ${message}`),
  });
}

/**
 * Reads the shard layout at the selected point.
 * @param state replays one shard at a time
 */
export function layoutOf(
  archive: Archive,
  { store, target }: Selection,
  state: ArchivedState,
): Promise<readonly RestoredShard[]> {
  const replay = async (catalog: Catalog, until: RestoreTarget) => {
    await state.advance(catalog, until);
    return state.built.machine.summary;
  };
  return readLayout({ archive, store, target, replay });
}

/** Reads which shards an archive has at a restore target. May replay logs in scratch space. */
export async function scratchLayout(
  reader: Reader,
  selection: Selection,
): Promise<readonly RestoredShard[]> {
  const state = new ArchivedState(scratchOptions(reader));
  return await layoutOf(reader, selection, state).finally(() => state.close());
}

export async function buildShard(state: ArchivedState, shard: RestoredShard): Promise<void> {
  await state.advance(shard.catalog, shard.target);
  checkLayout(shard, state.built.machine.summary.settings.sharding);
}
