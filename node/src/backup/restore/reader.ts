/** Helpers shared by the backup tool's commands: reading an archive, and temporary restores. */
import type { BackupProgress, RestoreTarget } from "@kvcluster/protocol";
import {
  type Archive,
  type Catalog,
  checkLayout,
  pinTarget,
  type RestoredShard,
  readLayout,
  type StoreCatalog,
  Timelines,
} from "../../archive/index.ts";
import { recreateEngine } from "../../storage/index.ts";
import type { ArchiveKeys } from "./archive-keys.ts";
import { ArchivedState, type ArchivedStateOptions } from "./archived-state.ts";

export interface Reader extends Archive {
  readonly cipher: ArchiveKeys;
  /** The timeline to read, or null to choose one automatically. */
  readonly timeline: string | null;
  readonly target: RestoreTarget;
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

/** Selects the timeline and the point to restore. @throws ArchiveError */
export async function select({ store: objects, timeline, target }: Reader): Promise<Selection> {
  const store = await new Timelines(objects).select(timeline, target);
  return { store, target: pinTarget(store, target) };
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

/** Reads the shard layout at the selected point. @param state replays one shard at a time */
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
  const createEngine = () => recreateEngine(`${reader.scratch()}/0`);
  const state = new ArchivedState({
    archive: reader,
    createEngine,
    onProgress: reader.onProgress,
    onDamage: () => undefined,
  });
  return await layoutOf(reader, selection, state).finally(() => state.close());
}

export async function buildShard(state: ArchivedState, shard: RestoredShard): Promise<void> {
  await state.advance(shard.catalog, shard.target);
  checkLayout(shard, state.built.machine.summary.settings.sharding);
}
