/** Tests kill -9 under load: no acknowledged write is lost, and the other nodes keep serving. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { isLong } from "../../budget.test-kit.ts";
import { DEADLINE, shareCluster } from "../harness/cluster.test-kit.ts";
import { failures, readFrom, startLoad, verify } from "../harness/load.test-kit.ts";
import { WAIT_MS } from "../harness/polling.test-kit.ts";

const onShared = shareCluster();

const ROUNDS = isLong ? 2 : 1;
/** Allow one election, and two more in case the votes are split. */
const ELECTIONS_MAX = 3;

if (isLong) {
  test(
    "kill -9 of each node in turn under load loses nothing",
    DEADLINE,
    onShared(async (cluster, t) => {
      const load = await startLoad(cluster);
      await load.progresses();
      for (const node of [...cluster.nodes]) {
        await node.kill();
        await load.progresses();
        await cluster.start(node);
        await load.progresses();
      }
      t.diagnostic(await verify(cluster, load));
    }),
  );
}

// How long the election takes is tested on the simulated clock: tests/simulation/failover.test.ts.
test(
  "after kill -9 of the leader the others elect a new one, and no write is rejected",
  DEADLINE,
  onShared(async (cluster, t) => {
    const load = await startLoad(cluster, { timeoutMs: WAIT_MS });
    for (const node of cluster.nodes) readFrom(cluster, load, node);
    for (let round = 1; round <= ROUNDS; round += 1) {
      await cluster.areReady();
      await load.progresses();
      const leader = await cluster.leader();
      const { node: before } = await cluster.at(leader).cluster();
      await leader.kill();
      const heir = await cluster.leader(cluster.others(leader));
      await load.progresses();
      const { node: after } = await cluster.at(heir).cluster();
      const elections = after.term - before.term;
      assert.ok(elections <= ELECTIONS_MAX, `${elections} elections`);
      leader.start();
    }
    t.diagnostic(await verify(cluster, load));
    assert.deepEqual(failures(load, "failed"), []);
    assert.ok(load.readsServed > 0);
  }),
);

test(
  "kill -9 of all three nodes at once loses no acknowledged write",
  DEADLINE,
  onShared(async (cluster, t) => {
    const load = await startLoad(cluster, { writers: 16 });
    for (let round = 1; round <= ROUNDS; round += 1) {
      await load.progresses(100);
      await Promise.all(cluster.nodes.map((node) => node.kill()));
      for (const node of cluster.nodes) node.start();
      await cluster.areReady();
    }
    await load.progresses();
    t.diagnostic(await verify(cluster, load));
  }),
);
