/** Tests real nodes whose disks go back in time, as after a restore of volume snapshots. */
import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { test } from "node:test";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { metric } from "../harness/metric.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually, WAIT_MS } from "../harness/polling.test-kit.ts";

/**
 * Copies a running node's disk.
 * @returns a function that kills the node and puts the copy back
 */
function snapshot(node: TestNode): () => Promise<void> {
  const copy = `${node.dataDir}-snapshot`;
  node.pause();
  rmSync(copy, { recursive: true, force: true });
  cpSync(node.dataDir, copy, { recursive: true });
  node.resume();
  return async () => {
    await node.kill();
    rmSync(node.dataDir, { recursive: true });
    cpSync(copy, node.dataDir, { recursive: true });
  };
}

async function write(cluster: TestCluster, nodes: readonly TestNode[], value: string) {
  const client = cluster.client(nodes, { timeoutMs: WAIT_MS });
  for (let count = 0; count < 10; count += 1) await client.put("key", value);
}

/** Waits for feature version 2, from which members compare their lineages. */
async function awaitLineages(cluster: TestCluster): Promise<void> {
  for (const node of cluster.nodes) {
    const version = () => metric(node, "kvcluster_feature_version");
    await eventually(`${node.name} has feature version 2`, async () => (await version()) >= 2);
  }
}

async function assertStops(cluster: TestCluster, node: TestNode): Promise<void> {
  const hasStopped = async () => (await cluster.responses(node)).phase === "rolledBack";
  await eventually(`${node.name} stops`, hasStopped);
  const read = cluster.at(node).get("key", { consistency: "stale" });
  await assert.rejects(read, { code: "ROLLED_BACK", message: /has other log entries/ });
  assert.equal(await metric(node, "kvcluster_rolled_back"), 1);
  assert.ok((await cluster.at(node).cluster()).node.lineage?.epochs.length);
}

test(
  "an old follower catches up, but an old majority stops when it meets the member with its lost writes",
  DEADLINE,
  onCluster(async (cluster) => {
    const leader = await cluster.leader();
    const [one = assert.fail(), other = assert.fail()] = cluster.others(leader);
    await awaitLineages(cluster);
    const [revertOne, revertOther] = [snapshot(one), snapshot(other)];
    await write(cluster, [one], "late");
    await revertOne();
    await cluster.start(one);
    await write(cluster, [one], "later");

    await leader.terminate();
    await Promise.all([revertOne(), revertOther()]);
    await Promise.all([cluster.start(one), cluster.start(other)]);
    await write(cluster, [one, other], "after the restore");
    const headers = { authorization: `Bearer ${cluster.token("watcher")}` };
    const watch = await fetch(`${one.clientAddress}/v1/watch?prefix=`, { headers });
    assert.equal(watch.status, 200);
    leader.start();
    for (const node of [one, other]) await assertStops(cluster, node);
    assert.match(await watch.text(), /ROLLED_BACK/);
    await eventually("the intact member says why it isn't ready", async () => {
      return /rolled back/.test((await cluster.responses(leader)).reasons.join());
    });

    await Promise.all([leader.kill(), one.terminate(), other.kill()]);
    one.start();
    await assertStops(cluster, one);
  }),
);

test(
  "a disk from when the cluster had one member stops, and the other members go on",
  DEADLINE,
  onCluster(
    async (cluster) => {
      const first = await cluster.leader();
      await awaitLineages(cluster);
      const revert = snapshot(first);
      for (const _ of [2, 3]) await cluster.admit(await cluster.addProcess());
      await cluster.isComplete();
      await write(cluster, cluster.nodes, "late");
      await revert();
      first.start();
      await assertStops(cluster, first);
      await write(cluster, cluster.others(first), "later");
    },
    { nodes: 1 },
  ),
);
