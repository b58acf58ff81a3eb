/** A smoke test with three real nodes, which shows that the components are wired together. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";

test(
  "three nodes replicate writes, survive kill -9 of the leader, and let it catch up",
  DEADLINE,
  onCluster(async (cluster) => {
    await cluster.client().set("smoke/before", "one");
    for (const node of cluster.nodes) {
      assert.equal((await cluster.client([node]).get("smoke/before"))?.text(), "one", node.name);
    }

    const leader = await cluster.leader();
    await leader.kill();
    const survivors = cluster.others(leader);
    await cluster.leader(survivors);
    await cluster.client(survivors).set("smoke/after", "two");

    await cluster.start(leader);
    const restarted = cluster.client([leader]);
    assert.equal((await restarted.get("smoke/before"))?.text(), "one");
    assert.equal((await restarted.get("smoke/after"))?.text(), "two");
  }),
);
