/** Tests range moves and backups when the network links between shards are slow. */
import assert from "node:assert/strict";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { FaultNetwork } from "../linearizability/fault-network.test-kit.ts";

const network = new FaultNetwork();
const store = new ShardedStore(2, { nodes: 1, network });
after(async () => {
  await store.destroy();
  network.close();
});

test("a key range moves to another shard even if a slow link makes the first pause of its writes time out", () =>
  store.check(async () => {
    await store.start();
    await store.via(0).put("a/k", "value");
    network.set("s1-node-1", "node-1", { type: "delayed", delayMs: 200 });
    await store.move("a/", 1);
    assert.equal((await store.via(1).get("a/k"))?.text(), "value");
  }));

test("a sharded backup succeeds over a link with 300 ms of delay between the shards", () =>
  store.check(async () => {
    network.set("s1-node-1", "node-1", { type: "delayed", delayMs: 300 });
    await buffer((await store.via(1).snapshot({ timeoutMs: 20_000 })).body);
  }));
