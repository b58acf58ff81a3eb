/** Every operation while each shard is down or hung, and once it's back. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { USER_ISSUER } from "@kvcluster/protocol";
import { generatePassword } from "../../../client/src/password.ts";
import { base64 } from "../../../node/testing/api/grpc/gateway.ts";
import { makeDirectory } from "../../../node/testing/auth/auth.ts";
import { GrpcClient } from "../etcd/grpc-client.test-kit.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import {
  keyIdIn,
  readRing,
  rotate,
  sealWith,
  writeSecretly,
} from "../harness/key-ring.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import * as table from "./every-operation.test-kit.ts";
import { WatchCall } from "./watch-call.test-kit.ts";

/** Less than the 4 s after which a node gives up on a hung shard, so no wait for that goes by. */
const PROMPT_MS = 3000;
const UNAVAILABLE = { code: "SHARD_UNAVAILABLE" };
const SHARDS = [0, 1, 2];
const PREFIXES = ["a/", "b/", "c/"];

const directory = makeDirectory();
const { password, hash } = await generatePassword();
const rules = {
  policies: [
    { name: "app", match: { iss: USER_ISSUER }, grants: [{ prefix: "", verbs: ["read"] }] },
  ],
};
const auth = { policiesFile: directory.write("policies.json", JSON.stringify(rules)) };
const store = new ShardedStore(3, { nodes: 1, servesEtcd: true, settings: { auth } });
let token = "";
let sites = 0;

before(() =>
  store.check(async () => {
    await store.start();
    await store.via(0).admin.putUser("app", { passwords: [hash], roles: [] });
    await store.move("b/", 1);
    await store.move("c/", 2);
    token = await store.shard(0).adminToken();
  }),
);
after(async () => {
  await store.destroy();
  directory[Symbol.dispose]();
});

const nodeOf = (shard: number): TestNode => store.shard(shard).nodes[0] ?? assert.fail();
const clientOf = (via: number) => new table.Requester(nodeOf(via), token);
const nextOf = (shard: number): number => (shard + 1) % SHARDS.length;
const othersThan = (shard: number): readonly [number, number] => [nextOf(shard), (shard + 2) % 3];

const faults = {
  down: { begin: (node: TestNode) => node.kill(), end: (node: TestNode) => node.start() },
  hung: { begin: (node: TestNode) => node.pause(), end: (node: TestNode) => node.resume() },
};
type Fault = (typeof faults)[keyof typeof faults];

async function during(fault: Fault, shard: number, run: () => Promise<void>): Promise<void> {
  await fault.begin(nodeOf(shard));
  try {
    await run();
  } finally {
    fault.end(nodeOf(shard));
    for (const via of SHARDS)
      await eventually("all shards serve", () => clientOf(via).http("GET /v1/kv?prefix=&limit=1"));
  }
}

async function isNoticed(shard: number): Promise<void> {
  for (const via of othersThan(shard)) {
    await eventually(`shard ${via} knows that shard ${shard} is down`, async () => {
      const { shards } = await clientOf(via).http("GET /v1/shards");
      return !shards[shard].available;
    });
  }
}

/** Makes a site on each shard, for requests through each of these shards' nodes. */
function makeSites(vias: readonly number[]): Promise<readonly table.Site[]> {
  const places = vias.flatMap((via) =>
    SHARDS.map((shard) => {
      sites += 1;
      const [own = "", other = ""] = [shard, nextOf(shard)].map((at) => `${PREFIXES[at]}${sites}/`);
      return { client: clientOf(via), shard, own, other, login: { name: "app", password } };
    }),
  );
  return Promise.all(places.map(table.makeSite));
}

type Row = readonly [table.Operations, needs: (shard: number) => readonly number[]];
const dataRows: readonly Row[] = [
  [table.onOneShard, (shard) => [0, shard]],
  [table.onTwoShards, (shard) => [0, shard, nextOf(shard)]],
  [table.withoutOrder, (shard) => [shard]],
  [table.onShardZero, () => [0]],
];
const allRows: readonly Row[] = [
  ...dataRows,
  [table.revocations, () => [0]],
  [table.onAnyNode, () => []],
];

/** Runs operations, and returns those that were slow or had the wrong outcome. */
async function deviations(site: table.Site, rows: readonly Row[], down: number | null) {
  const found: string[] = [];
  for (const [operations, needs] of rows) {
    const expected = needs(site.shard).some((one) => one === down) ? UNAVAILABLE.code : "OK";
    for (const [name, run] of Object.entries(operations)) {
      const startedMs = performance.now();
      const error = await run(site).then(
        () => null,
        (error: Error & { code?: string }) => error,
      );
      const tookMs = Math.round(performance.now() - startedMs);
      const where = `${name} on shard ${site.shard} through ${site.client.node.name}`;
      if ((error === null ? "OK" : error.code) !== expected)
        found.push(`${where}: ${error?.message ?? "OK"}, expected ${expected}`);
      else if (tookMs > PROMPT_MS) found.push(`${where}: took ${tookMs} ms`);
    }
  }
  return found;
}

async function checkAll(all: readonly table.Site[], rows: readonly Row[], down: number | null) {
  const found = await Promise.all(all.map((site) => deviations(site, rows, down)));
  assert.deepEqual(found.flat(), []);
}

/** Returns the keys in a directory that were written after a revision, and their total number. */
async function stateOf(prefix: string, revision: number) {
  const entries = await Array.fromAsync(store.via(0).list({ prefix }));
  const kept = entries.filter((entry) => !entry.keyText().includes("/leased/"));
  return { keys: kept.length, changed: kept.filter((one) => one.modRevision > revision).length };
}

async function emptyLeases(): Promise<number> {
  const leases = await Array.fromAsync(store.via(0).leases.list());
  const details = await Promise.all(leases.map(({ id }) => store.via(0).leases.get(id)));
  return details.filter(({ keys }) => keys.length === 0).length;
}

async function checkOperations(fault: Fault, down: number): Promise<void> {
  const [one, other] = othersThan(down);
  const early = (await makeSites([one])).filter(({ shard }) => down > 0 && shard !== down);
  const late = await makeSites([one, other]);
  const blocked = late.filter(({ shard }) => down === 0 || shard === down);
  const states = () =>
    Promise.all(blocked.flatMap((at) => [at.own, at.other].map((to) => stateOf(to, at.revision))));
  const before = [await states(), await emptyLeases()];
  const storeWide = async (outage: number | null): Promise<void> => {
    for (const site of late.filter(({ shard }) => shard === 0))
      await checkAll([site], [[table.onAllShards, () => SHARDS]], outage);
  };
  await during(fault, down, async () => {
    // The other nodes don't know yet that a hung shard is down.
    const rows = dataRows.filter(([operations]) => operations !== table.onTwoShards);
    await checkAll(early, rows, down);
    await isNoticed(down);
    await storeWide(down);
    await checkAll(late, allRows, down);
  });
  assert.deepEqual([await states(), await emptyLeases()], before, "a failed request had an effect");
  await checkAll(await makeSites([down]), allRows, null);
  await checkAll(blocked, dataRows, null);
  await storeWide(null);
}

/** Watches go on, a lease expires, and the history is compacted. The shard follows later. */
async function checkStreams(fault: Fault, down: number): Promise<void> {
  const [via, other] = othersThan(down);
  const client = clientOf(via);
  const keyOn = (shard: number, name: string): string => `${PREFIXES[shard]}${name}`;
  const put = async (key: string): Promise<number> =>
    (await client.http(`PUT /v1/kv/${key}`, "v")).revision;
  using grpc = new GrpcClient(`http://${nodeOf(via).etcdAddress}`, { token });
  const stream = new WatchCall(grpc);
  const ids: bigint[] = [];
  for (const shard of SHARDS) ids.push(await stream.create(keyOn(shard, "w")));
  const old = await put(keyOn(down, "old"));
  await put(keyOn(down, "old"));
  const { ID } = await client.etcd("lease/grant", { TTL: 4 });
  for (const shard of SHARDS)
    await client.etcd("kv/put", { key: base64(keyOn(shard, "brief")), lease: ID });
  await during(fault, down, async () => {
    for (const shard of [via, other]) await stream.receives(await put(keyOn(shard, "w")));
    await stream.create(keyOn(down, "new"));
    const revision = await put(keyOn(via, "unwatched"));
    const progress = await stream.progress(2);
    assert.deepEqual([...progress.keys()].sort(), [ids[via], ids[other]].sort());
    assert.ok(Math.min(...progress.values()) >= revision);
    for (const shard of [via, other])
      await eventually(
        "it expires",
        async () => !(await store.via(via).get(keyOn(shard, "brief"))),
      );
    await client.http("POST /v1/compact", { revision: old + 1 });
    await client.etcd("kv/compaction", { revision: old + 2 });
  });
  assert.equal(await store.via(via).get(keyOn(down, "brief")), null);
  for (const name of ["w", "new"]) await stream.receives(await put(keyOn(down, name)));
  assert.deepEqual([...(await stream.progress(1)).keys()], [-1n]);
  await eventually("the shard has compacted", () =>
    client.http(`GET /v1/kv/${keyOn(down, "old")}?revision=${old}`).then(
      () => false,
      ({ code }) => code === "REVISION_COMPACTED",
    ),
  );
}

async function checkAdministration(fault: Fault, down: number): Promise<void> {
  const [one, other] = othersThan(down);
  const { admin } = store.via(one);
  await store.via(one).put("m/k", "v");
  await store.move("m/", one);
  await during(fault, down, async () => {
    await isNoticed(down);
    const prefix = PREFIXES[down] ?? "";
    await assert.rejects(admin.moveRange({ prefix: "m/", shard: down }), UNAVAILABLE);
    await assert.rejects(admin.moveRange({ prefix, shard: one }), UNAVAILABLE);
    if (down === 0) {
      await assert.rejects(admin.moveRange({ prefix: "m/", shard: other }), UNAVAILABLE);
      await assert.rejects(admin.configureShards({ prefixes: [prefix] }), UNAVAILABLE);
      await assert.rejects(admin.cancelMove(), UNAVAILABLE);
      return;
    }
    await assert.rejects(admin.cancelMove(), { message: /no move is running/ });
    assert.deepEqual((await admin.configureShards({ prefixes: [prefix] })).prefixes, [prefix]);
    for (const shard of [other, one]) {
      await store.move("m/", shard);
      assert.equal((await store.via(one).get("m/k"))?.text(), "v");
    }
  });
  await store.move("m/", down);
  assert.equal((await store.via(down).get("m/k"))?.text(), "v");
}

for (const [state, fault] of Object.entries(faults)) {
  for (const shard of [2, 1, 0]) {
    const scenario = (title: string, run: typeof checkOperations): void => {
      test(`while shard ${shard} is ${state}, ${title}`, DEADLINE, () =>
        store.check(() => run(fault, shard)),
      );
    };
    scenario("only the operations that need it fail, and they change nothing", checkOperations);
    scenario("only the moves and changes of the shard map that need it fail", checkAdministration);
    if (shard > 0) scenario("the others' watches, leases and compactions go on", checkStreams);
  }
}

test("a move whose source hangs can be canceled, and then others can run", DEADLINE, () =>
  store.check(async () => {
    const client = store.via(0);
    for (let at = 0; at < 100; at += 1) await client.put(`c/bulk/${at}`, "v".repeat(300_000));
    await client.admin.moveRange({ prefix: "c/bulk/", shard: 1 });
    await eventually("the copy has begun", async () => {
      return ((await client.admin.shards()).move?.copiedBytes ?? 0) > 0;
    });
    await during(faults.hung, 2, async () => {
      await isNoticed(2);
      await client.admin.cancelMove();
      assert.equal((await store.settled()).lastMove?.phase, "canceled");
      for (const shard of [1, 0]) await store.move("a/", shard);
      for (const key of ["a/k", "b/k"]) await client.put(key, "v");
    });
    await store.move("c/bulk/1", 1);
    assert.equal((await client.deleteRange({ prefix: "c/bulk/" })).deleted, 100);
  }),
);

test("a key rotation waits for a hung shard, while the others accept writes", DEADLINE, () =>
  store.check(async () => {
    const ring = rotate(readRing(nodeOf(0)));
    await during(faults.hung, 2, async () => {
      await isNoticed(2);
      for (const { keyRing } of store.nodes) writeSecretly(keyRing, ring);
      await eventually("it waits", () => nodeOf(0).log().includes("key-2 waits for s2-node-1"));
      assert.equal(await keyIdIn("kvcluster_encryption_key_info", nodeOf(0)), "key-1");
      for (const key of ["a/k", "b/k"]) await store.via(1).put(key, "v");
    });
    for (const shard of store.shards) await sealWith(shard, "key-2");
  }),
);
