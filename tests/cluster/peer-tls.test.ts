/** An existing cluster begins to use TLS between its nodes, renews certificates, and goes back. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createAuthority, issueCertificate, validForDays } from "../../local/src/index.ts";
import type { Workload } from "../linearizability/workload.test-kit.ts";
import { DEADLINE, onCluster, type TestCluster } from "./cluster.test-kit.ts";
import { failures, startLoad, verify } from "./load.test-kit.ts";
import { metric } from "./metric.test-kit.ts";
import { plainPeers, type Settings, type TestNode } from "./node.test-kit.ts";
import { peerUri } from "./peer-certificates.test-kit.ts";
import { eventually } from "./polling.test-kit.ts";

type Way = "plain" | "accepted" | "required";

async function settingsFor({ peers }: TestCluster, name: string, way: Way): Promise<Settings> {
  if (way === "plain") return plainPeers;
  return { peers: { tls: { ...(await peers.issue(name)), mode: way } } };
}

/** To the other nodes. */
async function encryptedLinks(cluster: TestCluster, node: TestNode): Promise<number> {
  const others = cluster.others(node).map(({ name }) => name);
  const figures = await Promise.all(
    others.map((peer) => metric(node, `kvcluster_peer_encrypted{peer="${peer}"}`)),
  );
  return figures.reduce((sum, figure) => sum + figure, 0);
}

/** Restarts the nodes one after the other for each way. */
async function roll(cluster: TestCluster, load: Workload, ways: readonly Way[]): Promise<void> {
  for (const way of ways) {
    for (const node of cluster.nodes) {
      await node.terminate();
      node.start(await settingsFor(cluster, node.name, way));
      await cluster.isReady(node);
      await load.progresses();
    }
    const wanted = way === "plain" ? 0 : cluster.nodes.length - 1;
    for (const node of cluster.nodes) {
      const isSwitched = async () => (await encryptedLinks(cluster, node)) === wanted;
      await eventually(`${node.name} has switched to ${way}`, isSwitched);
    }
  }
}

const switches = {
  "to TLS": { from: "plain", ways: ["accepted", "required"] },
  "back to plain connections": { from: "required", ways: ["accepted", "plain"] },
} as const;

for (const [where, { from, ways }] of Object.entries(switches)) {
  test(
    `nodes switch ${where} one by one, and no write is lost or refused`,
    DEADLINE,
    onCluster(
      async (cluster, t) => {
        const load = await startLoad(cluster, { timeoutMs: 60_000 });
        await roll(cluster, load, ways);
        t.diagnostic(await verify(cluster, load));
        assert.deepEqual(failures(load, "failed"), []);
      },
      { settings: from === "plain" ? plainPeers : {} },
    ),
  );
}

const reloads = 'kvcluster_auth_reloads_total{source="peerCertificate"}';

test(
  "an authority is replaced while nodes run, and they still find each other",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const load = await startLoad(cluster, { timeoutMs: 60_000 });
    const { peers, nodes } = cluster;
    const [last, next] = [await peers.authority(), await createAuthority("Next", validForDays(1))];
    const both = last.cert + next.cert;
    const steps = [
      { by: last, ca: both },
      { by: next, ca: both },
      { by: next, ca: next.cert },
    ];
    for (const { by, ca } of steps) {
      for (const node of nodes) {
        const { name } = node;
        const before = await metric(node, reloads);
        const pair = await issueCertificate(by, [name, peerUri(name)], validForDays(1));
        peers.write(name, { ...pair, ca });
        await eventually(`${name} loads it`, async () => (await metric(node, reloads)) > before);
      }
      const node = await cluster.leader();
      await node.kill();
      node.start();
      await cluster.isReady(node);
      await load.progresses();
    }
    t.diagnostic(await verify(cluster, load));
  }),
);
