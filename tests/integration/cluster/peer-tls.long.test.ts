/** Peer certificates of real nodes: issued by `kv peer-certs`, missing, and replaced under load. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { kv } from "../../../cli/testing/cli.ts";
import { createCa, issueCertificate, validForDays } from "../../../local/src/index.ts";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { startLoad, verify } from "../harness/load.test-kit.ts";
import { metric } from "../harness/metric.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { peerUri } from "../harness/peer-certificates.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

test(
  "a node without a certificate doesn't start, and connects with one from kv peer-certs",
  DEADLINE,
  onCluster(async (cluster) => {
    const dir = join(cluster.directory, "by-hand");
    const issueAndStart = async (...nodes: readonly TestNode[]): Promise<void> => {
      const { code, err } = await kv([
        "peer-certs",
        "--dir",
        dir,
        ...nodes.map(({ name }) => name),
      ]);
      assert.equal(code, 0, err);
      for (const node of nodes) {
        const certificateFile = join(dir, `${node.name}.crt`);
        const keyFile = join(dir, `${node.name}.key`);
        node.start({ peers: { tls: { certificateFile, keyFile, caFile: join(dir, "ca.crt") } } });
      }
      for (const node of nodes) await cluster.isReady(node);
    };
    const [last, ...others] = cluster.nodes;
    assert.ok(last !== undefined);
    for (const node of cluster.nodes) await node.terminate();
    await issueAndStart(...others);
    await cluster.client().put("written", "by two nodes");
    last.start({ peers: { tls: undefined } });
    assert.deepEqual(await last.ends(), { code: 2, signal: null });
    assert.match(
      last.log(),
      new RegExp(`no certificate. Run .kv peer-certs --dir DIR ${last.name}`),
    );
    await issueAndStart(last);
    assert.equal((await cluster.at(last).get("written"))?.text(), "by two nodes");
  }),
);

const RELOADS = 'kvcluster_auth_reloads_total{source="peerCertificate"}';

test(
  "a CA is replaced while nodes run, and they still find each other",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const load = await startLoad(cluster, { timeoutMs: 60_000 });
    const { peers, nodes } = cluster;
    const [last, next] = [await peers.ca(), await createCa("Next", validForDays(1))];
    const both = last.cert + next.cert;
    const steps = [
      { by: last, ca: both },
      { by: next, ca: both },
      { by: next, ca: next.cert },
    ];
    for (const { by, ca } of steps) {
      for (const node of nodes) {
        const { name } = node;
        const before = await metric(node, RELOADS);
        const pair = await issueCertificate(by, [name, peerUri(name)], validForDays(1));
        peers.write(name, { ...pair, ca });
        await eventually(`${name} loads it`, async () => (await metric(node, RELOADS)) > before);
      }
      const node = await cluster.leader();
      await node.kill();
      await cluster.start(node);
      await load.progresses();
    }
    t.diagnostic(await verify(cluster, load));
  }),
);
