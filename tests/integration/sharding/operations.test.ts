/** What each operation promises in a sharded store, through any node and across moves. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import type { KVStoreClient, ListOptions } from "@kvcluster/client";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";

const store = new ShardedStore(3, { nodes: 1 });
const SHARDS = [0, 1, 2];
const LARGE = "x".repeat(5000);

before(() =>
  store.check(async () => {
    await store.start();
    await store.move("b", 1);
    await store.move("c", 2);
  }),
);
after(() => store.destroy());

function scenario(title: string, run: () => Promise<void>): void {
  test(title, DEADLINE, () => store.check(run));
}

async function listed(client: KVStoreClient, options: ListOptions): Promise<readonly string[]> {
  return (await Array.fromAsync(client.list(options))).map(
    (one) => `${one.keyText()}=${one.text()}`,
  );
}

async function http(shard: number, path: string, init: RequestInit = {}): Promise<Response> {
  const authorization = `Bearer ${await store.shard(0).adminToken()}`;
  const address = store.shard(shard).nodes[0]?.clientAddress;
  return await fetch(`${address}${path}`, { ...init, headers: { ...init.headers, authorization } });
}

scenario(
  "a node of any shard serves any key, and a write's revision modulo 16 is the number of the key's shard",
  async () => {
    for (const via of SHARDS) {
      for (const [owner, key] of ["a/1", "b/1", "c/1"].entries()) {
        assert.equal((await store.via(via).put(key, `${via}`)).revision % 16, owner);
        for (const other of SHARDS)
          assert.equal((await store.via(other).get(key))?.text(), `${via}`);
      }
    }
  },
);

scenario(
  "a paginated list across shards reads one consistent revision, and supports counts and delimiters",
  async () => {
    const pages = store.via(1).pages({ pageSize: 1, count: true });
    const { value: page } = await pages.next();
    assert.equal(page?.count, 3);
    await store.via(0).put("c/2", "later");
    const rest = (await Array.fromAsync(pages)).map(({ entries }) =>
      entries.map((one) => one.keyText()),
    );
    assert.deepEqual(rest, [["b/1"], ["c/1"]]);
    const [grouped] = await Array.fromAsync(store.via(2).pages({ delimiter: "/" }));
    assert.deepEqual(
      grouped?.prefixes.map((one) => Buffer.from(one).toString()),
      ["a/", "b/", "c/"],
    );
  },
);

scenario(
  "an atomic request that spans two key partitions is rejected, even if both are on the same shard",
  async () => {
    const puts = ["b1/k", "b2/k"].map((key) => ({ type: "put", key, value: "" }) as const);
    const rejection = { code: "CROSS_PARTITION", message: /"b1\/" and "b2\/"/ };
    await assert.rejects(store.via(0).batch(puts), rejection);
    await assert.rejects(store.via(1).txn({ do: puts }), rejection);
    await assert.rejects(store.via(2).deleteRange({ prefix: "b" }), { code: "CROSS_PARTITION" });
    assert.deepEqual(await listed(store.via(0), { prefix: "b" }), ["b/1=2"]);
  },
);

scenario("a range that moves there and back keeps its records and its whole history", async () => {
  const client = store.via(2);
  await client.put("m/large", LARGE);
  const original = await client.get("m/large");
  const history = new Map<number, readonly string[]>();
  for (const [round, shard] of [1, 0, 1, 2, 0].entries()) {
    await client.put(`m/${round}`, "new");
    await client.delete(`m/${round - 1}`);
    history.set(
      (await client.put("m/hot", `${round}`)).revision,
      await listed(client, { prefix: "m/" }),
    );
    await store.move("m/", shard);
  }
  for (const [revision, keys] of history)
    assert.deepEqual(await listed(client, { prefix: "m/", revision }), keys);
  const replayed: number[] = [];
  for await (const { revision } of client.watch({ key: "m/hot", revision: 1 })) {
    if (replayed.push(revision) === history.size) break;
  }
  assert.deepEqual(replayed, [...history.keys()]);
  assert.deepEqual(await client.get("m/large"), original);
});

scenario("watches get each write once and in order while a range keeps moving", async () => {
  const { revision: start } = await store.via(0).put("w/start", "");
  const follow = async (via: number, prefix: string): Promise<readonly number[]> => {
    const revisions: number[] = [];
    const onStatus = (interruption: unknown): void => assert.equal(interruption, null);
    for await (const { revision, changes } of store
      .via(via)
      .watch({ prefix, revision: start + 1, onStatus })) {
      const key = changes[0]?.entry?.keyText() ?? assert.fail("a deletion is visible");
      if (key === "w/end") break;
      if (key.startsWith("w/")) revisions.push(revision);
    }
    return revisions;
  };
  const watches = Promise.all(SHARDS.flatMap((via) => [follow(via, "w/"), follow(via, "")]));
  const written: number[] = [];
  let isMoving = true;
  const write = async (via: number): Promise<void> => {
    while (isMoving)
      written.push((await store.via(via).put(`w/${written.length % 50}`, "")).revision);
  };
  const writers = Promise.all(SHARDS.map(write));
  for (const shard of [1, 2, 0, 2, 1, 0]) await store.move("w/", shard);
  isMoving = false;
  await writers;
  await store.via(0).put("w/end", "");
  for (const revisions of await watches)
    assert.deepEqual(
      revisions,
      written.toSorted((a, b) => a - b),
    );
});

scenario(
  "a lease's keys are deleted from all shards when the lease is revoked or expires",
  async () => {
    const keys = ["a/leased", "b/leased", "l/leased"];
    const lease = await store.via(1).lease({ ttlMs: 60_000 });
    for (const key of keys) await store.via(2).put(key, "", { lease: lease.id });
    await store.move("l/", 2);
    await lease.revoke();
    for (const key of keys) assert.equal(await store.via(0).get(key), null);
    assert.equal((await http(2, "/v1/kv/b/short?ttl=1000", { method: "PUT" })).status, 201);
    await eventually("the key expires", async () => (await store.via(0).get("b/short")) === null);
  },
);

scenario(
  "invalid partition prefixes, and range moves that split a partition or name an unknown shard, are rejected",
  async () => {
    const { admin } = store.via(1);
    const invalid = (message: RegExp) => ({ code: "SHARDING_INVALID", message });
    await assert.rejects(
      admin.moveRange({ prefix: "a/1", shard: 1 }),
      invalid(/cut the partition "a\/"/),
    );
    await assert.rejects(admin.moveRange({ prefix: "a/", shard: 3 }), invalid(/no shard 3/));
    await assert.rejects(store.configure(3, { prefixes: [] }), invalid(/at least one prefix/));
    await assert.rejects(store.configure(3, { prefixes: ["", "a/b/"] }), invalid(/would cut/));
    const namesake = { ...(await store.addressOf(0)), clusterId: "f".repeat(32) };
    const shards = [await store.addressOf(1), await store.addressOf(2), namesake];
    await assert.rejects(store.configure(3, { shards }), invalid(/two nodes are called/));
    await assert.rejects(admin.cancelMove(), { code: "SHARDING_CONFLICT" });
    assert.partialDeepStrictEqual(await admin.shards(), { prefixes: [""], settled: true });
  },
);

scenario("a write that reaches its shard after its deadline has no effect", async () => {
  await store.move("late/", 1);
  const owner = store.shard(1).nodes[0] ?? assert.fail();
  owner.pause();
  try {
    const response = await http(0, "/v1/kv/late/k?timeout=50", { method: "PUT" });
    assert.partialDeepStrictEqual(await response.json(), { code: "OUTCOME_UNKNOWN" });
  } finally {
    owner.resume();
  }
  await store.via(0).put("late/next", "");
  assert.deepEqual(await listed(store.via(0), { prefix: "late/" }), ["late/next="]);
});

scenario(
  "with shard 0 down, other shards restart, serve, and deduplicate a write retried after its key moved",
  async () => {
    const put = { method: "PUT", headers: { "idempotency-key": "once" } };
    const etag = (await http(0, "/v1/kv/i/k", put)).headers.get("etag");
    await store.move("i/", 1);
    for (const node of store.nodes) await node.kill();
    for (const node of store.nodes.slice(1)) node.start();
    for (const shard of store.shards.slice(1)) await shard.areReady();
    await eventually("shard 2 reaches shard 1", () => store.via(2).get("i/k"));
    assert.equal((await http(2, "/v1/kv/i/k", put)).headers.get("etag"), etag);
    const unavailable = { code: "SHARD_UNAVAILABLE", message: /shard 0/ };
    await assert.rejects(store.via(1).put("a/1", ""), unavailable);
    await assert.rejects(listed(store.via(2), {}), unavailable);
    store.nodes[0]?.start();
    await store.shard(0).areReady();
    for (const via of SHARDS)
      await eventually("all shards serve", () => listed(store.via(via), {}));
  },
);

scenario(
  "draining shards moves all keys back to shard 0, and adding shards spreads them again",
  async () => {
    const client = store.via(0);
    for (let at = 0; at < 30; at += 1) await client.put(`d${at}/k`, LARGE);
    const keys = await listed(client, {});
    assert.equal((await store.configure(1)).shards.length, 1);
    assert.deepEqual(await listed(client, {}), keys);
    await client.batch(["x/none", "y/none"].map((key) => ({ type: "delete", key })));
    const { shards } = await store.configure(3, { balance: true });
    for (const { bytes } of shards)
      assert.ok(bytes > 7 * LARGE.length, `a shard has ${bytes} bytes`);
    assert.deepEqual(await listed(store.via(2), {}), keys);
  },
);
