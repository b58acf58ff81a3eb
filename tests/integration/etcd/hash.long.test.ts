/** Tests that the members of a real cluster return equal hashes from etcd's HashKV call. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { readRing, rotate, sealWith, writeSecretly } from "../harness/key-ring.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

test(
  "all members return the same HashKV during writes, a compaction and a key rotation",
  DEADLINE,
  onCluster(
    async (cluster) => {
      const client = cluster.client();
      for (let batch = 0; batch < 30; batch += 1) {
        const keys = Array.from({ length: 100 }, (_, at) => `k/${batch % 20}/${at}`);
        await client.batch(keys.map((key) => ({ type: "put", key, value: key })));
      }
      const { revision } = await client.put("large", "v".repeat(100_000));
      const grants = [{ prefix: "", verbs: ["read", "write", "admin"] }] as const;
      const authorization = cluster.token("admin", grants);
      const post = async ({ etcdAddress }: TestNode, path: string): Promise<string> => {
        const request = {
          method: "POST",
          headers: { authorization },
          body: JSON.stringify({ revision }),
        };
        return await (await fetch(`http://${etcdAddress}/v3/${path}`, request)).text();
      };
      const hashes = new Set<string>();
      const hashAll = async (): Promise<void> => {
        for (const node of cluster.nodes) {
          const text = await post(node, "maintenance/hashkv");
          hashes.add(/"hash":(\d+)/.exec(text)?.[1] ?? text);
        }
      };
      await hashAll();
      const leader = await cluster.leader();
      await client.delete("k/1/1");
      assert.match(await post(leader, "kv/compaction"), /"header"/);
      const rotated = rotate(readRing(leader));
      for (const { keyRing } of cluster.nodes) writeSecretly(keyRing, rotated);
      await sealWith(cluster, "key-2");
      await eventually("all values are encrypted again", async () => {
        const { encryption } = await cluster.at(await cluster.leader()).status();
        await client.put("k/2/2", "later");
        await hashAll();
        return typeof encryption?.historyRevision === "number";
      });
      assert.match([...hashes].join(), /^\d+$/);
    },
    // Shorten the maximum request deadline, because re-encryption waits that long to begin.
    { servesEtcd: true, settings: { timeouts: { requestMaxMs: 5000 } } },
  ),
);
