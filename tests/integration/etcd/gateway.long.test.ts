/** The JSON gateway with responses that exceed a node's memory for responses. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { base64, GatewayClient } from "../../../node/testing/api/grpc/gateway.ts";
import { tokenFor } from "../../conformance/stores.ts";
import { onCluster } from "../harness/cluster.test-kit.ts";

const KEYS = 250_000;
const range = { key: base64("a/"), range_end: base64("a0") };
const value = base64("v".repeat(50));

test(
  "the JSON gateway lists and deletes 250,000 keys, and a watch gets all the deletions in one HTTP chunk",
  { timeout: 900_000 },
  onCluster(
    async (cluster) => {
      const { etcdAddress } = cluster.node("node-1");
      const headers = { authorization: await tokenFor(cluster) };
      using client = new GatewayClient(etcdAddress, headers);
      for (let first = 0; first < KEYS; first += 125) {
        const keys = Array.from({ length: 125 }, (_, index) => base64(`a/${first + index}`));
        const success = keys.map((key) => ({ request_put: { key, value } }));
        assert.equal((await client.call("kv/txn", { success })).message, undefined);
      }
      const listed = await client.call("kv/range", range);
      assert.equal(listed.kvs?.length, KEYS, listed.message ?? "keys");

      using watcher = new GatewayClient(etcdAddress, headers);
      await watcher.send("watch", { create_request: range }).head();
      await watcher.chunk();
      const success = [{ request_delete_range: { ...range, prev_kv: true } }];
      const [{ responses }, chunk] = await Promise.all([
        client
          .call("kv/txn", { success })
          .then((body) => (body.code ? assert.fail(body.message) : body)),
        watcher.chunk(),
      ]);
      assert.deepEqual(responses[0].response_delete_range.prev_kvs, listed.kvs);
      assert.equal(JSON.parse(chunk).result.events.length, KEYS);
    },
    { nodes: 1, servesEtcd: true, settings: { limits: { memoryBudgetBytes: 64 * 1024 * 1024 } } },
  ),
);
