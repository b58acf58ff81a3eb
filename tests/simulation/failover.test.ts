/** How long writes wait when the leader changes: default timeouts on the simulated clock. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_TIMEOUTS, optionsWith } from "../../bench/scale/timeouts.ts";
import { VirtualCluster } from "../../bench/scale/virtual-cluster.ts";
import { SIMULATED_STORAGE } from "../../node/testing/storage/simulated.ts";
import { WITHIN_US } from "./three-nodes.test-kit.ts";

/** The seeds are fixed, because a split vote can exceed any time limit. */
const SEEDS = [1, 2, 3, 4, 5];
const FAILOVER_MS_MAX = 2_000;

type Disruption = (cluster: VirtualCluster, leader: number) => void;

/** Disrupts the leader, and measures the time until a new one has committed a write. */
async function failOver(seed: number, disrupt: Disruption) {
  const cluster = new VirtualCluster({
    nodes: 3,
    roundTripUs: 400,
    options: optionsWith(DEFAULT_TIMEOUTS),
    storage: SIMULATED_STORAGE,
    seed,
  });
  const leader = await cluster.elect();
  await cluster.write(10);
  const [term, fromUs] = [cluster.term(), cluster.time.nowUs];
  disrupt(cluster, leader);
  await cluster.time.runUntil(() => (cluster.leader() ?? leader) !== leader, WITHIN_US);
  await cluster.write(1);
  return { ms: (cluster.time.nowUs - fromUs) / 1_000, elections: cluster.term() - term };
}

for (const [how, isNoticed] of [
  ["is killed", true],
  ["stops responding", false],
] as const) {
  test(`writes resume within 2 s after the Raft leader ${how}`, async () => {
    for (const seed of SEEDS) {
      const { ms } = await failOver(seed, (cluster, leader) => cluster.kill(leader, isNoticed));
      assert.ok(ms < FAILOVER_MS_MAX, `seed ${seed}: ${ms} ms`);
    }
  });
}

test("a draining leader hands over in one election, faster than a heartbeat interval", async () => {
  for (const seed of SEEDS) {
    let drained = Promise.resolve();
    const { ms, elections } = await failOver(seed, (cluster, leader) => {
      drained = cluster
        .replica(leader)
        .drain(cluster.replica(leader).deadline(WITHIN_US / 1_000), Number.POSITIVE_INFINITY);
    });
    await drained;
    assert.equal(elections, 1);
    assert.ok(ms < DEFAULT_TIMEOUTS.heartbeatIntervalMs, `seed ${seed}: ${ms} ms`);
  }
});
