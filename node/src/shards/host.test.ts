import assert from "node:assert/strict";
import { test } from "node:test";
import { put } from "../../testing/mvcc/state.ts";
import { MemoryShards } from "../../testing/shards/memory-shards.ts";
import { Host } from "./host.ts";

test("a barrier covers shard 0's writes even on a restarted replica that has yet to replay its joining", async () => {
  const store = new MemoryShards();
  for (const { shards } of store.nodes) shards.start();
  await store.run(store.join(0));
  const { revision } = await store.run(store.write(put("a", "v")));
  const { options, replica } = store.at(1);
  const host = new Host(options, () => store.at(0).shards.topology);
  const replayed = Promise.withResolvers<void>();
  replica.gate = replayed.promise;
  const barrier = host.handlers.sync(null, store.deadline());
  replica.gate = Promise.resolve();
  await store.run(store.join(1));
  replayed.resolve();
  await store.run(barrier);
  assert.equal(host.position().revision, revision);
});
