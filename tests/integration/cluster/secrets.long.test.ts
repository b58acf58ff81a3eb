/** Encryption keys, policies and the peer secret are replaced while nodes run. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { KVStoreClient } from "@kvcluster/client";
import { DEADLINE, newKey, onCluster, shareCluster } from "../harness/cluster.test-kit.ts";
import {
  readRing,
  replaceSecretly,
  rotate,
  sealWith,
  writeSecretly,
} from "../harness/key-ring.test-kit.ts";
import { startLoad, verify } from "../harness/load.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const onShared = shareCluster();

const CONFIGURATION_REJECTED = { code: 2, signal: null };

test(
  "after a key rotation, new values use the new encryption key, and the old key is still needed for old values",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const load = await startLoad(cluster);
    await load.progresses();
    const client = cluster.client();
    await client.set("rotation/old", "sealed with key-1");
    const [node] = cluster.others(await cluster.leader());
    assert.ok(node !== undefined);
    const rotated = rotate(readRing(node));
    for (const { keyRing } of cluster.nodes) writeSecretly(keyRing, rotated);
    await sealWith(cluster, "key-2");
    await client.set("rotation/new", "sealed with key-2");
    for (const one of cluster.nodes) {
      assert.equal((await cluster.at(one).get("rotation/old"))?.text(), "sealed with key-1");
      assert.equal((await cluster.at(one).get("rotation/new"))?.text(), "sealed with key-2");
    }
    await node.terminate();
    writeSecretly(node.keyRing, { ...rotated, keys: { "key-2": rotated.keys["key-2"] } });
    node.start();
    assert.deepEqual(await node.ends(), CONFIGURATION_REJECTED, node.logTail());
    assert.match(node.log(), /lacks key key-1, which the data may be encrypted with/);
    writeSecretly(node.keyRing, rotated);
    await cluster.start(node);
    assert.equal((await cluster.at(node).get("rotation/old"))?.text(), "sealed with key-1");
    t.diagnostic(await verify(cluster, load));
  }),
);

test(
  "a change of the policies file takes effect without a restart",
  DEADLINE,
  onShared(async (cluster, t) => {
    const policiesFile = join(cluster.directory, "policies.json");
    const grant = (verbs: readonly string[]): object => ({
      policies: [
        {
          name: "app",
          match: { iss: "kvcluster", sub: "app" },
          grants: [{ prefix: "app/", verbs }],
        },
      ],
    });
    writeSecretly(policiesFile, grant(["read"]));
    for (const node of cluster.nodes) {
      await node.terminate();
      node.start({ auth: { policiesFile } });
    }
    await cluster.areReady();
    const pids = cluster.nodes.map((node) => node.pid);
    const app = new KVStoreClient({
      endpoints: cluster.nodes.map((node) => node.clientAddress),
      auth: { secretFile: cluster.secrets.tokenSecret, user: "app" },
    });
    try {
      assert.equal(await app.get("app/x"), null);
      await assert.rejects(app.set("app/x", "1"), { code: "FORBIDDEN", status: 403 });
      writeSecretly(policiesFile, grant(["read", "write"]));
      await eventually("the application may write", () => app.set("app/x", "1"));
      await assert.rejects(app.set("apq", "1"), { code: "FORBIDDEN" }, "an adjacent prefix");
      writeSecretly(policiesFile, { policies: [] });
      const isRejected = (error: unknown): boolean =>
        error instanceof Error && "status" in error && error.status === 403;
      await eventually("nothing is left to the application", () =>
        app.get("app/x").then(() => false, isRejected),
      );
      assert.deepEqual(
        cluster.nodes.map((node) => node.pid),
        pids,
      );
      t.diagnostic("read → read and write → nothing, with the same processes");
    } finally {
      await app.close();
    }
  }),
);

async function peerSecretReloads({ metricsAddress }: TestNode): Promise<string | undefined> {
  const page = await (await fetch(`${metricsAddress}/metrics`)).text();
  return /^kvcluster_auth_reloads_total\{[^}]*source="peerSecrets"[^}]*\} (\d+)$/m.exec(page)?.[1];
}

test(
  "the peer secret is rotated without a restart, and nodes that restart meanwhile rejoin",
  DEADLINE,
  onShared(async (cluster, t) => {
    const { peerSecret } = cluster.secrets;
    const load = await startLoad(cluster);
    await load.progresses();
    const former = readFileSync(peerSecret, "utf8");
    const next = `${newKey()}\n`;
    const restart = async (node: TestNode | undefined): Promise<void> => {
      assert.ok(node !== undefined);
      await node.terminate();
      await cluster.start(node);
    };
    const [first, second] = cluster.others(await cluster.leader());
    replaceSecretly(peerSecret, next + former);
    await restart(first);
    await eventually("every node has loaded both secrets", async () => {
      const counts = cluster.nodes.filter((node) => node !== first).map(peerSecretReloads);
      return (await Promise.all(counts)).every((count) => count === "1");
    });
    replaceSecretly(peerSecret, next);
    await restart(second);
    t.diagnostic(await verify(cluster, load));
  }),
);
