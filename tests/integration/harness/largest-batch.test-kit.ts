/** Helpers that wait for peer connections and send the largest write that a node accepts. */
import type { TestCluster } from "./cluster.test-kit.ts";
import type { TestNode } from "./node.test-kit.ts";
import { eventually } from "./polling.test-kit.ts";

const VALUE_BYTES = 1_000_000;

/** Waits until each node has opened its extra connection to every peer, for urgent messages. */
export async function haveUrgentConnections({ nodes }: TestCluster): Promise<void> {
  for (const node of nodes) {
    await eventually(`${node.name} has its connections for urgent messages`, async () => {
      const page = await (await fetch(`${node.metricsAddress}/metrics`)).text();
      const up = page.match(/^kvcluster_peer_urgent_connected\{.*\} 1$/gm) ?? [];
      return up.length === nodes.length - 1;
    });
  }
}

/** Writes a batch whose base64 encoding is close to the largest allowed body. */
export async function writeLargestBatch(cluster: TestCluster, via: TestNode): Promise<void> {
  const value = Buffer.alloc(VALUE_BYTES, 1);
  const keys = ["1", "2", "3"].map((n) => `large/${via.name}/${n}`);
  const client = cluster.client([via], { attemptsMax: 1, timeoutMs: 60_000 });
  await client.batch(keys.map((key) => ({ type: "put", key, value })));
}
