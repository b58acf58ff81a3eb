/** Tests a node whose key ring is encrypted by an external key service that is sometimes down. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync, renameSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { KmsPlugin } from "../../../node/src/crypto/index.ts";
import { wrapKeyRing } from "../../../node/src/crypto/wrap-key-ring.ts";
import { TestKms } from "../../../node/testing/crypto/kms-plugin.ts";
import { programOf } from "../../program.test-kit.ts";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { readRing, rotate, sealWith, writeSecretly } from "../harness/key-ring.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

async function statusOf(url: string): Promise<number> {
  return (await fetch(url)).status;
}

test(
  "a node waits for the key service and reports that, and once started runs without it",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      const [node] = cluster.nodes;
      assert.ok(node !== undefined);
      await cluster.at(node).set("k", "v");
      await node.terminate();
      const kms = await new TestKms(t).start();
      const service = new KmsPlugin(kms.socket);
      const plain = readRing(node);
      const wrapped = await wrapKeyRing(node.keyRing, service);
      writeSecretly(node.keyRing, wrapped);
      await kms.stop();
      node.start({ keyService: { socket: kms.socket } });
      const client = cluster.at(node);
      await eventually("it says what it waits for", async () => {
        const { phase, ready, reasons } = await client.readiness({ timeoutMs: 1000 });
        const isWaiting = /waits for the keys of its key ring: key service .*ENOENT/;
        return phase === "starting" && !ready && isWaiting.test(reasons.join());
      });
      await assert.rejects(client.get("k", { timeoutMs: 1000 }), /key service/);
      assert.equal(await statusOf(`${node.metricsAddress}/startupz`), 200, "a restart won't help");
      assert.equal(await statusOf(`${node.metricsAddress}/livez`), 200);
      await kms.start();
      await cluster.isReady(node);
      assert.equal((await client.get("k"))?.text(), "v");
      await kms.stop();
      await client.set("k", "without the service");
      await kms.start();
      writeSecretly(node.keyRing, rotate({ ...wrapped, keys: wrapped.keys }));
      writeSecretly(node.keyRing, await wrapKeyRing(node.keyRing, service));
      await sealWith(cluster, "key-2");
      await client.set("k", "with a new key");
      assert.equal((await client.get("k"))?.text(), "with a new key");
      const files = [node.keyRing, node.logFile].map((path) => readFileSync(path, "utf8")).join();
      for (const key of Object.values(plain.keys)) assert.ok(!files.includes(key));
    },
    { nodes: 1 },
  ),
);

test(
  "recovering a member's data with --wait-for-key-service waits until the KMS plugin has started",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      const node = await cluster.leader();
      await cluster.at(node).set("k", "v");
      await node.terminate();
      const kms = await new TestKms(t).start();
      writeSecretly(node.keyRing, await wrapKeyRing(node.keyRing, new KmsPlugin(kms.socket)));
      await kms.stop();
      const survivor = `${node.dataDir}.old`;
      renameSync(node.dataDir, survivor);
      const tool = [
        programOf("node/src/bin/backup-tool.ts"),
        "restore-snapshot",
        "--salvage",
        survivor,
      ];
      const args = [...tool, "--wait-for-key-service", "--config", node.configFile];
      const env = { KVCLUSTER_KEY_SERVICE_SOCKET: kms.socket };
      const salvage = promisify(execFile)(process.execPath, args, { env });
      const [notice] = await once(salvage.child.stderr ?? assert.fail(), "data");
      assert.match(String(notice), /^waiting for the key service/);
      await kms.start();
      await salvage;
      node.start({ keyService: { socket: kms.socket } });
      await cluster.isReady(node);
      assert.equal((await cluster.at(node).get("k"))?.text(), "v");
    },
    { nodes: 1 },
  ),
);
