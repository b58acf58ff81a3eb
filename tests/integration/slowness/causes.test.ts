/** `kv check` names the cause of each kind of slowness, and nothing else. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempDisposableSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import type { Finding } from "@kvcluster/client/health";
import { limitCpu } from "../../../bench/cpu-quota.ts";
import { kv } from "../../../cli/testing/cli.ts";
import { isLong } from "../../budget.test-kit.ts";
import { DEADLINE, shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually, pause } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { FaultNetwork } from "../linearizability/fault-network.test-kit.ts";
import { type Api, fill, runLoad } from "./clients.test-kit.ts";

const directory = mkdtempDisposableSync(join(tmpdir(), "kvcluster-slow-"));
const environment = {
  LD_PRELOAD: join(directory.path, "slow-disk.so"),
  SLOW_DISKS: directory.path,
};
const source = join(import.meta.dirname, "slow-disk.cc");
execFileSync("g++", ["-shared", "-fPIC", source, "-o", environment.LD_PRELOAD]);
const network = new FaultNetwork();
const scenario = shareCluster({ servesEtcd: true, environment, network });
after(() => {
  network.close();
  directory.remove();
});

function slowDisk({ pid }: TestNode): Disposable {
  const marker = join(directory.path, String(pid));
  writeFileSync(marker, "");
  return { [Symbol.dispose]: () => rmSync(marker) };
}

async function problemsOf(cluster: TestCluster): Promise<readonly string[]> {
  const KV_ENDPOINTS = cluster.nodes.map((node) => node.clientAddress).join();
  const { out } = await kv(["check", "--json"], {
    env: { KV_ENDPOINTS, KV_TOKEN: await cluster.adminToken() },
  });
  const findings: readonly Finding[] = JSON.parse(out.split("\n")[0] ?? "");
  return findings.filter(({ severity }) => severity !== "advice").map(({ message }) => message);
}

/** Waits for at most a minute until `kv check` reports exactly these problems. */
async function reports(cluster: TestCluster, ...expected: readonly string[]): Promise<void> {
  const isReported = async (): Promise<boolean> => {
    assert.deepEqual(await problemsOf(cluster), expected);
    return true;
  };
  await eventually("kv check names the cause", isReported, { everyMs: 1000 });
}

/** An application that writes and reads many keys. */
function shop(cluster: TestCluster, api: Api, { loops = 2, pauseMs = 20 } = {}): AsyncDisposable {
  return runLoad(cluster, {
    api,
    subject: "shop",
    loops,
    step: async (client, count) => {
      const key = `${count % 2 ? "carts" : "users"}/${count % 1000}`;
      await client.put(key);
      await client.get(key);
      if (pauseMs > 0) await pause(pauseMs);
    },
  });
}

const causes: Readonly<Record<string, (cluster: TestCluster, api: Api) => Promise<void>>> = {
  "nothing on a healthy store under full load": async (cluster, api) => {
    await reports(cluster);
    await using _load = shop(cluster, api, { loops: 16, pauseMs: 0 });
    // The rules look at the last ten seconds.
    for (const endMs = Date.now() + 11_000; Date.now() < endMs; await pause(1000))
      assert.deepEqual(await problemsOf(cluster), []);
  },
  "a slow disk": async (cluster, api) => {
    await using _load = shop(cluster, api);
    using _disk = slowDisk(cluster.node("node-2"));
    await reports(cluster, "The disk of node-2 is slow");
  },
  "a slow link": async (cluster, api) => {
    await using _load = shop(cluster, api);
    network.set("node-1", "node-3", { type: "delayed", delayMs: 60 });
    network.set("node-3", "node-1", { type: "delayed", delayMs: 60 });
    using _link = { [Symbol.dispose]: () => network.heal() };
    await reports(cluster, "The network link between node-1 and node-3 is slow");
  },
  "a node without enough CPU time": async (cluster, api) => {
    await using _load = shop(cluster, api, { loops: 4, pauseMs: 5 });
    using _limit = limitCpu(cluster.node("node-1").pid, 0.06);
    await reports(cluster, "node-1 doesn't get enough CPU time");
  },
  "a node that freezes now and then": async (cluster, api) => {
    await using _load = shop(cluster, api);
    const node = cluster.node("node-2");
    using _freezes = setInterval(() => {
      node.pause();
      setTimeout(() => node.resume(), 700);
    }, 2500);
    await reports(cluster, "node-2 doesn't get enough CPU time");
  },
  "an expensive client": async (cluster, api) => {
    await fill(cluster, "orders/");
    await using _load = shop(cluster, api);
    const report = { api, subject: "report", loops: 8, nodes: [cluster.node("node-3")] };
    await using _lists = runLoad(cluster, { ...report, step: (client) => client.list("orders/") });
    await reports(cluster, "The client report sends expensive requests");
  },
  "a hot key": async (cluster, api) => {
    await cluster.client().put("counters/visits", "0");
    await using _load = shop(cluster, api);
    const counter = { api, subject: "counter", loops: 16 };
    await using _updates = runLoad(cluster, {
      ...counter,
      step: (client) => client.update("counters/visits"),
    });
    await reports(cluster, "The key counters/visits is hot");
  },
};

// The gate alternates between the APIs. The long tier also runs the other half.
for (const round of isLong ? [0, 1] : [0]) {
  const apiAt = (at: number): Api => ((at + round) % 2 === 0 ? "etcd" : "HTTP");
  for (const [at, [title, cause]] of Object.entries(causes).entries()) {
    const run = scenario((cluster) => cause(cluster, apiAt(at)));
    test(`kv check blames ${title} (${apiAt(at)} API)`, DEADLINE, run);
  }
  test(`kv check blames a slow shard (${apiAt(0)} API)`, DEADLINE, async (t) => {
    const store = new ShardedStore(2, { nodes: 1, servesEtcd: true, environment });
    t.after(() => store.destroy());
    await store.start();
    await store.move("users/", 1);
    await using _load = shop(store.shard(0), apiAt(0));
    using _disk = slowDisk(store.shard(1).node("s1-node-1"));
    await reports(store.shard(0), "Shard 1 is slow", "Shard 1: The disk of s1-node-1 is slow");
  });
}
