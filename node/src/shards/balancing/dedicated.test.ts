/** Tests shards that are reserved for one prefix. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes, put } from "../../../testing/mvcc/state.ts";
import { MemoryShards } from "../../../testing/shards/memory-shards.ts";
import { merged, prefixInterval } from "../../kv/index.ts";
import { stateOf } from "../routing/topology.ts";
import { isSettled } from "./coordinator.ts";

test("a dedicated shard ends up with only its prefix, until that is moved again", async () => {
  const store = await MemoryShards.start();
  const { admin, topology } = store.at(0).shards;
  for (const key of ["1/k", "t/k"]) await store.run(store.write(put(key, "v")));
  await store.run(admin.dedicate(bytes("t/"), 1, store.deadline()));
  const owned = () => merged(stateOf(topology.shards[1] ?? assert.fail()).owned);
  const isAlone = () => owned().length === 1 && owned()[0]?.start === "t/";
  await store.run(store.until(() => isAlone() && isSettled(topology.map)));
  assert.partialDeepStrictEqual(owned(), [prefixInterval("t/")]);
  assert.equal(await store.run(store.versionOf("1/k")), 1);

  const conflict = { code: "SHARDING_CONFLICT" };
  await assert.rejects(store.run(admin.move(bytes("x/"), 1, store.deadline())), conflict);
  await assert.rejects(store.run(admin.move(bytes("t/part/"), 2, store.deadline())), conflict);
  await assert.rejects(store.run(admin.dedicate(bytes("x/"), 0, store.deadline())), {
    code: "SHARDING_INVALID",
  });
  await store.run(store.move("t/", 0));
  assert.deepEqual(topology.map.dedicated, []);
});

test("canceling the move to a dedicated shard releases the shard", async () => {
  const store = await MemoryShards.start();
  const { admin, topology } = store.at(0).shards;
  await store.run(admin.dedicate(bytes("t/"), 1, store.deadline()));
  await store.run(admin.cancel(store.deadline()));
  await store.run(store.until(() => isSettled(topology.map)));
  assert.deepEqual(topology.map.dedicated, []);
});
