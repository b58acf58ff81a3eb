/** The cost gate. It counts work instead of timing it, so it doesn't depend on the machine. */
import assert from "node:assert/strict";
import { fork } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { bundle } from "../../../scripts/bundle.ts";
import { TestCluster } from "../harness/cluster.test-kit.ts";
import { trustedKey } from "../harness/node.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";
import type { Member } from "./clients.test-kit.ts";
import { type Costs, compareCosts, readCosts, writeCosts } from "./costs.test-kit.ts";

async function configure(
  { directory, secrets, peers }: TestCluster,
  name: string,
): Promise<Member> {
  const address = async (): Promise<string> => `127.0.0.1:${await choosePort()}`;
  const [http, peer, etcd] = [await address(), await address(), await address()];
  const advertise = { peerAddress: peer, clientAddress: `http://${http}` };
  const configFile = join(directory, `${name}.json`);
  const config = {
    name,
    dataDir: join(directory, name),
    keyRingFile: secrets.keyRing,
    listen: { http, peer, etcd, metrics: await address() },
    advertise,
    peers: { secretFile: secrets.peerSecret, tls: await peers.issue(name) },
    auth: { keys: [trustedKey(secrets.tokenSecret)] },
    raft: { promotionMs: 200 },
    // Sockets time out in real time, and RocksDB flushes a full write buffer in its own threads.
    timeouts: { keepAliveMs: 3_600_000 },
    storage: { writeBufferBytes: 256 * 2 ** 20, freeBytesMin: 0 },
  };
  writeFileSync(configFile, JSON.stringify(config));
  return { name, ...advertise, etcdAddress: etcd, configFile };
}

async function count(cluster: TestCluster, signal: AbortSignal): Promise<Costs> {
  const members: Member[] = [];
  for (const n of [1, 2, 3]) members.push(await configure(cluster, `node-${n}`));
  const token = await cluster.adminToken();
  const child = fork(join(import.meta.dirname, "count.ts"), { execArgv: [], signal });
  let costs: Costs = {};
  child.on("message", (message: Costs) => {
    costs = message;
  });
  child.send({ members, token });
  assert.deepEqual(await once(child, "close"), [0, null]);
  return costs;
}

/** Returns the size of the bundled code that a node's two threads load before they serve. */
async function loadedBytes(directory: string): Promise<number> {
  const { outputs } = await bundle("node", directory);
  let bytes = 0;
  for (const entry of Object.keys(outputs).filter((one) =>
    /\/(main|writer-thread).js$/.test(one),
  )) {
    const files = new Set([entry]);
    for (const file of files) {
      bytes += outputs[file]?.bytes ?? 0;
      for (const { kind, path } of outputs[file]?.imports ?? [])
        if (kind === "import-statement") files.add(path);
    }
  }
  return bytes;
}

test("no load takes 3 % more work than the stored counts", { timeout: 900_000 }, async (t) => {
  const cluster = new TestCluster();
  t.after(() => cluster.destroy());
  const costs = await count(cluster, t.signal);
  const { counts } = costs["startup"] ?? assert.fail("nothing was counted");
  Object.assign(counts, { "code bytes": await loadedBytes(join(cluster.directory, "bundle")) });
  if (process.env["UPDATE"] === "1") writeCosts(costs);
  const changes = compareCosts(readCosts(), costs);
  const remedy = "If this is intended, run: make test-integration SUITE=costs UPDATE=1";
  assert.ok(changes.length === 0, ["Counts have changed:", ...changes, remedy].join("\n"));
});
