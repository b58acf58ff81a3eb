/** Tests that nodes connected by slow links keep their leader, whatever clients write. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { haveUrgentConnections, writeLargestBatch } from "../harness/largest-batch.test-kit.ts";
import { startLoad, verify } from "../harness/load.test-kit.ts";
import { FaultNetwork, Line } from "../linearizability/fault-network.test-kit.ts";

const MEGABITS_PER_SECOND = 10;
const ONE_WAY_MS = 25;
/**
 * The election timeout. It's short enough to expire while a large batch crosses the slow link, and
 * long enough not to expire when a busy machine stalls the test.
 */
const ELECTION_TIMEOUT_MS = 2_000;

/** Limits each node's bandwidth. Its traffic to all peers shares one slow link. */
function slowDown(network: FaultNetwork, cluster: TestCluster): void {
  for (const from of cluster.nodes) {
    const line = new Line(MEGABITS_PER_SECOND);
    for (const to of cluster.others(from)) {
      network.set(from.name, to.name, { type: "slow", delayMs: ONE_WAY_MS, line });
    }
  }
}

test("the largest batches over a 10 Mbit/s link cause no leader change", DEADLINE, async (t) => {
  const network = new FaultNetwork();
  t.after(() => network.close());
  const scenario = onCluster(
    async (cluster) => {
      await haveUrgentConnections(cluster);
      const load = await startLoad(cluster, { timeoutMs: 30_000 });
      await load.progresses();
      const leader = await cluster.leader();
      const { node: before } = await cluster.at(leader).cluster();
      slowDown(network, cluster);
      for (const via of [leader, ...cluster.others(leader)]) {
        await writeLargestBatch(cluster, via);
        const { node: after } = await cluster.at(leader).cluster();
        assert.deepEqual([after.role, after.term], ["leader", before.term], `via ${via.name}`);
      }
      network.heal();
      t.diagnostic(await verify(cluster, load));
    },
    {
      network,
      settings: { raft: { electionTimeoutMs: ELECTION_TIMEOUT_MS } },
    },
  );
  await scenario(t);
});
