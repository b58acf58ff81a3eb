/** Tests adding, recovering and removing a second shard. Each test builds on the last. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { DRY_RUN_CLIENTS_MAX } from "../../../node/src/shards/routing/dry-run.ts";
import { base64, GatewayClient } from "../../../node/testing/api/grpc/gateway.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { contentsOf, nodeOf, recover, salvage } from "./recovery.test-kit.ts";

const store = new ShardedStore(2, { nodes: 1, servesEtcd: true });
const PUTS = ["a/k", "b/k"].map((key) => ({ type: "put", key, value: "v" }) as const);
const DETACHED = { ready: false, detached: true };

before(() => store.check(() => store.form()));
after(() => store.destroy());

function scenario(title: string, run: () => Promise<void>): void {
  test(title, DEADLINE, () => store.check(run));
}

async function noted(): Promise<readonly string[]> {
  const { dryRun } = await store.via(0).admin.shards();
  return dryRun.map(({ subject, requests, partitions }) => `${subject} ${requests} ${partitions}`);
}

async function readBothWithEtcd(subject: string): Promise<void> {
  const grants = [{ prefix: "", verbs: ["read"] as const }];
  const authorization = store.shard(0).token(subject, grants);
  using client = new GatewayClient(nodeOf(store, 0).etcdAddress, { authorization });
  const success = PUTS.map(({ key }) => ({ request_range: { key: base64(key) } }));
  assert.equal((await client.call("kv/txn", { success })).succeeded, true);
}

scenario(
  "the dry run before sharding records exactly the HTTP and etcd requests that a sharded store would reject",
  async () => {
    const client = store.via(0);
    await client.batch(PUTS);
    await store.configure(1);
    await client.batch(PUTS.slice(1));
    await client.batch(PUTS, { atomic: false });
    await client.pages({}).next();
    await (await client.lease({ ttlMs: 600_000 })).revoke();
    assert.deepEqual(await noted(), []);
    await client.deleteRange({ prefix: "a" });
    await client.batch(PUTS);
    await client.txn({ do: PUTS });
    await readBothWithEtcd("etcd");
    assert.deepEqual(await noted(), ['tests 3 "a/" and "b/"', 'etcd 1 "a/" and "b/"']);
  },
);

scenario(
  "the list of clients whose requests sharding would reject is bounded, and is cleared when the prefixes change",
  async () => {
    await store.via(0).batch(PUTS);
    for (let at = 1; at < DRY_RUN_CLIENTS_MAX; at += 1) await readBothWithEtcd(`client-${at}`);
    const clients = await noted();
    assert.deepEqual([clients.length, clients[0]], [DRY_RUN_CLIENTS_MAX, 'tests 4 "a/" and "b/"']);
    await store.configure(1, { prefixes: ["a0/"] });
    await store.via(0).batch(PUTS);
    assert.deepEqual(await noted(), []);
  },
);

scenario(
  "a new shard reports its members linearizably, but isn't ready until it has joined the store",
  async () => {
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
