/** A simulated cluster of three replicas on a fast network, for tests with scripted faults. */

import { optionsWith } from "../../bench/scale/timeouts.ts";
import { VirtualCluster } from "../../bench/scale/virtual-cluster.ts";
import type { NodeId } from "../../node/src/raft/index.ts";
import type { ReplicaOptions, SealingKeys } from "../../node/src/replica/index.ts";
import { SIMULATED_STORAGE } from "../../node/testing/storage/simulated.ts";

/** The simulated time limit for any wait in these tests. */
export const WITHIN_US = 30_000_000;

/**
 * Starts three replicas.
 * @param keys each node's key ring. By default, nothing is encrypted.
 */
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
