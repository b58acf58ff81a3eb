/** Grows a Kubernetes on one store, and measures it at each size. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { ApiServer, apiServerPolicies } from "../../../bench/compare/api-server.ts";
import { startEtcd } from "../../../bench/compare/etcd-system.ts";
import { startKvCluster } from "../../../bench/compare/kvcluster-system.ts";
import { cpuSeconds, residentBytes } from "../../../bench/compare/running-system.ts";
import { createTlsFiles } from "../../../bench/compare/tls-files.ts";
import { MIB } from "../../integration/harness/memory-limit.test-kit.ts";
import { choosePort } from "../../integration/harness/ports.test-kit.ts";
import { diskBytes } from "../harness/usage.test-kit.ts";

const SIZES = (process.env["SIZES"] || "650,1000,1500,2250,3400,5000").split(",").map(Number);
const P99_MS_MAX = 1000;

export const STORES = ["KVCluster", "etcd"] as const;

export interface Measurement {
  readonly store: (typeof STORES)[number];
  readonly nodes: number;
  /** The 99th percentile latency in ms, by API verb. */
  readonly p99: Readonly<Record<string, number>>;
  readonly errors: readonly string[];
  readonly apiServerCores: number;
  /** The CPU cores that the store's three members use together. */
  readonly storeCores: number;
  /** The highest resident memory of any member, in MiB. */
  readonly memoryMiB: number;
  /** The mean disk usage of the members. */
  readonly diskMiB: number;
}

export function isCarried({ p99, errors }: Measurement): boolean {
  return errors.length === 0 && Object.values(p99).every((ms) => ms <= P99_MS_MAX);
}

/** Returns a function that reports how many cores the processes have used since. */
function meter(pids: readonly number[]): () => number {
  const [seconds, startedMs] = [cpuSeconds(pids), performance.now()];
  return () => (1000 * (cpuSeconds(pids) - seconds)) / (performance.now() - startedMs);
}

/** Measures each cluster size in turn, and stops after the first that overloads the store. */
export async function* climb(
  store: Measurement["store"],
  directory: string,
  program: string,
): AsyncGenerator<Measurement> {
  mkdirSync(directory);
  const tls = await createTlsFiles(directory);
  const [data, policies] = [join(directory, "data"), join(directory, "policies.json")];
  writeFileSync(policies, apiServerPolicies, { mode: 0o600 });
  const env = {
    KVCLUSTER_TLS_IDENTITY_CA_FILE: tls.caFile,
    KVCLUSTER_AUTH_POLICIES_FILE: policies,
  };
  const {
    etcdEndpoints: endpoints,
    target,
    pids,
    stop,
  } = await (store === "etcd"
    ? startEtcd("etcd", data, { isSecure: true })
    : startKvCluster(data, { env, isSecure: true }));
  await using cleanup = new AsyncDisposableStack();
  cleanup.defer(stop);
  const setup = { ...tls, endpoints, storeCaFile: target.caFile ?? "" };
  using server = await ApiServer.start(setup, await choosePort());
  const account = { metadata: { name: "default" } };
  await server.ask("POST", "/api/v1/namespaces/default/serviceaccounts", account);
  for (const [at, nodes] of SIZES.entries()) {
    const flags = [`-server=${server.url}`, `-existing=${SIZES[at - 1] ?? 0}`, `-nodes=${nodes}`];
    using load = spawn(program, flags, {
      env: { TOKEN: server.token, SSL_CERT_FILE: tls.caFile },
      stdio: ["ignore", "pipe", "inherit"],
    });
    const lines = createInterface(load.stdout)[Symbol.asyncIterator]();
    assert.equal((await lines.next()).value, "measuring", server.log());
    const [storeCores, apiServerCores] = [meter(pids()), meter([server.pid])];
    const measurement: Measurement = {
      ...JSON.parse((await lines.next()).value ?? assert.fail("the load has failed")),
      ...{ store, nodes, storeCores: storeCores(), apiServerCores: apiServerCores() },
      memoryMiB: Math.max(...residentBytes(pids())) / MIB,
      diskMiB: (await diskBytes(data)) / pids().length / MIB,
    };
    yield measurement;
    if (!isCarried(measurement)) return;
  }
}
