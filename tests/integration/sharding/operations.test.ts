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

scenario("a node of any shard serves any key, and revisions follow real time", async () => {
  let latest = 0;
  for (const via of SHARDS) {
    for (const key of ["c/1", "b/1", "a/1"]) {
      const { revision } = await store.via(via).put(key, `${via}`);
      assert.ok(revision > latest, `${revision} follows ${latest}`);
      latest = revision;
      for (const other of SHARDS) {
        assert.equal((await store.via(other).get(key))?.text(), `${via}`);
        for (const prefix of ["a/", "b/", "c/"]) {
          const { value: page } = await store.via(other).pages({ prefix }).next();
          assert.ok(page && page.revision >= revision, `a list of ${prefix} covers ${key}`);
        }
      }
    }
  }
});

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

scenario("a batch and a range delete over all shards each take one revision", async () => {
  const keys = ["c/t", "a/t", "b/t"];
  const puts = keys.map((key) => ({ type: "put", key, value: "" }) as const);
  const { revision } = await store.via(1).batch(puts);
  for (const key of keys) assert.equal((await store.via(2).get(key))?.modRevision, revision);
  const before = await listed(store.via(0), {});
  const deletion = await store.via(2).deleteRange({ start: "a/t", end: "c/u" });
  assert.deepEqual(await listed(store.via(1), {}), ["a/1=2"]);
  assert.deepEqual(await listed(store.via(1), { revision: deletion.revision - 1 }), before);
  const events: string[][] = [];
  for await (const { changes } of store.via(1).watch({ prefix: "", revision }))
    if (events.push(changes.map(({ key }) => Buffer.from(key).toString())) === 2) break;
  assert.deepEqual(events, [keys, ["a/t", "b/1", "b/t", "c/1", "c/2", "c/t"]]);
});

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
  "a move to an unknown shard, and a shard whose node has another's name, are rejected",
  async () => {
    const { admin } = store.via(1);
    const invalid = (message: RegExp) => ({ code: "SHARDING_INVALID", message });
    await assert.rejects(admin.moveRange({ prefix: "a/", shard: 3 }), invalid(/no shard 3/));
    const namesake = { ...(await store.addressOf(0)), clusterId: "f".repeat(32) };
    const shards = [await store.addressOf(1), await store.addressOf(2), namesake];
    await assert.rejects(store.configure(3, { shards }), invalid(/two nodes are called/));
    await assert.rejects(admin.cancelMove(), { code: "SHARDING_CONFLICT" });
    assert.partialDeepStrictEqual(await admin.shards(), { settled: true });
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
  "without shard 0 no shard accepts writes, and afterwards a write retried after its key moved is deduplicated",
  async () => {
    const put = { method: "PUT", headers: { "idempotency-key": "once" } };
    const etag = (await http(0, "/v1/kv/i/k", put)).headers.get("etag");
    await store.move("i/", 1);
    for (const node of store.nodes) await node.kill();
    for (const node of store.nodes.slice(1)) node.start();
    for (const shard of store.shards.slice(1)) await shard.areReady();
    const unavailable = { code: "SHARD_UNAVAILABLE", message: /shard 0/ };
    await Promise.all([
      assert.rejects(store.via(1).put("i/rejected", ""), unavailable),
      assert.rejects(store.via(1).get("i/k"), unavailable),
      assert.rejects(listed(store.via(2), {}), unavailable),
    ]);
    store.nodes[0]?.start();
    await store.shard(0).areReady();
    for (const via of SHARDS)
      await eventually("all shards serve", () => listed(store.via(via), {}));
    assert.equal((await http(2, "/v1/kv/i/k", put)).headers.get("etag"), etag);
    assert.deepEqual(await listed(store.via(2), { prefix: "i/" }), ["i/k="]);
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
