/** Starts the stores of the control planes: one sharded KVCluster, or one etcd cluster for each. */
import { join } from "node:path";
import type { ApiServerOptions } from "../../../bench/compare/api-server.ts";
import { startEtcd } from "../../../bench/compare/etcd-system.ts";
import { trustCa } from "../../../bench/compare/tls-files.ts";
import { issueCertificate, validForDays } from "../../../local/src/index.ts";
import { MEMORY_AS_IN_PODS } from "../../../local/src/node-config.ts";
import { ShardedStore } from "../../integration/harness/sharded-store.test-kit.ts";
import { CertificateDirectory } from "../../integration/security/certificates.test-kit.ts";

export const SHARDS = 3;
/** The default. In other tests, nodes reread their keys and certificates 20 times as often. */
const SHIPPED_RELOAD_MS = 2000;

export interface Stores extends AsyncDisposable {
  /** The storage options of each tenant's API server. */
  readonly tenants: readonly ApiServerOptions[];
  pids(): readonly number[];
}

export function namespaceOf(tenant: number): string {
  return `/tenant-${tenant}/`;
}

/** Issues a tenant's certificate, which its API server shows to its store and to its clients. */
async function issue(files: CertificateDirectory, tenant: number) {
  const name = `tenant-${tenant}`;
  const { cert, key } = await issueCertificate(files.ca, [name, "127.0.0.1"], validForDays(1));
  const caFile = files.add("ca.pem", files.ca.cert);
  return {
    caFile,
    certFile: files.add(`${name}.pem`, cert),
    keyFile: files.add(`${name}.key`, key),
  };
}

async function makeFiles(): Promise<CertificateDirectory> {
  const files = await CertificateDirectory.make();
  trustCa(files.add("ca.pem", files.ca.cert));
  return files;
}

/** Starts shards of three nodes, and spreads the tenants' namespaces over them. */
export async function startSharedStore(
  count: number,
  shards: number = SHARDS,
): Promise<Stores & { store: ShardedStore }> {
  const files = await makeFiles();
  const policies = Array.from({ length: count }, (_, tenant) => ({
    name: `tenant-${tenant}`,
    match: { iss: "client-certificate", sub: `tenant-${tenant}` },
    namespace: namespaceOf(tenant),
    grants: [{ prefix: "", verbs: ["read", "write"] }],
  }));
  const storeCaFile = files.add("ca.pem", files.ca.cert);
  const store = new ShardedStore(shards, {
    servesEtcd: true,
    ca: files.ca.cert,
    environment: MEMORY_AS_IN_PODS,
    settings: {
      tls: { ...files.settings["tls"], identityCaFile: storeCaFile },
      auth: {
        policiesFile: files.add("policies.json", JSON.stringify({ policies })),
        reloadMs: SHIPPED_RELOAD_MS,
      },
    },
  });
  await using onFailure = new AsyncDisposableStack();
  onFailure.defer(() => store.destroy());
  await store.start();
  const tenants: ApiServerOptions[] = [];
  for (let tenant = 0; tenant < count; tenant += 1) {
    const shard = tenant % shards;
    // Keys that start with a slash begin on shard 0.
    if (shard !== 0) await store.move(namespaceOf(tenant), shard);
    const endpoints = store.shard(shard).nodes.map(({ etcdAddress }) => etcdAddress);
    tenants.push({ ...(await issue(files, tenant)), endpoints, storeCaFile });
  }
  const cleanup = onFailure.move();
  const pids = () => store.nodes.map(({ pid }) => pid);
  return { store, tenants, pids, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
}

/** Starts an etcd cluster of three members for each tenant. */
export async function startEtcdClusters(
  program: string,
  count: number,
  directory: string,
): Promise<Stores> {
  const files = await makeFiles();
  await using onFailure = new AsyncDisposableStack();
  const tenants: ApiServerOptions[] = [];
  const pids: number[] = [];
  for (let tenant = 0; tenant < count; tenant += 1) {
    const choice = { isSecure: true, portOffset: 3 * tenant };
    const etcd = await startEtcd(program, join(directory, `etcd-${tenant}`), choice);
    onFailure.defer(etcd.stop);
    pids.push(...etcd.pids());
    const storage = { endpoints: etcd.etcdEndpoints, storeCaFile: etcd.target.caFile ?? "" };
    tenants.push({ ...(await issue(files, tenant)), ...storage });
  }
  const cleanup = onFailure.move();
  return { tenants, pids: () => pids, [Symbol.asyncDispose]: () => cleanup.disposeAsync() };
}
