/** `kv copy-etcd` with a sharded store as its target. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { prepareMove, put } from "./copy.test-kit.ts";

test("kv copy-etcd merges into a sharded store, in the order of creation", DEADLINE, async (t) => {
  const store = new ShardedStore(2, { nodes: 1, servesEtcd: true });
  t.after(() => store.destroy());
  await store.start();
  await store.move("p/b", 1);
  const { source, copy } = await prepareMove(store.shard(0), t);
  const keys = Array.from({ length: 60 }, (_, at) => `p/${at % 4 === 3 ? "b" : "a"}${at}`);
  for (const key of keys) await source.write(put(key));
  await source.write(put("p/x"), put("p/b"), put("z"));

  assert.match(await copy().exits(0), /because the target is sharded.*63 keys are the same/s);
  const copied = await Array.fromAsync(store.via(0).list());
  copied.sort((a, b) => a.createRevision - b.createRevision);
  assert.deepEqual(
    copied.slice(0, keys.length).map((one) => one.keyText()),
    keys,
  );
  // The source's transaction spans both shards, and still has one revision.
  assert.equal(new Set(copied.slice(keys.length).map((one) => one.createRevision)).size, 1);
});
