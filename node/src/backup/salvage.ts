/**
 * Writes the data of a stopped member, or of one for each shard, to a backup file. All work happens
 * in a temporary directory beside the file, which gets its name after it was synced and read back.
 */
import { createWriteStream, mkdtempSync, rmSync } from "node:fs";
import { rename } from "node:fs/promises";
import { dirname } from "node:path";
import { pipeline } from "node:stream/promises";
import { syncDirectory } from "../crypto/index.ts";
import { firstShardState, isSharded, newestMap, type ShardState } from "../kv/index.ts";
import type { Identity, SnapshotSource } from "../replica/index.ts";
import { encodeBackup, encodeShardedBackup } from "../service/index.ts";
import { nextChunk } from "../shards/index.ts";
import type { SalvagedState, StoppedMember } from "../storage/index.ts";

const STOP_SIGNALS = ["SIGINT", "SIGTERM", "SIGHUP"] as const;

interface Survivor {
  readonly identity: Identity;
  readonly source: SnapshotSource;
  readonly found: SalvagedState;
  readonly sharding: ShardState | undefined;
}

interface Salvage {
  readonly bytes: AsyncIterable<Uint8Array>;
  readonly found: SalvagedState | { readonly members: Readonly<Record<number, SalvagedState>> };
}

/** @throws Error unless the survivors are one member of each shard of one store */
function encode(survivors: readonly Survivor[]): Salvage {
  const [only, ...others] = survivors;
  if (only !== undefined && others.length === 0 && !isSharded(only.sharding))
    return { bytes: encodeBackup(only.identity, only.source), found: only.found };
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
  const name = shards.map(({ identity }) => identity.name).join(", ");
  const origin = { clusterId: map.shards[0]?.clusterId ?? "", name, isPointInTime: false };
  const bytes = encodeShardedBackup(origin, {
    revision: Math.max(...shards.map(({ source }) => source.revision)),
    states: shards.map(({ sharding }, shard) => sharding ?? firstShardState(shard, map)),
    parts: shards.map(({ source }) => ({ next: () => nextChunk(source), close: source.close })),
  });
  const members = Object.fromEntries(shards.map(({ found }, shard) => [shard, found]));
  return { bytes, found: { members } };
}

/**
 * Needs disk space for a copy of each member's state and for the file.
 * @param check reads the finished file before it is renamed; its result is part of the result
 * @throws StorageError as `StoppedMember.salvage`; an existing `file` is then unchanged
 */
export async function salvageToFile<T extends object>(
  members: readonly StoppedMember[],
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
    // Each export stays open until its callback returns.
    const write = async (opened: readonly Survivor[]): Promise<Salvage["found"]> => {
      const member = members[opened.length];
      if (member !== undefined) {
        return await member.exportBackup(`${scratch}/${opened.length}`, (source, found, sharding) =>
          write([...opened, { identity: member.identity, source, found, sharding }]),
        );
      }
      const { bytes, found } = encode(opened);
      await pipeline(bytes, createWriteStream(partial, { mode: 0o600, flush: true }));
      return found;
    };
    const found = await write([]);
    const checked = await check(partial);
    await rename(partial, file);
    syncDirectory(dirname(file));
    return { ...found, ...checked };
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, stop);
    removeScratch();
  }
}
