/** Tests adding, recovering and removing a second shard. Each test builds on the last. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { contentsOf, nodeOf, recover, salvage } from "./recovery.test-kit.ts";

const store = new ShardedStore(2, { nodes: 1 });
const PUTS = ["a/k", "b/k"].map((key) => ({ type: "put", key, value: "v" }) as const);
const DETACHED = { ready: false, detached: true };

before(() => store.check(() => store.form()));
after(() => store.destroy());

function scenario(title: string, run: () => Promise<void>): void {
  test(title, DEADLINE, () => store.check(run));
}

scenario(
  "a new shard reports its members linearizably, but isn't ready until it has joined the store",
  async () => {
    await store.via(0).batch(PUTS);
    assert.partialDeepStrictEqual(await store.via(1).readiness(), DETACHED);
    assert.equal((await fetch(`${nodeOf(store, 1).metricsAddress}/readyz`)).status, 503);
    await store.via(1).cluster({ linearizable: true });
    await store.configure(2);
    await store.move("b/", 1);
    assert.ok((await store.via(1).readiness()).ready);
    const { node } = await store.via(0).cluster({ linearizable: true, shard: 1 });
    assert.equal(node.name, "s1-node-1");
  },
);

scenario(
  "the shard map is reported as unconfirmed from the loss of shard 0 until its recovery",
  async () => {
    await salvage(store, 0);
    assert.partialDeepStrictEqual(await store.via(0).readiness(), DETACHED);
    assert.ok((await store.via(1).readiness()).ready);
    for (const via of [0, 1]) assert.equal((await store.via(via).admin.shards()).confirmed, false);
    await recover(store, 1);
    assert.deepEqual(await contentsOf(store), { "a/k": "v", "b/k": "v" });
    await eventually("it's confirmed", async () => (await store.via(1).admin.shards()).confirmed);
  },
);

scenario("a removed shard isn't ready", async () => {
  await store.configure(1);
  await eventually("it's detached", async () => (await store.via(1).readiness()).detached === true);
});

scenario(
  "without a quorum, a node still returns its cluster status, unless it's requested as linearizable",
  async () => {
    const home = store.shard(0);
    const second = await home.addProcess();
    await home.admit(second);
    await home.isComplete();
    await second.kill();
    await store.via(0).cluster();
    await assert.rejects(store.via(0).cluster({ linearizable: true, timeoutMs: 500 }));
  },
);
