/** `kv` and the metrics on a sharded store, through a balancer in front of all shards. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { type Ran, kv as runKv } from "../../../cli/testing/cli.ts";
import { Balancer } from "../../../local/src/index.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { metric } from "../harness/metric.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";

const store = new ShardedStore(2, { nodes: 1 });
let balancer: Balancer;

before(() =>
  store.check(async () => {
    await store.form();
    await store.configure(2, { prefixes: ["users/"] });
    const nodes = store.nodes.map(({ clientAddress }) => clientAddress);
    balancer = new Balancer({ host: "127.0.0.1", port: 0, nodes });
    await balancer.start();
  }),
);
after(async () => {
  await balancer?.close();
  await store.destroy();
});

function scenario(title: string, run: () => Promise<void>): void {
  test(title, DEADLINE, () => store.check(run));
}

async function kv(line: string): Promise<Ran> {
  const env = { KV_ENDPOINTS: balancer.address, KV_TOKEN: await store.shard(0).adminToken() };
  return await runKv(line.split(" "), { env: { ...env, KV_TIMEOUT_MS: "60000" } });
}

async function output(line: string): Promise<string> {
  const { code, out, err } = await kv(line);
  assert.equal(code, 0, `kv ${line}: ${out}${err}`);
  return out;
}

scenario("kv shards moves a prefix, and shows where keys are", async () => {
  await output("put users/anna/name Anna");
  assert.equal(await output("shards move users/anna/ 1"), '"users/anna/" is on shard 1\n');
  assert.equal(await output("shards which users/anna/x"), "shard 1\n");
  assert.equal(await output("shards which other --json"), '{"shard":0}\n');
  assert.match(await output("shards"), /^"users\/anna\/" to "users\/anna0" +1 /m);
  assert.equal(await output("shards move users/anna/x 0"), '"users/anna/x" is on shard 0\n');
  await output("shards move users/anna/x 1");
  assert.match((await kv("shards cancel")).err, /no move is running/);
});

scenario("any node serves a cluster request for the shard that the request names", async () => {
  for (const [shard, { name }] of store.nodes.entries()) {
    const other = store.via(1 - shard);
    assert.equal((await other.cluster({ shard })).node.name, name);
    assert.equal((await other.status({ shard })).shard, shard);
    assert.equal((await other.admin.history({ shard })).members[0]?.name, name);
    await assert.rejects(other.admin.promote("nobody", { shard }), { code: "MEMBER_NOT_FOUND" });
  }
  await assert.rejects(store.via(0).cluster({ shard: 2 }), { code: "SHARDING_INVALID" });
});

scenario(
  "kv status, kv members, kv top and kv check name the shard that their output describes",
  async () => {
    const both = /shard 0, cluster \w+, leader node-1,.*shard 1, cluster \w+, leader s1-node-1,/s;
    assert.match(await output("status"), both);
    assert.match(await output("members"), both);
    assert.match(await output("top --count 1 --shard 1"), /^shard +1\nleader +s1-node-1/);
    for (let round = 0; round < 8; round += 1) {
      const [{ cluster, node }] = JSON.parse(await output("status --json"));
      assert.deepEqual([node.shard, node.clusterId], [cluster.shard, cluster.clusterId]);
    }
    const { out } = await kv("check");
    assert.match(out, /^Checked shards: 0, 1$/m);
    assert.doesNotMatch(out, /unknown:|unreachable|unavailable/);
  },
);

scenario("an admin change that doesn't name its shard is rejected", async () => {
  for (const line of ["members remove 1", "members demote 1", "leader transfer"]) {
    assert.match((await kv(line)).err, /several shards: pass --shard/);
  }
  const response = await fetch(`${balancer.address}/v1/cluster/members/1`, {
    method: "DELETE",
    headers: { authorization: `Bearer ${await store.shard(0).adminToken()}` },
  });
  assert.match(await response.text(), /name one with \?shard=/);
});

scenario(
  "a shard that is down is reported by the metrics, kv check, kv status and kv shards",
  async () => {
    const home = store.shard(0).node("node-1");
    const available = () => metric(home, 'kvcluster_shard_available{target="1",shard="0"}');
    await eventually("shard 1 is up", async () => (await available()) === 1);
    for (const node of store.shard(1).nodes) await node.kill();
    await eventually("shard 1 is down", async () => (await available()) === 0);
    const [check, status] = await Promise.all([kv("check"), kv("status")]);
    assert.deepEqual([check.code, status.code], [1, 6]);
    assert.match(check.out, /critical: Shard 1 is unavailable/);
    assert.match(status.out, /shard 0, cluster.*shard 1 is unavailable/s);
    assert.match(await output("shards"), /^1 +DOWN/m);
    assert.equal(await output("shards which users/anna/x -o value"), "1\n");
    await assert.rejects(store.via(0).get("users/anna/name"));
    const labels = 'method="GET",route="/v1/kv/{key}",code="SHARD_UNAVAILABLE",shard="0"';
    assert.equal(await metric(home, `kvcluster_http_requests_total{${labels}}`), 1);
  },
);
