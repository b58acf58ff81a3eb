/** Quotas of prefixes on real nodes: exact for one writer, and within bounds for many. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { writeSecretly } from "../harness/key-ring.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const KEYS = 50;
const WRITERS = 30;
const full = { code: "QUOTA_EXCEEDED" };

test(
  "a prefix accepts as many keys as its quota allows, and deletes free up quota",
  DEADLINE,
  onCluster(async (cluster) => {
    const policiesFile = join(cluster.directory, "policies.json");
    const quota = (keys: number): object => ({ policies: [], quotas: [{ prefix: "q/", keys }] });
    writeSecretly(policiesFile, quota(KEYS));
    for (const node of cluster.nodes) {
      await node.terminate();
      node.start({ auth: { policiesFile } });
    }
    await cluster.areReady();
    const clients = cluster.nodes.map((node) => cluster.at(node));
    const [client] = clients;
    assert.ok(client !== undefined);
    for (let n = 0; n < KEYS; n += 1) await clients[n % clients.length]?.set(`q/${n}`, "v");
    await client.set("elsewhere", "v");
    const stats = /"q\/" has 50 of 50 keys, and this write adds 1/;
    await assert.rejects(client.set("q/new", "v"), { ...full, message: stats });
    await client.set("q/0", "an existing key can change");
    await client.delete("q/0");
    await client.set("q/new", "v");
    const [first] = cluster.nodes;
    assert.ok(first !== undefined);
    await first.kill();
    first.start({ auth: { policiesFile } });
    await cluster.isReady(first);
    await eventually("it has counted again", async () => {
      const { quotas } = await client.admin.accessRules();
      return quotas[0]?.used.keys === KEYS;
    });
    await assert.rejects(client.set("q/after the restart", "v"), full);
    writeSecretly(policiesFile, quota(2 * KEYS));
    await eventually("the larger quota is in force on all nodes", async () => {
      const rules = await Promise.all(clients.map(({ admin }) => admin.accessRules()));
      return rules.every(({ quotas }) => quotas?.[0]?.keys === 2 * KEYS && quotas[0].used.keys > 0);
    });
    const many = Array.from({ length: 3 * KEYS }, (_, n) => n);
    const write = async (writer: number): Promise<void> => {
      for (const n of many.filter((one) => one % WRITERS === writer)) {
        await clients[n % clients.length]?.set(`q/many/${n}`, "v").catch((error: unknown) => {
          assert.equal(Object(error).code, full.code);
        });
      }
    };
    await Promise.all(Array.from({ length: WRITERS }, (_, writer) => write(writer)));
    const { quotas } = await client.admin.accessRules();
    const used = quotas[0]?.used.keys ?? 0;
    // Concurrent writers on other nodes can each exceed the quota by one key.
    assert.ok(used >= 2 * KEYS && used < 2 * KEYS + WRITERS, `${used} keys`);
  }),
);
