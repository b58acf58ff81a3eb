/** `kv` with real moves that are interrupted, and real changes of a shard's members. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { kv } from "../../../cli/testing/cli.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { metric } from "../harness/metric.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";

test("a canceled move makes kv fail, and a move survives a node's restart", DEADLINE, async (t) => {
  const store = new ShardedStore(2, { nodes: 1 });
  t.after(() => store.destroy());
  await store.check(async () => {
    await store.start();
    for (let at = 0; at < 100; at += 1) await store.via(0).put(`b/${at}`, "x".repeat(500_000));
    const [home, target] = [store.shard(0).node("node-1"), store.shard(1).node("s1-node-1")];
    const env = { KV_ENDPOINTS: home.clientAddress, KV_TOKEN: await store.shard(0).adminToken() };
    const startAndStall = async () => {
      const ended = kv(["shards", "move", "b/", "1"], { env });
      await eventually("it moves", async () => (await store.via(0).admin.shards()).move !== null);
      await target.kill();
      return { ended };
    };

    const canceled = await startAndStall();
    assert.ok((await metric(home, "kvcluster_shard_move_age_seconds")) > 0);
    assert.equal((await kv(["shards", "cancel"], { env })).code, 0);
    const failure = await canceled.ended;
    assert.equal(failure.code, 1);
    assert.match(failure.err, /the move was canceled: an administrator/);

    target.start();
    await eventually("it's back", async () => (await store.settled()).shards[1]?.leader != null);
    const resumed = await startAndStall();
    await home.kill();
    for (const node of store.nodes) node.start();
    const { out, err } = await resumed.ended;
    assert.equal(out, '"b/" is on shard 1\n', err);
  });
});

test(
  "a shard's members and leader can be changed through a node of another shard",
  DEADLINE,
  async (t) => {
    const store = new ShardedStore(2, { nodes: 1 });
    t.after(() => store.destroy());
    await store.check(async () => {
      await store.start();
      const [home, shard] = [store.shard(0).node("node-1"), store.shard(1)];
      const env = { KV_ENDPOINTS: home.clientAddress, KV_TOKEN: await shard.adminToken() };
      const run = async (line: string): Promise<string> => {
        const { out, err } = await kv([...line.split(" "), "--timeout", "60s"], { env });
        return out + err;
      };
      const added = await shard.addProcess();
      await shard.responses(added);
      const addition = `members add ${added.name} ${added.peerAddress} ${added.clientAddress}`;
      assert.match(await run(`${addition} --shard 0`), /needs the setting sharding.shard=0/);
      assert.match(await run(addition), /a learner of shard 1/);
      await shard.isComplete();
      await eventually("the map has the member", async () => {
        const { shards } = await store.via(0).admin.shards();
        return shards[1]?.members.length === 2;
      });
      assert.match(await run(`leader transfer ${added.name}`), /^the leader of shard 1 is/);
      await eventually("the follower forwards to its new leader", async () => {
        const { node } = await store.via(1).cluster({ shard: 1 });
        return node.name === added.name && node.role === "leader";
      });
      assert.match(await run("members remove 1 --shard 1"), /^done at log index \d+ of shard 1/);
      assert.equal((await store.via(0).members()).length, 1);
    });
  },
);
