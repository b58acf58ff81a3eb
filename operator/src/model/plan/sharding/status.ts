/** Builds `status.sharding` for the parent of a sharded store. */
import type { ShardsResponse } from "@kvcluster/protocol";
import type { ShardingStatus, ShardStatus } from "../../api/types.ts";
import { type Facts, leaderOf } from "../facts/facts.ts";
import { conditionOf } from "../status/condition.ts";
import { isJoined, type ShardFact, type ShardingFacts } from "./facts.ts";

const MEBIBYTE = 1024 * 1024;

/** Reports whether a shard is up and reachable. Requests for its keys also need shard 0. */
export function isAvailable({ reported }: ShardingFacts, shard: ShardFact): boolean {
  const own = conditionOf(shard.cluster?.status, "Available");
  if (!isJoined(shard) || own?.reason === "WritesRejected" || own?.reason === "RecoveryRequired")
    return false;
  return reported?.shards[shard.number]?.available ?? own?.status === "True";
}

/** Returns `status.sharding`, or null once `spec.sharding` is removed and no shard is left. */
export function shardingStatusOf(facts: Facts, sharding: ShardingFacts): ShardingStatus | null {
  const { metadata, spec, status } = facts.cluster;
  const { map, reported, wanted, unrestored, restore, transient } = sharding;
  const before = status?.sharding;
  const mayHaveShards =
    map === null && ((before?.mapVersion ?? 0) > 0 || unrestored.length + transient.length > 0);
  if (spec.sharding === undefined && sharding.shards.length === 0 && !mayHaveShards) return null;
  const mapClusterId = map?.shards[0]?.clusterId ?? before?.mapClusterId;
  const leader = leaderOf(facts);
  const first: ShardStatus = {
    number: 0,
    name: metadata.name,
    state: "Active",
    available: leader !== null && reported?.shards[0]?.available !== false,
    ...detailsOf(map, 0, leader?.instance?.pod?.nodeName),
  };
  const others = sharding.shards.map((shard): ShardStatus => {
    const { number, name, state, cluster, pods } = shard;
    const node = pods.find((pod) => pod.name === cluster?.status?.leader)?.nodeName;
    const available = isAvailable(sharding, shard);
    const { ranges } = before?.shards.find((one) => one.number === number) ?? {};
    const kept = map === null && ranges !== undefined ? { ranges } : {};
    const entry = reported?.shards[number];
    const loss = entry?.rolledBack === true ? { rolledBackId: entry.clusterId } : {};
    return { number, name, state, available, ...loss, ...kept, ...detailsOf(map, number, node) };
  });
  const shards = [first, ...others];
  const losses = map?.losses.length ?? before?.losses ?? 0;
  return {
    ready: `${shards.filter(({ available }) => available).length}/${wanted}`,
    mapVersion: map?.version ?? before?.mapVersion ?? 0,
    ...(mapClusterId === undefined ? {} : { mapClusterId }),
    shards,
    ...(map?.move && { move: moveOf(map.move) }),
    ...(unrestored.length === 0 ? {} : { unrestored }),
    ...(losses === 0 ? {} : { losses }),
    ...restore,
    ...(transient.length === 0 ? {} : { transient }),
  };
}

function detailsOf(
  map: ShardsResponse | null,
  number: number,
  leaderNode: string | null | undefined,
): Pick<ShardStatus, "ranges" | "size" | "leaderNode"> {
  const placement = leaderNode == null ? {} : { leaderNode };
  const entry = map?.shards[number];
  if (map === null || entry?.available !== true) return placement;
  // Round the size to two digits, so that the status doesn't change with every write.
  const size = `${Number(Math.ceil(entry.bytes / MEBIBYTE).toPrecision(2))}Mi`;
  return { ...placement, size, ranges: map.ranges.filter(({ shard }) => shard === number).length };
}

function moveOf(move: NonNullable<ShardsResponse["move"]>): NonNullable<ShardingStatus["move"]> {
  const { from, to, phase, copiedBytes, totalBytes } = move;
  const percent = Math.floor((100 * copiedBytes) / Math.max(1, totalBytes));
  const summary = `${from}->${to} ${phase === "copying" ? `${percent}%` : phase}`;
  return { from, to, phase, percent, summary };
}
