/** A node gets its keys through Kubernetes' own server for KMS plugins. Needs Go. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { KmsPlugin } from "../../../node/src/crypto/index.ts";
import { wrapKeyRing } from "../../../node/src/crypto/wrap-key-ring.ts";
import { buildProgram } from "../../go-program.test-kit.ts";
import { DEADLINE, onCluster } from "../../integration/harness/cluster.test-kit.ts";
import { writeSecretly } from "../../integration/harness/key-ring.test-kit.ts";
import { eventually } from "../../integration/harness/polling.test-kit.ts";

const plugin = buildProgram(new URL("kms-plugin.go", import.meta.url), "k8s.io/kms v0.37.2");

test(
  "a node reads its values with a key ring that a KMS plugin has encrypted",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      const socket = join(cluster.directory, "kms");
      const running = spawn(plugin, [socket], { stdio: ["ignore", "ignore", "inherit"] });
      t.after(() => running.kill());
      const node = await cluster.leader();
      await cluster.at(node).set("k", "v");
      await node.terminate();
      await eventually("the plugin listens", () => existsSync(socket));
      writeSecretly(node.keyRing, await wrapKeyRing(node.keyRing, new KmsPlugin(socket)));
      node.start({ keyService: { socket } });
      await cluster.isReady(node);
      assert.equal((await cluster.at(node).get("k"))?.text(), "v");
    },
    { nodes: 1 },
  ),
);
