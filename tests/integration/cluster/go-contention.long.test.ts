/** etcd's Go client under contention, with 5 ms between the nodes. Needs Go. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";
import { buildGoClient, type Result } from "../../../bench/compare/parts/go-client.ts";
import { shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { FaultNetwork } from "../linearizability/fault-network.test-kit.ts";

const network = new FaultNetwork();
// Disable hash checks, so that every log entry comes from a client.
const onShared = shareCluster({
  servesEtcd: true,
  network,
  settings: { replica: { hashCheckMs: 0 } },
});
after(() => network.close());

const LIMIT = { timeout: 900_000 };

async function contend(
  cluster: TestCluster,
  at: readonly TestNode[],
  order: object,
): Promise<Result> {
  await buildGoClient(cluster);
  for (const from of cluster.nodes) {
    for (const to of cluster.nodes)
      network.set(from.name, to.name, { type: "delayed", delayMs: 5 });
  }
  const token = cluster.token("tests");
  const whole = JSON.stringify({ ...order, token, endpoints: at.map((node) => node.etcdAddress) });
  return JSON.parse(
    (await promisify(execFile)(join(cluster.directory, "go-client"), [whole])).stdout,
  );
}

test(
  "500 clients that compete for an etcd Mutex cause only two Raft log entries each, in every round",
  LIMIT,
  onShared(async (cluster) => {
    const order = { load: "contend mutex", inFlight: 500 };
    for (let round = 0; round < 3; round += 1) {
      const result = await contend(cluster, cluster.nodes, order);
      assert.deepEqual([result.operations, result.failed, result.entries], [500, 0, 1000]);
    }
  }),
);

test(
  "200 clients that put one key WithPrevKV need one log entry for each put",
  LIMIT,
  onShared(async (cluster) => {
    const result = await contend(cluster, cluster.nodes, { load: "contend swap", inFlight: 200 });
    assert.deepEqual([result.failed, result.entries], [0, result.operations]);
  }),
);

test(
  "one client keeps 10,000 leases of 5 s alive at a follower for a minute",
  LIMIT,
  onShared(async (cluster, t) => {
    const follower = cluster.others(await cluster.leader()).slice(0, 1);
    const order = { load: "contend keepalive", inFlight: 200, keys: 10_000, seconds: 60 };
    const { failed, entries, perSecond } = await contend(cluster, follower, order);
    t.diagnostic(`${Math.round(perSecond)} renewals a second`);
    assert.deepEqual({ failed, entries }, { failed: 0, entries: 0 });
  }),
);
