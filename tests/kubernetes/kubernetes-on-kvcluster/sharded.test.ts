/** The API server of Kubernetes on three shards, while its resources move between them. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { ApiServer, apiServerPolicies } from "../../../bench/compare/api-server.ts";
import { seed } from "../../budget.test-kit.ts";
import { ConstantMoves } from "../../integration/harness/constant-moves.test-kit.ts";
import { choosePort } from "../../integration/harness/ports.test-kit.ts";
import { ShardedStore } from "../../integration/harness/sharded-store.test-kit.ts";
import { CertificateDirectory } from "../../integration/security/certificates.test-kit.ts";
import { Random } from "../../simulation/random.test-kit.ts";

/** The resources and namespaces to write to. */
const WRITERS = [
  ["configmaps", "default"],
  ["configmaps", "kube-public"],
  ["secrets", "default"],
] as const;
const MOVING = ["configmaps/default/", "configmaps/kube-public/", "secrets/", "leases/", ""].map(
  (prefix) => `/registry/${prefix}`,
);
const MOVES = 30;
const OBJECTS_MIN = 50;

const files = await CertificateDirectory.make();
const ca = files.ca.cert;
const caFile = files.add("ca.pem", ca);
const tls = { ...files.settings["tls"], identityCaFile: caFile };
const settings = { tls, auth: { policiesFile: files.add("policies.json", apiServerPolicies) } };
const store = new ShardedStore(3, { nodes: 1, servesEtcd: true, settings, ca });
after(() => store.destroy());

async function ask(server: ApiServer, ...request: Parameters<ApiServer["ask"]>): Promise<string> {
  const { status, body } = await server.ask(...request);
  assert.ok(status < 300, `${request[0]} ${request[1]}: ${body}`);
  return body;
}

/** Returns the API server's watch cache counters. Each relist initializes a cache again. */
async function cacheCounts(server: ApiServer) {
  const lines = (await ask(server, "GET", "/metrics")).split("\n");
  const sum = (series: RegExp): number =>
    lines
      .filter((line) => line.startsWith("apiserver_watch_cache_") && series.test(line))
      .reduce((total, line) => total + Number(line.split(" ").at(-1)), 0);
  return {
    initializations: sum(/initializations_total/),
    cachedLists: sum(/consistent_read_total\{fallback="false".*success="true"/),
    fallbacks: sum(/consistent_read_total\{fallback="true"/),
  };
}

/** Creates and deletes objects. After each write, a consistent list must show it. */
async function write(
  server: ApiServer,
  [resource, namespace]: (typeof WRITERS)[number],
  goesOn: () => boolean,
): Promise<number> {
  const path = `/api/v1/namespaces/${namespace}/${resource}`;
  const listed = async (): Promise<readonly string[]> => {
    const body = await ask(server, "GET", `/api/v1/${resource}?labelSelector=writer=${namespace}`);
    return JSON.parse(body).items.map((item: { metadata: { name: string } }) => item.metadata.name);
  };
  let objects = 0;
  for (; goesOn() || objects < OBJECTS_MIN; objects += 1) {
    const name = `object-${objects}`;
    await ask(server, "POST", path, { metadata: { name, labels: { writer: namespace } } });
    assert.deepEqual(await listed(), [name]);
    await ask(server, "DELETE", `${path}/${name}`);
    assert.deepEqual(await listed(), []);
  }
  return 2 * objects;
}

test("Kubernetes' caches neither relist nor serve a stale list while resources move", (t) =>
  store.check(async () => {
    await store.form();
    await store.configure(3);
    const { certificateFile: certFile = "", keyFile = "" } = tls as Record<string, string>;
    const endpoints = store.nodes.map(({ etcdAddress }) => etcdAddress);
    const setup = { endpoints, storeCaFile: caFile, certFile, keyFile, caFile };
    using server = await ApiServer.start(setup, await choosePort());
    try {
      const before = await cacheCounts(server);
      assert.ok(before.initializations > 0);
      await using moves = new ConstantMoves(store, MOVING, new Random(seed));
      const writers = WRITERS.map((writer) => write(server, writer, () => moves.finished < MOVES));
      const [, ...counts] = await Promise.all([moves.progresses(MOVES), ...writers]);
      const lists = counts.reduce((sum, count) => sum + count);
      const now = await cacheCounts(server);
      t.diagnostic(JSON.stringify({ moves: moves.finished, lists, before, now }));
      assert.equal(now.initializations, before.initializations, "a cache has relisted");
      assert.equal(now.fallbacks, before.fallbacks, "a cache didn't catch up in time");
      assert.ok(now.cachedLists - before.cachedLists >= lists, "lists have bypassed the cache");
    } catch (error) {
      t.diagnostic(server.log());
      throw error;
    }
  }));
