/** A node that can't reach another shard, although its own shard and its clients reach it. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { FaultNetwork } from "../linearizability/fault-network.test-kit.ts";

const network = new FaultNetwork();
const store = new ShardedStore(3, { nodes: 1, network });
after(async () => {
  await store.destroy();
  network.close();
});

test("a node that can't reach another shard ends its watches on that shard's keys", DEADLINE, () =>
  store.check(async () => {
    await store.start();
    await store.move("c/", 2);
    const headers = { authorization: `Bearer ${await store.shard(0).adminToken()}` };
    const { clientAddress } = store.shard(1).node("s1-node-1");
    const watch = await fetch(`${clientAddress}/v1/watch?prefix=c/`, { headers });
    network.set("s1-node-1", "s2-node-1", { type: "held" });
    assert.match(await watch.text(), /cut off from shard 2/);
  }),
);
