/**
 * Builds the state of a shard of which no data directory is left: from a backup file, or empty.
 * Like a salvaged shard, it serves nothing until a recovery gives it the lost cluster's place.
 */
import { firstShardState, NO_MAP, type ShardState, toRevision } from "../../kv/index.ts";
import {
  type Engine,
  forceNewCluster,
  NO_ORIGIN,
  SnapshotImport,
  StateMachine,
} from "../../mvcc/index.ts";
import { toLogIndex, toTerm } from "../../raft/index.ts";
import { recreateEngine, type Salvaged, type SalvageSource } from "../../storage/index.ts";
import { BackupError, readBackup } from "./backup-reader.ts";

export interface LostShard {
  readonly shard: number;
  readonly clusterId: string;
}

function sourceOf(fill: (engine: Engine) => Promise<Salvaged>): SalvageSource {
  return {
    async salvage(target, use) {
      const engine = await recreateEngine(target);
      try {
        return await use(engine, await fill(engine));
      } finally {
        await engine.close();
      }
    },
  };
}

/** Returns the state of an empty shard, whose map names only the cluster that it replaces. */
function emptyState({ shard, clusterId }: LostShard): ShardState {
  const shards = Array.from({ length: shard + 1 }, (_, number) => ({
    clusterId: number === shard ? clusterId : "",
    members: [],
    phase: "active" as const,
  }));
  return firstShardState(shard, { ...NO_MAP, shards });
}

/**
 * Gives up a shard's data.
 * @throws BackupError for shard 0
 */
export function abandonedShard(lost: LostShard): SalvageSource {
  if (lost.shard < 1) {
    throw new BackupError(
      "shard 0 can't be abandoned, because it holds the store's leases and its shard map: " +
        "restore it from the archive or from a backup",
    );
  }
  return sourceOf(async (engine) => {
    const first = { index: toLogIndex(1), term: toTerm(1), data: new Uint8Array(0) };
    StateMachine.open(engine).apply([{ ...first, type: "noop" }], NO_ORIGIN);
    const configuration = { members: [] };
    forceNewCluster(engine, { configuration, revision: toRevision(2), sharding: emptyState(lost) });
    return { source: "none", reason: `the data of cluster ${lost.clusterId} is given up` };
  });
}

/** Reads one shard of a sharded backup. It throws BackupError if that is another cluster's. */
export function backedUpShard(bytes: AsyncIterable<Uint8Array>, lost: LostShard): SalvageSource {
  return sourceOf(async (engine) => {
    const { header, chunks } = await readBackup(bytes);
    const absent = new BackupError(
      `the backup has no data of cluster ${lost.clusterId} as shard ${lost.shard}`,
    );
    const map = header.shards?.states[0]?.map;
    if (map?.shards[lost.shard]?.clusterId !== lost.clusterId) throw absent;
    const state = new SnapshotImport(engine, null, () => undefined);
    for await (const { shard, chunk } of chunks)
      if (shard === lost.shard && !state.write(chunk))
        throw new BackupError("the backup is damaged");
    const summary = state.finish();
    if (summary === null) throw new BackupError("the backup's snapshot is incomplete");
    if (!summary.settings.sharding?.map.version) throw absent;
    const reason = `no member has data, and the backup has revision ${summary.revision}`;
    return { ...header.salvage, source: "backup", reason };
  });
}
