import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterWith } from "../../../testing/kube/kube-fixtures.ts";
import {
  ManualClock,
  ScriptedApiServer,
  wireObject,
} from "../../../testing/kube/scripted-api-server.ts";
import { certificateSecretName } from "../../model/index.ts";
import { readCertManager } from "./certificate-resource.ts";

const cluster = clusterWith({ tls: { mode: "CertManager", issuerRef: { name: "company" } } });

test("reading a Certificate needs only the list permission", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const reading = readCertManager(server.connect(new ManualClock()), cluster);
  const list = await server.next();
  assert.equal(list.path, "/apis/cert-manager.io/v1/namespaces/shop/certificates");
  assert.equal(list.query("fieldSelector"), `metadata.name=${certificateSecretName(cluster)}`);
  assert.equal(list.query("labelSelector"), "kvcluster.io/cluster=store");
  list.reply(200, { metadata: { resourceVersion: "1" }, items: [wireObject("store", "1")] });
  const { certificate, objects } = await reading;
  assert.deepEqual([certificate, objects.length], [true, 1]);
});

test("the rest of a cluster is observed even if cert-manager is missing or access to it is denied", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const connection = server.connect(new ManualClock());
  for (const [status, reason, certificate] of [
    [404, "NotFound", false],
    [403, "Forbidden", true],
  ] as const) {
    const reading = readCertManager(connection, cluster);
    (await server.next()).reject(status, reason);
    assert.deepEqual(await reading, { certificate, objects: [] });
  }
});
