/**
 * Writes the data of a stopped member, or of one for each shard, to a backup file. The archive
 * takes a member's place where it's ahead. Without an archive, a missing shard is written empty.
 * All work happens in a temporary directory beside the file, which gets its name after it was
 * synced and read back.
 */
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { rename } from "node:fs/promises";
import { dirname } from "node:path";
import { pipeline } from "node:stream/promises";
import { syncDirectory } from "../crypto/index.ts";
import { firstShardState, isSharded, newestMap, type ShardState } from "../kv/index.ts";
import type { Engine } from "../mvcc/index.ts";
import { nextChunk } from "../replica/index.ts";
import { encodeBackup, encodeShardedBackup } from "../service/index.ts";
import type { Salvaged, SalvageSource, StoppedMember } from "../storage/index.ts";
import { abandonedShard, type LostShard } from "./restore/lost-shard.ts";
import { NewestData, type RecoveryArchive } from "./restore/recovery.ts";
import { exportState, finishTransactions, summaryOf } from "./restore/salvaged-state.ts";

const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

interface Survivor {
  readonly identity: { readonly clusterId: string; readonly name: string };
  readonly engine: Engine;
  readonly found: Salvaged;
  readonly sharding: ShardState | undefined;
  readonly isDemoted: boolean;
  /** Whether its data is known to lack writes, although its revision may have passed them. */
  readonly isRolledBack: boolean;
}

interface Salvage {
  readonly bytes: AsyncIterable<Uint8Array>;
  readonly found:
    | Salvaged
    | {
        readonly members: Readonly<Record<number, Salvaged>>;
        /** The shards of which nothing is left. The backup's `incompleteRanges` has their keys. */
        readonly abandonedShards: readonly number[];
        /** The shards that may lack their part of a transaction. */
        readonly tornShards: readonly number[];
      };
}

/**
 * Encodes recovered shards as a backup.
 * @throws Error unless they're all shards of one store
 */
function encode(survivors: readonly Survivor[]): Salvage {
  const [only, ...others] = survivors;
  const salvage = {
    firstRevision: Math.max(...survivors.map(({ found }) => found.firstRevision ?? 0)),
    // Recover as read-only if any shard was read-only, as the others may have missed that change.
    isReadOnly: survivors.some(({ found, isDemoted }) => isDemoted || found.isReadOnly),
  };
  if (only !== undefined && others.length === 0 && !isSharded(only.sharding))
    return {
      bytes: encodeBackup(
        { ...only.identity, salvage, nowMs: Date.now() },
        exportState(only.engine),
      ),
      found: only.found,
    };
  const maps = survivors.flatMap(({ sharding }) => sharding?.map ?? []);
  if (maps.length === 0) throw new Error("the store isn't sharded: name only one data directory");
  const map = newestMap(maps);
  const advice = "name the data directory of exactly one member of each shard";
  const shards = map.shards.map(({ clusterId }, shard) => {
    const survivor = survivors.find(({ identity }) => identity.clusterId === clusterId);
    if (survivor !== undefined) return survivor;
    throw new Error(`shard ${shard} (cluster ${clusterId}) of this store is missing: ${advice}`);
  });
  const extra = survivors.find((one) => !shards.includes(one));
  if (extra !== undefined)
    throw new Error(`${extra.identity.name} repeats a shard, or isn't in this store: ${advice}`);
  const behind = finishTransactions(shards.map(({ engine }) => engine));
  const torn = shards.flatMap(({ isRolledBack }, at) =>
    behind.includes(at) || isRolledBack || shards[0]?.isRolledBack ? at : [],
  );
  // Nothing shows that the archive has a shard's last writes.
  const outdated = shards.flatMap(({ found }, at) =>
    torn.includes(at) || found.source === "archive" ? at : [],
  );
  const sources = shards.map(({ engine }) => exportState(engine));
  const name = shards.map(({ identity }) => identity.name).join(", ");
  const origin = { clusterId: map.shards[0]?.clusterId ?? "", name, isPointInTime: false };
  const bytes = encodeShardedBackup(
    { ...origin, nowMs: Date.now(), salvage: { ...salvage, outdated } },
    {
      revision: Math.max(...sources.map(({ revision }) => revision)),
      states: shards.map(({ sharding }, shard) => sharding ?? firstShardState(shard, map)),
      parts: sources.map((source) => ({ next: () => nextChunk(source), close: source.close })),
    },
  );
  const members = Object.fromEntries(shards.map(({ found }, shard) => [shard, found]));
  const abandonedShards = shards.flatMap(({ found }, at) => (found.source === "none" ? at : []));
  return { bytes, found: { members, abandonedShards, tornShards: torn } };
}

/** Returns a shard for which no surviving member's data was given. */
function missingShard(survivors: readonly Survivor[]): LostShard | undefined {
  const maps = survivors.flatMap(
    ({ sharding }) => (isSharded(sharding) ? sharding?.map : []) ?? [],
  );
  if (maps.length === 0) return undefined;
  const ids = survivors.map(({ identity }) => identity.clusterId);
  return newestMap(maps)
    .shards.map(({ clusterId }, shard) => ({ shard, clusterId }))
    .find(({ clusterId }) => !ids.includes(clusterId));
}

/** Returns the data of the next shard to export, or null if all have been. */
function nextShard(
  { members, archive }: SalvageRequest,
  opened: readonly Survivor[],
): { readonly identity: Survivor["identity"]; readonly data: SalvageSource } | null {
  const member = members[opened.length];
  if (member !== undefined)
    return { identity: member.identity, data: new NewestData(member, archive) };
  const lost = missingShard(opened);
  if (lost === undefined) return null;
  const { clusterId } = lost;
  return typeof archive === "string"
    ? { identity: { clusterId, name: "none" }, data: abandonedShard(lost) }
    : { identity: { clusterId, name: "archive" }, data: new NewestData(clusterId, archive) };
}

export interface SalvageRequest {
  readonly members: readonly StoppedMember[];
  readonly archive: RecoveryArchive;
}

/** Builds each shard's state, and keeps it open until `use` returns. */
function openAll<T>(
  { scratch, ...request }: SalvageRequest & { readonly scratch: string },
  use: (survivors: readonly Survivor[]) => Promise<T>,
): Promise<T> {
  const open = (opened: readonly Survivor[]): Promise<T> => {
    const next = nextShard(request, opened);
    if (next === null) return use(opened);
    const { identity, data } = next;
    return data.salvage(`${scratch}/${opened.length}`, (engine, found) => {
      const { sharding, demotedAt } = summaryOf(engine).settings;
      const isDemoted = demotedAt !== undefined;
      const member = found.source === "member" ? request.members[opened.length] : undefined;
      const isRolledBack = member?.isRolledBack === true;
      return open([...opened, { identity, engine, found, sharding, isDemoted, isRolledBack }]);
    });
  };
  return open([]);
}

/**
 * Writes the backup. Needs disk space for a copy of each member's state and for the file.
 * @param check reads the finished file before it is renamed; its result is part of the result
 * @throws as `NewestData.salvage`; an existing `file` is then unchanged
 */
export async function salvageToFile<T extends object>(
  request: SalvageRequest,
  file: string,
  check: (path: string) => Promise<T>,
): Promise<Salvage["found"] & T> {
  const scratch = mkdtempSync(`${file}.partial-`);
  const removeScratch = (): void => rmSync(scratch, { recursive: true, force: true });
  const stop = (signal: NodeJS.Signals): void => {
    removeScratch();
    process.kill(process.pid, signal);
  };
  for (const signal of STOP_SIGNALS) process.once(signal, stop);
  try {
    const partial = `${scratch}/backup`;
    const found = await openAll({ ...request, scratch }, async (survivors) => {
      const salvage = encode(survivors);
      await pipeline(salvage.bytes, createWriteStream(partial, { mode: 0o600, flush: true }));
      return salvage.found;
    });
    const checked = await check(partial);
    await rename(partial, file);
    syncDirectory(dirname(file));
    return { ...found, ...checked };
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, stop);
    removeScratch();
  }
}
