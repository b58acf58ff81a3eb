/**
 * A store whose Raft term was raised to the maximum can never elect a leader again. Its nodes must
 * stay up, because the only way to recover is a stale backup.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { toTerm } from "../../../node/src/raft/index.ts";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { openLog } from "../harness/stopped-log.test-kit.ts";

function raiseTerm(dataDir: string): void {
  const log = openLog(dataDir);
  log.append({ currentTerm: toTerm(Number.MAX_SAFE_INTEGER), votedFor: null }, []);
  log.close();
}

test(
  "a store at the maximum Raft term can still be read and backed up",
  DEADLINE,
  onCluster(
    async (cluster) => {
      const [node] = cluster.nodes;
      assert.ok(node !== undefined);
      const client = cluster.at(node);
      await client.put("kept", "yes");
      await node.terminate();
      raiseTerm(node.dataDir);
      node.start();
      const read = async (): Promise<boolean> => {
        cluster.assertNoUnexpectedEnd();
        return (await client.get("kept", { consistency: "stale" }))?.text() === "yes";
      };
      await eventually("the store is read without a leader", read);
      // The put's timeout exceeds an election's duration, so NO_LEADER shows that elections fail.
      await assert.rejects(client.put("kept", "no", { timeoutMs: 5_000 }), { code: "NO_LEADER" });
      assert.ok(await read());
      const { term } = (await client.cluster()).node;
      assert.equal(term, Number.MAX_SAFE_INTEGER);
      const { body } = await client.snapshot({ consistency: "stale" });
      let bytes = 0;
      // The client checks that the backup is complete.
      for await (const chunk of body) bytes += chunk.length;
      assert.ok(bytes > 0);
    },
    { nodes: 1 },
  ),
);
