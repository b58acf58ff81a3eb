/** Creates the initial disks of a simulated store, either empty or restored from a backup. */

import { chooseShard } from "../../../node/src/backup/restore/restore-shard.ts";
import { restoreShards, type TimelineOrigin, toRevision } from "../../../node/src/kv/index.ts";
import { toClusterId, toNodeId } from "../../../node/src/raft/index.ts";
import type { Volume } from "./node.test-kit.ts";
import type { BuiltStore } from "./replay.test-kit.ts";
import { createDisk, describeMember, hostOf } from "./site.test-kit.ts";
import type { World } from "./world.test-kit.ts";

export interface NewStore {
  readonly firstRevision: number;
  readonly origin: TimelineOrigin;
  readonly isReadOnly: boolean;
}

export function bootstrapVolumes(world: World): readonly Volume[] {
  return Array.from({ length: world.scenario.shards }, (_, shard) => {
    const [disk, host] = [createDisk(world), hostOf(shard, 1)];
    const clusterId = toClusterId(world.createId());
    return {
      shard,
      host,
      disk,
      nodeId: disk.bootstrap({ clusterId, ...describeMember(world, host) }),
    };
  });
}

/** Builds a simulated disk for each shard of a restored store, without RocksDB or real files. */
export function restoreVolumes(
  world: World,
  { shards }: BuiltStore,
  { firstRevision, ...lineage }: NewStore,
): readonly Volume[] {
  const { StateMachine, forceNewCluster } = world.system.mvcc;
  const states = shards.flatMap(({ sharding }) => sharding ?? []);
  const source = {
    fields: { restore: world.createId() },
    shards: states.length > 0 ? { states: restoreShards(states).states } : null,
  };
  const firstMembers = shards
    .map((_, shard) => hostOf(shard, 1))
    .map((name) => ({ name, peerAddress: name }));
  return shards.map(({ engine }, shard) => {
    const [disk, host] = [createDisk(world), hostOf(shard, 1)];
    const { appliedIndex } = StateMachine.open(engine).summary;
    const chosen = chooseShard(source, { shard, firstMembers, timeMs: 0 }, firstRevision);
    const clusterId = toClusterId(chosen?.map.shards[shard]?.clusterId ?? world.createId());
    const nodeId = toNodeId(appliedIndex);
    const member = { ...describeMember(world, host), id: nodeId, role: "voter" } as const;
    forceNewCluster(engine, {
      ...lineage,
      configuration: { members: [member] },
      revision: toRevision(firstRevision),
      sharding: chosen,
    });
    disk.restore({ clusterId, nodeId, incarnation: member.incarnation, name: host }, engine);
    return { shard, host, nodeId, disk };
  });
}
