/** Tests watches while nodes restart and are killed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RevisionChanges } from "@kvcluster/client";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { startLoad, stopLoad } from "../harness/load.test-kit.ts";

test(
  "watches get every change exactly once while all nodes restart and one is killed",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const client = cluster.client();
    const { revision: first } = await client.put("begin", "");
    const follow = async (): Promise<RevisionChanges[]> => {
      const delivered: RevisionChanges[] = [];
      for await (const one of client.watch({ revision: first + 1 })) {
        delivered.push(one);
        if (one.changes.some(({ entry }) => entry?.keyText() === "end")) break;
      }
      return delivered;
    };
    const watches = [follow(), follow(), follow()];
    const load = await startLoad(cluster);
    await load.progresses();
    for (const node of cluster.nodes) {
      await node.terminate();
      await cluster.start(node);
      await load.progresses();
    }
    const leader = await cluster.leader();
    await leader.kill();
    await load.progresses();
    await cluster.start(leader);
    await stopLoad(load);
    await client.put("end", "");
    const results = await Promise.all(watches);
    const { revision } = await client.put("after", "");
    const revisions = Array.from({ length: revision - first - 1 }, (_, at) => first + 1 + at);
    for (const delivered of results) {
      assert.deepEqual(
        delivered.map((one) => one.revision),
        revisions,
      );
    }
    t.diagnostic(`${revisions.length} revisions`);
  }),
);
