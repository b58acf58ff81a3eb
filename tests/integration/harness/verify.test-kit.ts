/** Checks that the nodes of a cluster have the same state. */
import assert from "node:assert/strict";
import type { StateHash } from "@kvcluster/protocol";
import type { TestCluster } from "./cluster.test-kit.ts";
import type { TestNode } from "./node.test-kit.ts";
import { eventually } from "./polling.test-kit.ts";

/** Waits until all nodes have applied the same index and compares their hashes there. */
export async function hashesAgree(
  cluster: TestCluster,
  nodes: readonly TestNode[] = cluster.runningMembers(),
): Promise<StateHash> {
  const hashes = await eventually("all nodes have applied the same index", async () => {
    const found = await Promise.all(nodes.map((node) => cluster.at(node).hash()));
    return found.every((one) => one.appliedIndex === found[0]?.appliedIndex) ? found : null;
  });
  const [first] = hashes;
  assert.ok(first !== undefined);
  for (const [i, other] of hashes.entries()) {
    assert.deepEqual(other, first, `${nodes[i]?.name} differs from ${nodes[0]?.name}`);
  }
  return first;
}
