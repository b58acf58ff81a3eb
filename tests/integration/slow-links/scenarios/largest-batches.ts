/** Tests that nodes connected by slow links keep their leader, whatever clients write. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { onCluster, type TestCluster } from "../../harness/cluster.test-kit.ts";
import { haveUrgentConnections, writeLargestBatch } from "../../harness/largest-batch.test-kit.ts";
import { startLoad, verify } from "../../harness/load.test-kit.ts";
import type { TestNode } from "../../harness/node.test-kit.ts";
import { SlowNetwork } from "../slow-network.test-kit.ts";

const SPEED = { megabitsPerSecond: 10, oneWayMs: 25 };
const WRITE_MS = 60_000;
/** The minimum time that a batch of 3 MB takes to reach a follower. */
const BATCH_MS_MIN = 2_400;

interface Written {
  readonly tookMs: number[];
}

/** Writes batches through a node, one after the other, for the given time. */
async function writeFor(ms: number, cluster: TestCluster, via: TestNode): Promise<Written> {
  const tookMs: number[] = [];
  const endMs = performance.now() + ms;
  while (performance.now() < endMs) {
    const fromMs = performance.now();
    await writeLargestBatch(cluster, via);
    tookMs.push(performance.now() - fromMs);
  }
  return { tookMs };
}

test("maximum-size batches over links of 10 Mbit/s and 50 ms cause no leader change", {
  timeout: 600_000,
}, async (t) => {
  const network = await SlowNetwork.lay(["node-1", "node-2", "node-3"], SPEED);
  t.after(() => network.close());
  const scenario = onCluster(
    async (cluster) => {
      await haveUrgentConnections(cluster);
      const load = await startLoad(cluster, { timeoutMs: 60_000 });
      await load.progresses();
      const leader = await cluster.leader();
      const { node: before } = await cluster.at(leader).cluster();
      const written = await Promise.all(
        cluster.nodes.map((via) => writeFor(WRITE_MS, cluster, via)),
      );
      const { node: after } = await cluster.at(leader).cluster();
      const tookMs = written.flatMap((one) => one.tookMs).sort((a, b) => a - b);
      const [least = 0, most = 0] = [tookMs[0], tookMs.at(-1)].map((ms) => Math.round(ms ?? 0));
      t.diagnostic(`${tookMs.length} batches of 3 MB in ${least} to ${most} ms each`);
      assert.deepEqual([after.role, after.term], ["leader", before.term]);
      assert.ok(least >= BATCH_MS_MIN, "the lines are not slow");
      t.diagnostic(await verify(cluster, load));
    },
    { hosts: network.hosts },
  );
  await scenario(t);
});
