/** A cluster whose nodes are all stopped with SIGTERM keeps its data. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { startLoad, verify } from "../harness/load.test-kit.ts";
import { hashesAgree } from "../harness/verify.test-kit.ts";

const STOPPED_IN_ORDER = { code: 0, signal: null };

test(
  "after a clean shutdown of all nodes, the data and the revision are preserved",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const load = await startLoad(cluster);
    await load.progresses(200);
    await load.stop();
    const hashBefore = await hashesAgree(cluster);
    const client = cluster.client();
    const { clusterId } = await client.cluster();
    for (const node of cluster.nodes) {
      assert.deepEqual(await node.terminate(), STOPPED_IN_ORDER, node.logTail());
    }
    for (const node of cluster.nodes) node.start();
    await cluster.areReady();
    const { hash, revision, keys } = await hashesAgree(cluster);
    assert.deepEqual(
      { hash, revision, keys },
      {
        hash: hashBefore.hash,
        revision: hashBefore.revision,
        keys: hashBefore.keys,
      },
    );
    assert.equal((await client.cluster()).clusterId, clusterId);
    const { revision: next } = await client.set("after/restart", "x");
    assert.equal(next, hashBefore.revision + 1, "revisions go on where they ended");
    t.diagnostic(await verify(cluster, load));
  }),
);
