/** The API server of Kubernetes with a KVCluster instead of etcd, while the store's leader dies. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { ApiServer, apiServerPolicies } from "../../../bench/compare/api-server.ts";
import { DEADLINE, onCluster } from "../../integration/harness/cluster.test-kit.ts";
import { eventually, forEachAtMost } from "../../integration/harness/polling.test-kit.ts";
import { choosePort } from "../../integration/harness/ports.test-kit.ts";
import { CertificateDirectory } from "../../integration/security/certificates.test-kit.ts";

const OBJECTS = 2_000;
const PER_PAGE = 500;
const CREATORS_MAX = 16;

const files = await CertificateDirectory.make();
const ca = files.ca.cert;
const caFile = files.add("ca.pem", ca);
const tls = { ...files.settings["tls"], identityCaFile: caFile };
const settings = {
  tls,
  auth: { policiesFile: files.add("policies.json", apiServerPolicies) },
};

const PATH = "/api/v1/namespaces/default/configmaps";

function nameOf(n: number): string {
  return `object-${String(n).padStart(5, "0")}`;
}

async function create(server: ApiServer, n: number): Promise<void> {
  const document = {
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: nameOf(n) },
    data: { text: "x".repeat(500) },
  };
  await eventually(`${nameOf(n)} is there`, async () => {
    const { status } = await server.ask("POST", PATH, document);
    // 409 means that an earlier attempt created the object, but its response was lost.
    return status === 201 || status === 409;
  });
}

async function listNames(server: ApiServer): Promise<readonly string[]> {
  const names: string[] = [];
  for (let next = ""; ; ) {
    const { status, body } = await server.ask("GET", `${PATH}?limit=${PER_PAGE}&continue=${next}`);
    assert.equal(status, 200, body);
    const { items, metadata } = JSON.parse(body);
    for (const item of items) names.push(item.metadata.name);
    if (!metadata.continue) return names;
    next = encodeURIComponent(metadata.continue);
  }
}

test(
  "a Kubernetes API server backed by KVCluster loses no object that it creates while the store's leader is killed",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      const { certificateFile: certFile = "", keyFile = "" } = tls as Record<string, string>;
      const endpoints = cluster.nodes.map(({ etcdAddress }) => etcdAddress);
      const setup = { endpoints, storeCaFile: caFile, certFile, keyFile, caFile };
      using server = await ApiServer.start(setup, await choosePort());
      try {
        const numbers = Array.from({ length: OBJECTS }, (_, n) => n);
        const half = OBJECTS / 2;
        await forEachAtMost(numbers.slice(0, half), CREATORS_MAX, (n) => create(server, n));
        const leader = await cluster.leader();
        const killed = leader.kill();
        await forEachAtMost(numbers.slice(half), CREATORS_MAX, (n) => create(server, n));
        await killed;
        leader.start();
        const names = (await listNames(server)).filter((name) => name.startsWith("object-"));
        assert.deepEqual(names, numbers.map(nameOf));
      } catch (error) {
        t.diagnostic(server.log());
        throw error;
      }
    },
    { servesEtcd: true, settings, ca },
  ),
);
