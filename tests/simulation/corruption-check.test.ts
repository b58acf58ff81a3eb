/** Tests that the majority identifies a replica with a wrong state hash, even the leader. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { VirtualCluster } from "../../bench/scale/virtual-cluster.ts";
import { decodeStats, encodeStats, STATS_KEY } from "../../node/src/mvcc/meta.ts";
import { toNodeId } from "../../node/src/raft/index.ts";
import { startTrio, WITHIN_US } from "./three-nodes.test-kit.ts";

/** More entries than there are between two hash checkpoints. */
const ENTRIES = 1100;

function corruptOnes(trio: VirtualCluster): readonly number[] {
  return trio.living.filter((at) => trio.replica(at).status().corrupt);
}

/** Stops a node, flips one bit of its state hash, and restarts it. */
function flipHash(trio: VirtualCluster, at: number): void {
  trio.kill(at, true).states.open("state-1", (engine) => {
    const [row] = engine.getMany([STATS_KEY]);
    assert.ok(row !== undefined, "nothing was applied");
    const stats = decodeStats(row);
    const batch = engine.createBatch();
    batch.put(STATS_KEY, encodeStats({ ...stats, hash: (stats.hash ^ 1) >>> 0 }));
    engine.write(batch, { sync: true });
  });
  trio.restart(at);
}

async function lead(trio: VirtualCluster, at: number): Promise<void> {
  const leader = await trio.elect();
  if (leader === at) return;
  const transfer = { type: "transferLeadership", target: toNodeId(at + 1) } as const;
  trio.replica(leader).admin(transfer, trio.replica(leader).deadline(5000)).catch(assert.fail);
  await trio.time.runUntil(() => trio.leader() === at, WITHIN_US);
}

test("a leader with a wrong state hash is detected, steps down, and can't lead again", async () => {
  const trio = await startTrio();
  await trio.write(10);
  const wrong = 1;
  flipHash(trio, wrong);
  await lead(trio, wrong);
  await trio.write(ENTRIES);
  await trio.time.runUntil(() => corruptOnes(trio).length > 0, WITHIN_US);
  await trio.time.pass(2_000_000);
  assert.deepEqual(corruptOnes(trio), [wrong]);
  await trio.time.runUntil(() => trio.leader() !== null, WITHIN_US);
  assert.notEqual(trio.leader(), wrong);
  await trio.write(1);

  trio.kill(wrong, true).crash();
  trio.restart(wrong);
  assert.ok(trio.replica(wrong).status().corrupt, "the verdict outlives the process");
  await assert.rejects(trio.replica(wrong).readBarrier(trio.replica(wrong).deadline(100)), {
    code: "CORRUPT",
  });
  trio.kill(trio.leader() === 0 ? 0 : 2, true).crash();
  // The last healthy voter becomes the leader, with the corrupt node's vote.
  await trio.time.runUntil(() => {
    assert.notEqual(trio.leader(), wrong);
    return trio.leader() !== null;
  }, WITHIN_US);
  await trio.write(1);
});

test("a follower with a wrong state hash is detected, and the leader continues", async () => {
  const trio = await startTrio();
  await trio.write(10);
  const leader = trio.leader();
  const wrong = trio.living.findLast((at) => at !== leader) ?? assert.fail();
  flipHash(trio, wrong);
  await trio.write(ENTRIES);
  await trio.time.runUntil(() => corruptOnes(trio).length > 0, WITHIN_US);
  await trio.time.pass(2_000_000);
  assert.deepEqual(corruptOnes(trio), [wrong]);
  assert.equal(trio.leader(), leader);
});
