/** Tests that a leader that is paused and resumed never serves stale data. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEADLINE, shareCluster } from "../harness/cluster.test-kit.ts";
import { readFrom, startLoad, verify } from "../harness/load.test-kit.ts";
import { eventually, pause } from "../harness/polling.test-kit.ts";

const onShared = shareCluster();

/** How long the leader's process is stopped. It exceeds the timeout for a stalled disk. */
const PAUSED_MS = 5_000;

test(
  "a leader stopped for 5 s steps down and serves nothing stale",
  DEADLINE,
  onShared(async (cluster, t) => {
    const load = await startLoad(cluster, { timeoutMs: 1_000 });
    await load.progresses();
    const leader = await cluster.leader();
    const others = cluster.others(leader);
    const { node: before } = await cluster.at(leader).cluster();
    const pausedAtMs = performance.now();
    leader.pause();
    const heir = await cluster.leader(others);
    await load.progresses();
    await cluster.at(heir).set("paused/written", "while the old leader stood still");
    const { node: elected } = await cluster.at(heir).cluster();
    await pause(Math.max(0, PAUSED_MS - (performance.now() - pausedAtMs)));

    // Send the reads before the leader resumes, so that they are the first thing it handles.
    readFrom(cluster, load, leader);
    const first = cluster.at(leader).get("paused/written");
    leader.resume();
    const entry = await first;
    assert.equal(entry?.text(), "while the old leader stood still", "a stale linearizable read");
    const rejoined = await eventually("the old leader follows", async () => {
      const { node, leader: known } = await cluster.at(leader).cluster();
      return node.role === "follower" && known !== null && node.term > before.term ? node : null;
    });
    await load.progresses();
    await eventually("it serves reads again", () => load.readsServed > 20);
    // The resumed ex-leader suspects a disk stall. Check that this causes no new election.
    assert.equal(rejoined.term, elected.term, "the old leader's return cost the new one its lead");
    t.diagnostic(await verify(cluster, load));
  }),
);

test(
  "a leader without a majority acknowledges no write and no read",
  DEADLINE,
  onShared(async (cluster, t) => {
    const load = await startLoad(cluster, { timeoutMs: 1_000 });
    await load.progresses();
    const leader = await cluster.leader();
    const others = cluster.others(leader);
    const client = cluster.at(leader);
    await client.set("alone/kept", "by a majority");
    for (const node of others) node.pause();
    // Send all requests before the leader can know that it has lost its majority.
    const attempts = await Promise.allSettled([
      client.set("alone/doubtful", "by nobody", { timeoutMs: 3_000 }),
      client.get("alone/kept", { timeoutMs: 3_000 }),
      client.delete("alone/kept", { timeoutMs: 3_000 }),
    ]);
    assert.deepEqual(
      attempts.map(({ status }) => status),
      ["rejected", "rejected", "rejected"],
    );
    const stale = await client.get("alone/kept", { consistency: "stale" });
    assert.equal(stale?.text(), "by a majority", "a stale read needs nobody");
    await eventually("it steps down and isn't ready", async () => {
      const { role, ready } = await client.readiness();
      return role !== "leader" && !ready;
    });
    await leader.kill();
    for (const node of others) node.resume();
    await cluster.leader(others);
    await load.progresses();
    leader.start();
    t.diagnostic(await verify(cluster, load));
  }),
);
