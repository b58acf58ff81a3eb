/** Creates, uses and deletes tenants as Kamaji does, with the setup of docs/hosting.md. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { dirname, join } from "node:path";
import { after, test } from "node:test";
import { promisify } from "node:util";
import { ApiServer } from "../../../bench/compare/api-server.ts";
import { issueCertificate, validForDays } from "../../../local/src/index.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { CertificateDirectory } from "../security/certificates.test-kit.ts";
import { fromGo } from "./install.test-kit.ts";
import { DEADLINE } from "./site.test-kit.ts";

const CONFIG_MAPS = "/api/v1/namespaces/default/configmaps";
const DENIED = /etcdserver: permission denied/;
/** One name starts with the other, so a range that ends too late would cover both. */
const [RED, REDDER] = ["tenant-red", "tenant-redder"];

// A DataStore has one CA. It signs the certificates of the store, of Kamaji and of the tenants.
const files = await CertificateDirectory.make();
const caFile = files.add("ca.pem", files.ca.cert);
const directory = dirname(caFile);
const own = await issueCertificate(files.ca, ["kamaji"], validForDays(1));
files.add("kamaji.pem", own.cert);
files.add("kamaji.key", own.key);
const policy = {
  name: "kamaji",
  match: { iss: "client-certificate", sub: "kamaji" },
  grants: [{ prefix: "", verbs: ["read", "write", "admin"] }],
};
const tenants = {
  name: "tenants",
  match: { iss: "client-certificate", sub: "tenant-*" },
  limits: { requestsPerSecond: 1000, watches: 2000 },
  grants: [],
};
const policies = JSON.stringify({ policies: [policy, tenants] });
const settings = {
  tls: { ...files.settings["tls"], identityCaFile: caFile },
  auth: { policiesFile: files.add("policies.json", policies) },
};
const store = new ShardedStore(2, { nodes: 1, servesEtcd: true, settings, ca: files.ca.cert });
after(() => store.destroy());

const endpoints = () => store.nodes.map(({ etcdAddress }) => etcdAddress);

/** Runs programs/kamaji.go with the certificate of `identity`, and returns its output. */
async function runAs(identity: string, command: string, tenant: string): Promise<string> {
  const program = fromGo("go.etcd.io/etcd/client/v3 v3.7.4", "kamaji.go");
  const env = {
    ENDPOINTS: endpoints().join(),
    CA: caFile,
    CA_KEY: files.add("ca.key", files.ca.key),
    CERT: `${identity}.pem`,
    KEY: `${identity}.key`,
  };
  const { stdout } = await promisify(execFile)(program, [command, tenant], { cwd: directory, env });
  return stdout;
}

/** Starts a tenant's API server with the storage flags that Kamaji sets. */
async function startApiServer(tenant: string): Promise<ApiServer> {
  const { certificateFile: certFile = "", keyFile = "" } = settings.tls as Record<string, string>;
  const flags = {
    "etcd-prefix": `/${tenant}`,
    "etcd-compaction-interval": "0",
    "etcd-certfile": join(directory, `${tenant}.pem`),
    "etcd-keyfile": join(directory, `${tenant}.key`),
  };
  const options = { endpoints: endpoints(), storeCaFile: caFile, caFile, certFile, keyFile, flags };
  return await ApiServer.start(options, await choosePort());
}

test("Kamaji's calls create a tenant, which runs Kubernetes, and delete it", DEADLINE, () =>
  store.check(async () => {
    await store.start();
    for (const tenant of [RED, REDDER]) {
      assert.equal(await runAs("kamaji", "create", tenant), "added the user\nadded the role\n");
      assert.equal(await runAs("kamaji", "create", tenant), "", "the second run finds both");
    }
    await store.client().put(`/${REDDER}/kept`, "1");
    {
      using server = await startApiServer(RED);
      const created = await server.ask("POST", CONFIG_MAPS, { metadata: { name: "settings" } });
      assert.equal(created.status, 201, created.body);
      await store.move(`/${RED}/`, 1);
      const listed = await server.ask("GET", CONFIG_MAPS);
      assert.match(listed.body, /"name": ?"settings"/);
    }
    assert.ok(Number(await runAs(RED, "count", RED)) > 0);
    await assert.rejects(runAs(RED, "count", REDDER), DENIED);
    await assert.rejects(runAs(RED, "create", "another"), DENIED);
    await assert.rejects(runAs(RED, "delete", REDDER), DENIED);

    assert.equal(await runAs("kamaji", "delete", RED), "deleted the role\ndeleted the user\n");
    assert.equal(await runAs("kamaji", "delete", RED), "", "the second run finds neither");
    assert.equal(await runAs("kamaji", "count", RED), "0\n");
    await eventually("the deleted tenant's certificate has no rights", () =>
      assert.rejects(runAs(RED, "count", RED), DENIED),
    );
    assert.equal(await runAs(REDDER, "count", REDDER), "1\n");
  }),
);
