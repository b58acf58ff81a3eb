/** Restarts that hand over the leadership, or that change the size limits of nodes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { failures, startLoad, verify } from "../harness/load.test-kit.ts";
import { hashesAgree } from "../harness/verify.test-kit.ts";

const STOPPED_IN_ORDER = { code: 0, signal: null };

test(
  "on SIGTERM, the leader transfers its leadership without waiting for an election timeout",
  DEADLINE,
  onCluster(async (cluster, t) => {
    await cluster.disableTimeouts();
    const load = await startLoad(cluster, { timeoutMs: 30_000 });
    await load.progresses();
    const leader = await cluster.leader();
    const { node: before } = await cluster.at(leader).cluster();
    assert.deepEqual(await leader.terminate(), STOPPED_IN_ORDER);
    await load.progresses();
    const heir = await cluster.leader(cluster.others(leader));
    const { node: after } = await cluster.at(heir).cluster();
    assert.equal(after.term, before.term + 1, "one election, asked for by the old leader");
    leader.start();
    t.diagnostic(await verify(cluster, load));
    assert.deepEqual(failures(load, "failed"), []);
  }),
);

const MIB = 1_048_576;
const LARGER = { valueBytesMax: 20 * MIB, bodyBytesMax: 30 * MIB, memoryBudgetBytes: 256 * MIB };
const LOWERED = { valueBytesMax: MIB, bodyBytesMax: 4 * MIB };

test(
  "a member replicates a value from the log even if it exceeds the current size limit",
  DEADLINE,
  onCluster(
    async (cluster) => {
      const [away, ...others] = cluster.nodes;
      assert.ok(away !== undefined);
      await away.kill();
      const value = Buffer.alloc(LARGER.valueBytesMax, 1);
      await cluster.client(others).set("large", value, { timeoutMs: 30_000 });
      await Promise.all(others.map((node) => node.kill()));
      for (const node of cluster.nodes) node.start({ limits: LOWERED });
      await cluster.areReady();
      await hashesAgree(cluster);
    },
    { settings: { limits: LARGER, raft: { uncommittedBytesMax: 64 * MIB } } },
  ),
);

test(
  "raising the size limits on only one node causes no leader change",
  DEADLINE,
  onCluster(
    async (cluster) => {
      const [raised] = cluster.nodes;
      assert.ok(raised !== undefined);
      await raised.terminate();
      raised.start({ limits: LARGER, peers: { queueBytesMax: 64 * MIB } });
      await cluster.isReady(raised);
      const value = Buffer.alloc(LARGER.valueBytesMax, 1);
      for (const leader of cluster.nodes) {
        await cluster.change("hand over", (admin) => admin.transferLeader(leader.name));
        const { node: before } = await cluster.at(leader).cluster();
        await cluster.client([raised]).set(`large/${leader.name}`, value, { timeoutMs: 30_000 });
        const { node: after } = await cluster.at(leader).cluster();
        assert.deepEqual([after.role, after.term], ["leader", before.term]);
      }
      await hashesAgree(cluster);
    },
    // This timeout tolerates a busy machine, but still deposes a leader that can't replicate.
    { settings: { peers: { queueBytesMax: 4 * MIB }, raft: { electionTimeoutMs: 4_000 } } },
  ),
);
