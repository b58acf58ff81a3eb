/** etcd's API and its JSON gateway on a sharded store. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { WatchCreateRequest, type WatchResponse } from "@kvcluster/protocol/etcd";
import { base64, GatewayClient } from "../../../node/testing/api/grpc/gateway.ts";
import { GrpcClient } from "../etcd/grpc-client.test-kit.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";

const store = new ShardedStore(3, { nodes: 1, servesEtcd: true });
const SHARDS = [0, 1, 2];
let token = "";

before(() =>
  store.check(async () => {
    await store.start();
    await store.move("b/", 1);
    await store.move("c/", 2);
    // Grants only some prefixes, so that renewing a lease must check access to the lease's keys.
    const grants = [..."abclm"].map((prefix) => ({ prefix, verbs: ["read", "write"] as const }));
    token = store.shard(0).token("tests", grants, 7200);
  }),
);
after(() => store.destroy());

function scenario(title: string, run: () => Promise<void>): void {
  test(title, DEADLINE, () => store.check(run));
}

const nodeOf = (shard: number) => store.shard(shard).nodes[0] ?? assert.fail();
const grpc = (via: number) => new GrpcClient(`http://${nodeOf(via).etcdAddress}`, { token });
const gateway = (via: number) =>
  new GatewayClient(nodeOf(via).etcdAddress, { authorization: token });

async function put(key: string): Promise<number> {
  return (await store.via(0).put(key, "")).revision;
}

async function grant(): Promise<bigint> {
  using client = grpc(0);
  return (await client.call("LeaseGrant", { ID: 0n, TTL: 600n })).ID;
}

async function whileDown(shard: number, run: () => Promise<void>): Promise<void> {
  await nodeOf(shard).kill();
  try {
    await run();
  } finally {
    nodeOf(shard).start();
    for (const via of SHARDS)
      await eventually("all shards serve", () => store.via(via).pages({}).next());
  }
}

function watchStream(client: GrpcClient) {
  const call = client.open("Watch");
  const next = async (): Promise<WatchResponse> =>
    (await call.next()) ?? assert.fail((await call.ended).text);
  return {
    create(key: string): Promise<WatchResponse> {
      const value = { ...WatchCreateRequest.decode(new Uint8Array(0)), key: Buffer.from(key) };
      call.send({ requestUnion: { $case: "createRequest", value } });
      return next();
    },
    /** Requests a progress notification, and retries until one arrives, as Kubernetes does. */
    async progress(): Promise<number> {
      const ask = () => call.send({ requestUnion: { $case: "progressRequest", value: {} } });
      using _ = setInterval(ask, 100);
      const { watchId, header } = await next();
      assert.equal(watchId, -1n);
      return Number(header?.revision);
    },
    /** Writes a key, which must be the stream's next event. */
    async receives(key: string): Promise<number> {
      const revision = await put(key);
      let response = await next();
      for (; response.watchId === -1n; response = await next())
        assert.ok(Number(response.header?.revision) < revision, "progress overtook an event");
      const events = response.events.map(({ kv }) => Number(kv?.modRevision));
      assert.deepEqual([events, Number(response.header?.revision)], [[revision], revision]);
      return revision;
    },
  };
}

scenario(
  "one watch stream gets events from a busy shard, a quieter shard, and a range that moves",
  async () => {
    using client = grpc(1);
    const stream = watchStream(client);
    await stream.create("b/w");
    for (let n = 0; n < 10; n += 1) await stream.receives("b/w");
    for (const key of ["c/w", "m/w"]) {
      await stream.create(key);
      await stream.receives(key);
    }
    for (const shard of [2, 1, 0]) {
      await store.move("m/", shard);
      const written = await stream.receives("b/w");
      const progress = await stream.progress();
      assert.ok(progress >= written);
      for (const key of ["m/w", "c/w"]) assert.ok((await stream.receives(key)) > progress);
    }
  },
);

scenario(
  "a read of a key reports a revision no lower than that of an earlier write on another shard",
  async () => {
    for (const via of SHARDS) {
      using client = gateway(via);
      const written = await put("c/k");
      const { header } = await client.call("kv/range", { key: base64("c") });
      assert.ok(Number(header.revision) >= written);
      assert.ok((await put("c/k")) > Number(header.revision));
    }
  },
);

scenario("a Txn compares a key on one shard, and reads and writes keys on the others", async () => {
  using client = gateway(2);
  const [guard, one, other] = ["b/guard", "a/t", "c/t"].map(base64);
  const txn = {
    compare: [{ key: guard, target: "CREATE", result: "GREATER", create_revision: 0 }],
    success: [{ request_put: { key: other } }, { request_put: { key: one } }],
    failure: [{ request_range: { key: one } }],
  };
  assert.notEqual((await client.call("kv/txn", txn)).succeeded, true);
  assert.equal(await store.via(0).get("a/t"), null);
  await put("b/guard");
  const { succeeded, header } = await client.call("kv/txn", txn);
  assert.equal(succeeded, true);
  for (const key of ["a/t", "c/t"])
    assert.equal((await store.via(1).get(key))?.modRevision, Number(header.revision));
});

scenario(
  "a contended lock has one holder at a time while its keys move between shards",
  async () => {
    const tokens: bigint[] = [];
    let isMoving = true;
    const contend = async (via: number): Promise<void> => {
      using client = grpc(via);
      const request = { name: Buffer.from("l"), lease: await grant(), value: Buffer.alloc(0) };
      while (isMoving) {
        const { leader = assert.fail() } = await client.call("Campaign", request);
        assert.ok(leader.rev > (tokens.at(-1) ?? 0n));
        tokens.push(leader.rev);
        assert.equal((await client.call("Leader", request)).kv?.createRevision, leader.rev);
        assert.equal(tokens.at(-1), leader.rev);
        await client.call("Resign", { leader });
      }
    };
    const move = async (): Promise<void> => {
      for (const shard of [1, 2, 0]) {
        await store.move("l/", shard);
        const taken = tokens.length;
        await eventually("the lock is taken there", () => tokens.length > taken + 1);
      }
    };
    const moving = move().finally(() => {
      isMoving = false;
    });
    await Promise.all([moving, ...[...SHARDS, ...SHARDS].map(contend)]);
  },
);

scenario("a shard that is down stalls only its own watches on a stream", async () => {
  using client = grpc(1);
  const stream = watchStream(client);
  for (const key of ["a/w", "c/w"]) await stream.create(key);
  await whileDown(2, async () => {
    await stream.receives("a/w");
    assert.equal((await stream.create("c/new")).canceled, false);
    await stream.receives("a/w");
  });
  for (const key of ["c/w", "c/new"]) await stream.receives(key);
});

scenario(
  "a lease is granted, renewed and revoked while a shard with its keys is down",
  async () => {
    using client = grpc(1);
    using json = gateway(1);
    const [kept, revoked] = [await grant(), await grant()];
    for (const [name, lease] of Object.entries({ kept, revoked }))
      for (const key of [`a/${name}`, `c/${name}`])
        await json.call("kv/put", { key: base64(key), lease: `${lease}` });
    let revision = 0;
    await whileDown(2, async () => {
      await json.call("kv/put", { key: base64("b/new"), lease: `${await grant()}` });
      assert.equal((await client.call("LeaseKeepAlive", { ID: kept })).TTL, 600n);
      revision = Number((await client.call("LeaseRevoke", { ID: revoked })).header?.revision);
      assert.equal(await store.via(1).get("a/revoked"), null);
    });
    assert.notEqual(await store.via(2).get("c/revoked", { revision: revision - 1 }), null);
    assert.equal(await store.via(2).get("c/revoked", { revision }), null);
    assert.notEqual(await store.via(2).get("c/kept"), null);
  },
);

scenario(
  "a client that stops waiting for a lock while the lock's shard is down doesn't end up holding it",
  async () => {
    const contender = async () => ({
      name: Buffer.from("c/lock"),
      lease: await grant(),
      value: Buffer.alloc(0),
    });
    const queueHas = (count: number) =>
      eventually(
        `the queue has ${count} keys`,
        async () =>
          (await store.via(1).pages({ prefix: "c/lock/" }).next()).value?.entries.length === count,
      );
    using client = grpc(1);
    await client.call("Campaign", await contender());
    using leaving = grpc(1);
    leaving
      .open("Campaign")
      .send(await contender())
      .end();
    await queueHas(2);
    await whileDown(2, async () => {
      await assert.rejects(store.via(1).get("c/k"), { code: "SHARD_UNAVAILABLE" });
      leaving[Symbol.dispose]();
    });
    await queueHas(1);
  },
);
