/** `kv tenants` on a real store with two shards. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { KVStoreClient } from "@kvcluster/client";
import { kv } from "../../../cli/testing/cli.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";

/** More than one step of a deletion. */
const RED_KEYS = 1100;

async function keysOf(client: KVStoreClient, prefix: string): Promise<readonly string[]> {
  const entries = await Array.fromAsync(client.list({ prefix, keysOnly: true }));
  return entries.map(({ key }) => Buffer.from(key).toString());
}

/** Writes keys and leases of `red`, of the tenant `red/inner` within it, and of a neighbor. */
async function populate(admin: KVStoreClient, red: KVStoreClient, inner: KVStoreClient) {
  for (let from = 0; from < RED_KEYS; from += 100) {
    const keys = Array.from({ length: 100 }, (_, at) => `/red/k${from + at}`);
    await red.batch(keys.map((key) => ({ type: "put", key, value: "v" })));
  }
  await red.put("/red/leased", "v", { ttlMs: 600_000 });
  await red.leases.grant({ ttlMs: 600_000 });
  await inner.put("k", "v");
  await admin.put("/red0", "a neighbor");
  return await inner.leases.grant({ ttlMs: 600_000 });
}

test("kv measures, moves, exports and deletes a tenant, but not others", DEADLINE, async (t) => {
  const store = new ShardedStore(2, { nodes: 1 });
  t.after(() => store.destroy());
  await store.check(async () => {
    await store.start();
    const endpoints = store.shard(0).node("node-1").clientAddress;
    const env = { KV_ENDPOINTS: endpoints, KV_TOKEN: await store.shard(0).adminToken() };
    const run = async (line: string, stdin = ""): Promise<string> => {
      const { code, out, err } = await kv([...line.split(" "), "--timeout", "60s"], { env, stdin });
      assert.equal(code, 0, `${line}: ${err}`);
      return out;
    };
    const clientOf = async (name: string, scope: string): Promise<KVStoreClient> => {
      const password = (await run(`users add ${name} ${scope}`)).trim();
      return new KVStoreClient({ endpoints, auth: { user: name, password } });
    };
    const admin = store.via(0);
    await using red = await clientOf("red", "--prefix /red/");
    await using inner = await clientOf("inner", "--namespace /red/inner/ --all-keys");
    const innerLease = await populate(admin, red, inner);

    assert.match(await run("tenants move red"), /^red is on shard 1/);
    assert.match(await run("shards"), /shard 1 is dedicated to "\/red\/"/);
    const usage = new RegExp(
      `^red +/red/ +${RED_KEYS + 1} +\\S+ KiB +1\\d +0 +0\nred/inner +\\S+ +1 `,
      "m",
    );
    await eventually("the keys are counted once", async () => {
      assert.match(await run("tenants"), usage);
      return true;
    });

    const exported = await run("tenants export red");
    assert.match(exported, /^\{"type":"put","key":"k0","value":"v"\}\n/);
    await run("import --into /copy/", exported);
    assert.equal((await keysOf(admin, "/copy/k")).length, RED_KEYS);
    assert.equal((await keysOf(admin, "/copy/")).length, RED_KEYS);

    const { revision } = await red.put("/red/k0", "v");
    assert.match((await kv(["tenants", "delete", "red"], { env })).err, /confirm with --yes/);
    const deleted = await kv("tenants delete red --yes --timeout 60s".split(" "), { env });
    assert.equal(deleted.out, `deleted 1 user, ${RED_KEYS + 1} keys and 2 leases\n`, deleted.err);
    assert.doesNotMatch(deleted.err, /^deleted/m, "the total is printed once");
    assert.match((await kv(["tenants", "move", "red"], { env })).err, /A tenant is a namespace/);
    assert.deepEqual(await keysOf(admin, "/red"), ["/red/inner/k", "/red0"]);
    assert.equal((await Array.fromAsync(admin.leases.list())).length, 1);
    await inner.leases.renew(innerLease.id);
    await assert.rejects(red.put("/red/k", "v"));
    assert.doesNotMatch(await run("shards"), /dedicated/);
    assert.doesNotMatch(await run("tenants"), /^red /m);
    assert.match(await run("tenants delete --unlisted /red/ --yes"), /0 keys and 0 leases/);

    // The tenant's shard is then behind the revision up to which its history is hidden.
    await admin.put("/a", "v");
    await using successor = await clientOf("red", "--prefix /red/");
    await assert.rejects(successor.get("/red/k0", { revision }), { code: "REVISION_COMPACTED" });
    assert.ok(await inner.get("k", { revision }));
    const [page] = await Array.fromAsync(successor.pages({ prefix: "/red/" }));
    assert.ok(page && !(await successor.get("/red/k0", { revision: page.revision })));
  });
});
