/** Tests that the balancer keeps serving while nodes die, and loses no acknowledged write. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Balancer } from "../../../local/src/index.ts";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { startLoad, verify } from "../harness/load.test-kit.ts";
import { hashesAgree } from "../harness/verify.test-kit.ts";
import { OrdinaryClient, viaAgent } from "../ordinary-clients/ordinary-client.test-kit.ts";

test(
  "the balancer keeps responding while nodes die",
  DEADLINE,
  onCluster(async (cluster, t) => {
    await cluster.client().set("kept", "value");
    await hashesAgree(cluster);
    const grants = [{ prefix: "kept", verbs: ["read"] }] as const;
    const token = cluster.token("reader", grants);
    const nodes = cluster.nodes.map((node) => node.clientAddress);
    const balancer = new Balancer({ host: "127.0.0.1", port: 0, nodes });
    await balancer.start();
    const endpoint = balancer.address;
    try {
      const load = await startLoad(cluster, { client: cluster.connect({ endpoints: endpoint }) });
      // Use stale reads, which need no leader, and no retries, which would hide balancer errors.
      const target = { base: endpoint, token: () => token };
      const reader = OrdinaryClient.poll("kept?consistency=stale", "value", viaAgent(target));
      t.after(() => reader.stop());
      await load.progresses();
      for (const node of cluster.nodes) {
        await node.kill();
        await load.progresses();
        await cluster.start(node);
      }
      await load.progresses();
      await reader.stop();
      t.diagnostic(`${reader.requests} reads`);
      assert.deepEqual(reader.failures, [], "a read failed although two nodes were healthy");
      t.diagnostic(await verify(cluster, load));
    } finally {
      await balancer.close();
    }
  }),
);
