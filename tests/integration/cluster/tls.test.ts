/** Tests the nodes' client-facing features over TLS. */

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { request } from "node:https";
import { test } from "node:test";
import { connect } from "node:tls";
import { isLong } from "../../budget.test-kit.ts";
import { DEADLINE, onCluster } from "../harness/cluster.test-kit.ts";
import { failures, startLoad, verify } from "../harness/load.test-kit.ts";
import { metric } from "../harness/metric.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { OrdinaryClient, viaAgent } from "../ordinary-clients/ordinary-client.test-kit.ts";
import { CertificateDirectory } from "../security/certificates.test-kit.ts";

const files = await CertificateDirectory.make();
const ca = files.ca.cert;
const options = { settings: files.settings, ca };

function serialOf(pem: string): string {
  return new X509Certificate(pem).serialNumber;
}

async function servedSerial({ clientAddress }: TestNode): Promise<string> {
  const { hostname: host, port } = new URL(clientAddress);
  const socket = connect({ host, port: Number(port), ca });
  await once(socket, "secureConnect");
  const { serialNumber } = socket.getPeerCertificate();
  socket.destroy();
  return serialNumber;
}

/** A timeout long enough that a busy machine never causes a failure. */
const TIMEOUT_MS = 60_000;

async function post(url: string, token: string): Promise<number | undefined> {
  const sent = request(url, { method: "POST", ca, headers: { authorization: `Bearer ${token}` } });
  const [response] = await once(sent.end(), "response");
  response.resume();
  return response.statusCode;
}

test(
  "a member forwards a drain request to another member over TLS with a private CA",
  DEADLINE,
  onCluster(async (cluster) => {
    const grants = [{ prefix: "", verbs: ["admin" as const] }];
    const token = cluster.token("tests", grants, 60);
    const [first, second] = cluster.nodes;
    assert.ok(first && second);
    const url = `${first.clientAddress}/v1/cluster/members/${second.name}/drain?duration=1000`;
    assert.equal(await post(url, token), 200);
  }, options),
);

if (isLong) {
  test(
    "certificates are replaced and nodes restart without a failed request",
    DEADLINE,
    onCluster(async (cluster, t) => {
      const token = cluster.token("tests");
      const loops = cluster.nodes.flatMap(({ name, clientAddress: base }) =>
        [true, false].map((keepAlive) => {
          const send = viaAgent(
            { base, token: () => token },
            { ca, keepAlive, timeoutMs: TIMEOUT_MS },
          );
          return OrdinaryClient.start(`loop/${name}/${keepAlive}`, send, { pauseMs: 40 });
        }),
      );
      t.after(() => Promise.all(loops.map((loop) => loop.stop())));
      const load = await startLoad(cluster, { timeoutMs: TIMEOUT_MS });
      const watch = cluster.client().watch({ prefix: "last" })[Symbol.asyncIterator]();
      const event = watch.next();
      // Suppress an unhandled rejection of the watch, so that it doesn't hide an earlier failure.
      event.catch(() => undefined);
      for (let renewal = 0; renewal < 3; renewal += 1) {
        const next = await files.issue();
        files.write({ cert: next.cert });
        // Until the new key is written, the new certificate is paired with the old key.
        await load.progresses();
        files.write({ key: next.key });
        for (const node of cluster.nodes) {
          const isServed = async (): Promise<boolean> =>
            (await servedSerial(node)) === serialOf(next.cert);
          await eventually(`${node.name} has certificate ${renewal}`, isServed);
        }
        await load.progresses();
      }
      for (const loop of loops) {
        await loop.stop();
        assert.deepEqual(loop.failures, []);
        assert.ok(loop.requests > 0);
      }
      for (const node of cluster.nodes) {
        assert.equal(await metric(node, 'kvcluster_auth_files_stale{source="certificate"}'), 0);
        await node.terminate();
        await cluster.start(node);
        await load.progresses();
      }
      t.diagnostic(await verify(cluster, load));
      assert.deepEqual(failures(load, "failed"), []);
      await cluster.client().set("last", "value");
      assert.equal((await event).value?.changes[0]?.entry?.text(), "value");
      await watch.return?.();
      const backup = await cluster.at(await cluster.leader()).snapshot();
      let bytes = 0;
      for await (const chunk of backup.body) bytes += chunk.length;
      assert.ok(bytes > 1_000);
    }, options),
  );
}
