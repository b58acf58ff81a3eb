/** Tests nodes that are older than their data: they keep running, report why, and lose nothing. */

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isLong } from "../../budget.test-kit.ts";
import { withMutatedCopy } from "../../simulation/mutants/mutated-copy.test-kit.ts";
import {
  hastyCommands,
  NEXT_VERSION,
} from "../../simulation/next-release/next-releases.test-kit.ts";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { bundleNode } from "../harness/release.test-kit.ts";

const STOPPED_IN_ORDER = { code: 0, signal: null };

async function isIncompatible(cluster: TestCluster, node: TestNode, why: RegExp): Promise<void> {
  await eventually(`${node.name} is incompatible`, async () => {
    const { phase, ready, reasons } = await cluster.at(node).readiness({ timeoutMs: 1_000 });
    return phase === "incompatible" && !ready && why.test(reasons.join());
  });
  await assert.rejects(cluster.at(node).get("k"), { code: "NEWER_VERSION" });
  await assert.rejects(cluster.at(node).set("k", "v"), { code: "NEWER_VERSION" });
  await assert.rejects(cluster.at(node).admin.bootstrap(), { code: "NEWER_VERSION" });
  const metrics = await (await fetch(`${node.metricsAddress}/metrics`)).text();
  assert.match(metrics, /^kvcluster_incompatible(\{.*\})? 1$/m);
}

if (isLong) {
  test(
    "a node halts at a command of a newer release, and continues once it is upgraded",
    DEADLINE,
    (t) =>
      withMutatedCopy(hastyCommands, "tested", async (root) => {
        const newer = await bundleNode(root);
        await onCluster(
          async (cluster) => {
            const old = cluster.others(await cluster.leader())[0];
            assert.ok(old !== undefined);
            const [upgraded] = cluster.others(old);
            assert.ok(upgraded !== undefined);
            await upgraded.terminate();
            upgraded.start({}, newer);
            await cluster.isReady(upgraded);
            await cluster.change("hand over", (admin) => admin.transferLeader(upgraded.name));
            await cluster.leader([upgraded]);
            const versions = `${NEXT_VERSION}, this version supports ${NEXT_VERSION - 1}`;
            const why = new RegExp(`log entry \\d+ needs feature version ${versions}: upgrade`);
            // The write isn't acknowledged if the old node halts before it confirms the commit.
            const written = cluster.client([upgraded]).set("k", "written by the newer release");
            await Promise.all([written.catch(() => undefined), isIncompatible(cluster, old, why)]);
            assert.deepEqual(await old.terminate(), STOPPED_IN_ORDER, old.logTail());
            old.start();
            await isIncompatible(cluster, old, why);
            assert.deepEqual(await old.terminate(), STOPPED_IN_ORDER, old.logTail());
            old.start({}, newer);
            await cluster.areReady();
            await cluster.client().set("k", "both have the newer release");
            assert.equal((await cluster.at(old).get("k"))?.text(), "both have the newer release");
          },
          { nodes: 2 },
        )(t);
      }),
  );
}

test(
  "a node leaves a data directory of a newer format unchanged, and keeps running",
  DEADLINE,
  onCluster(
    async (cluster) => {
      const [node] = cluster.nodes;
      assert.ok(node !== undefined);
      await cluster.at(node).set("k", "v");
      await node.terminate();
      const file = join(node.dataDir, "FORMAT");
      const known = readFileSync(file, "utf8");
      writeFileSync(file, "KVCluster data directory, format 99\n");
      node.start();
      await isIncompatible(cluster, node, /needs data directory format 99/);
      assert.deepEqual(await node.terminate(), STOPPED_IN_ORDER, node.logTail());
      writeFileSync(file, known);
      await cluster.start(node);
      assert.equal((await cluster.at(node).get("k"))?.text(), "v");
    },
    { nodes: 1 },
  ),
);
