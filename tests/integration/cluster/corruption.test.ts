/** Tests real nodes of which one has a diverged state. The majority's hash decides. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { decodeStats, encodeStats, STATS_KEY } from "../../../node/src/mvcc/meta.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "../../../node/src/storage/engine/rocksdb.ts";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { startLoad, verify } from "../harness/load.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

/** More writes than there are between two checkpoints of the state hash. */
const WRITES_PER_CHECK = 1100;

/** Changes one bit of the hash of a stopped node's state. */
async function flipHash({ dataDir }: TestNode): Promise<void> {
  const engine = await RocksEngine.open(join(dataDir, "member/state-1"), ROCKS_DEFAULTS);
  const [row] = engine.getMany([STATS_KEY]);
  assert.ok(row !== undefined);
  const stats = decodeStats(row);
  const batch = engine.createBatch();
  batch.put(STATS_KEY, encodeStats({ ...stats, hash: (stats.hash ^ 1) >>> 0 }));
  engine.write(batch, { sync: true });
  await engine.close();
}

function isCorrupt(cluster: TestCluster, node: TestNode): Promise<true> {
  return eventually(`${node.name} is corrupt`, async () => {
    const { phase } = await cluster.at(node).readiness({ timeoutMs: 1_000 });
    return phase === "corrupt" ? true : null;
  });
}

test(
  "a leader whose state diverges marks itself corrupt, and serves nothing even after a restart",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      const before = await startLoad(cluster, { prefix: "before/" });
      await before.progresses();
      await before.stop();
      const [wrong] = cluster.nodes;
      assert.ok(wrong !== undefined);
      const healthy = cluster.others(wrong);
      await wrong.terminate();
      await flipHash(wrong);
      await cluster.start(wrong);
      await cluster.change("lead", (admin) => admin.transferLeader(wrong.name));
      const load = await startLoad(cluster);
      await load.progresses(WRITES_PER_CHECK);
      await isCorrupt(cluster, wrong);
      await cluster.leader(healthy);
      const names = healthy.map(({ name }) => name).join(", ");
      const verdict = `corrupt: ${wrong.name}; healthy: ${names}`;
      assert.ok(
        cluster.nodes.some((node) => node.log().includes(verdict)),
        wrong.logTail(),
      );
      await wrong.kill();
      wrong.start();
      await isCorrupt(cluster, wrong);
      await assert.rejects(cluster.at(wrong).get("k"), { code: "CORRUPT" });
      await load.progresses();
      await cluster.areReady(healthy);
      await wrong.terminate();
      t.diagnostic(await verify(cluster, load));
      t.diagnostic(await verify(cluster, before));
    },
    { settings: { replica: { hashCheckMs: 200 } } },
  ),
);
