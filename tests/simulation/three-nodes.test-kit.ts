/** Three replicas that are near each other, for tests that bring the only fault. */

import { optionsWith } from "../../bench/scale/timeouts.ts";
import { VirtualCluster } from "../../bench/scale/virtual-cluster.ts";
import type { NodeId } from "../../node/src/raft/index.ts";
import type { ReplicaOptions, SealingKeys } from "../../node/src/replica/index.ts";
import { SIMULATED_STORAGE } from "../../node/testing/storage/simulated.ts";

/** Nothing here takes longer. */
export const WITHIN_US = 30_000_000;

/** @param keys of each node; by default, none encrypts anything */
export async function startTrio(
  options: Partial<ReplicaOptions> = {},
  keys?: (id: NodeId) => SealingKeys,
): Promise<VirtualCluster> {
  const shipped = optionsWith({ tickMs: 20, electionTimeoutMs: 200, heartbeatIntervalMs: 20 });
  const cluster = new VirtualCluster({
    nodes: 3,
    roundTripUs: 400,
    options: { ...shipped, hashCheckMs: 500, ...options },
    storage: SIMULATED_STORAGE,
    seed: 1,
    ...(keys === undefined ? {} : { keys }),
  });
  await cluster.elect();
  return cluster;
}
