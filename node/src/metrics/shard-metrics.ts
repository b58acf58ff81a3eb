/** Metrics of sharding. The label `shard` is the node's own, and `target` the shard measured. */
import type { PulledMetric, Sample, Snapshot } from "./definition.ts";
import { boolean, bytes, items, labelled, seconds, single } from "./definition.ts";

const REPORTER = "Only the leader of shard 0 reports it.";

function countHotspots({ sharding }: Snapshot): readonly Sample[] {
  const byShard = Map.groupBy(sharding?.hotspots ?? [], ({ shard }) => String(shard));
  return Array.from(byShard, ([target, { length }]) => ({ labels: { target }, value: length }));
}

export const shardMetrics: readonly PulledMetric[] = [
  labelled(
    ["target"],
    boolean(
      "kvcluster_shard_available",
      "0 if this node rejects requests for the target shard with SHARD_UNAVAILABLE.",
      ({ sharding }) =>
        (sharding?.available ?? []).map((isAvailable, target) => ({
          labels: { target: String(target) },
          value: Number(isAvailable),
        })),
    ),
  ),
  labelled(
    ["target"],
    items(
      "kvcluster_shard_hotspots",
      `Keys that are so busy that they overload the target shard. ${REPORTER}`,
      countHotspots,
    ),
  ),
  seconds(
    "kvcluster_shard_move_age_seconds",
    `Time since the running move started. ${REPORTER}`,
    ({ sharding }) => single(sharding?.move && sharding.move.ageMs / 1000),
  ),
  bytes(
    "kvcluster_shard_move_copied_bytes",
    `Size of what the running move has copied. ${REPORTER}`,
    ({ sharding }) => single(sharding?.move?.copiedBytes),
  ),
  bytes(
    "kvcluster_shard_move_size_bytes",
    `Estimated size of the range that is moving. ${REPORTER}`,
    ({ sharding }) => single(sharding?.move?.totalBytes),
  ),
];
