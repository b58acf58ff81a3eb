/** Shards that leave a store and return. Each test continues where the last one ended. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { DEADLINE, TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually, WAIT_MS } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";

const store = new ShardedStore(2, { nodes: 1 });
const removed = store.shard(1);
const viaRemoved = () => store.shard(0).at(removed.node("s1-node-1"));

before(() =>
  store.check(async () => {
    await store.start();
    await store.move("b/", 1);
  }),
);
after(() => store.destroy());

function scenario(title: string, run: () => Promise<void>): void {
  test(title, DEADLINE, () => store.check(run));
}

/** Watches all keys through the removed node. `sees` writes a key and waits for its event. */
async function startWatch() {
  const { revision } = await store.via(0).put("a/start", "");
  const stop = new AbortController();
  const signal = AbortSignal.any([stop.signal, AbortSignal.timeout(WAIT_MS)]);
  const events = viaRemoved().watch({ prefix: "", revision, signal });
  const sees = async (key: string): Promise<void> => {
    const written = await store.via(0).put(key, "");
    for (let seen = 0; seen < written.revision; )
      seen = (await events.next()).value?.revision ?? assert.fail(`no event for ${key}`);
  };
  await sees("b/first");
  return { sees, [Symbol.dispose]: () => stop.abort() };
}

scenario(
  "a node keeps serving its clients while its shard is removed from the store and added again",
  async () => {
    using watch = await startWatch();
    await store.configure(1, { retainMs: 1000 });
    await watch.sees("b/removed");
    await viaRemoved().delete("b/first");
    await store.configure(2);
    await store.move("b/", 1);
    await watch.sees("b/returned");
    assert.equal(await viaRemoved().get("b/first"), null);
  },
);

scenario("a node of a removed shard keeps reporting the store's current revision", async () => {
  await store.configure(1);
  let revision = 0;
  for (let at = 0; at < 100; at += 1) ({ revision } = await viaRemoved().put("b/k", ""));
  await eventually("it follows", async () => (await viaRemoved().status()).revision >= revision);
});

scenario(
  "a node of a removed shard routes requests to the new cluster that has taken over its shard number",
  async () => {
    const settings = { sharding: { shard: 1 } };
    const next = new TestCluster({
      nodes: 1,
      settings,
      shardOf: store.shard(0),
      namePrefix: "new-",
    });
    store.shards.splice(1, 0, next);
    await next.form();
    await store.configure(2);
    await viaRemoved().admin.shards();
    assert.equal((await viaRemoved().cluster({ shard: 1 })).node.name, "new-node-1");
  },
);
