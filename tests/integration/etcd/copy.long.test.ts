/** `kv copy-etcd` from a real etcd in use, while it compacts and the store's leader is killed. */
import assert from "node:assert/strict";
import { type ChildProcess, execFile, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { mintToken } from "@kvcluster/client";
import { programOf } from "../../program.test-kit.ts";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { startEtcd } from "./etcd-server.test-kit.ts";

const run = promisify(execFile);
const KEYS = 3_000;

function environmentOf(cluster: TestCluster): NodeJS.ProcessEnv {
  const secret = Buffer.from(readFileSync(cluster.secrets.tokenSecret, "utf8").trim());
  const grants = [{ prefix: "", verbs: ["read" as const, "write" as const, "admin" as const] }];
  const KV_TOKEN = mintToken({ secret, subject: "mover", ttlSeconds: 3_600, grants });
  return { PATH: process.env["PATH"], KV_TOKEN };
}

/** Keys with values and leases, as etcdctl prints them, without revisions. */
function contentOf(json: string): ReadonlyMap<string, string> {
  const { kvs = [] } = JSON.parse(json);
  return new Map(
    kvs.map((kv: Record<string, unknown>) => [String(kv["key"]), `${kv["value"]} ${kv["lease"]}`]),
  );
}

/** What a process prints, until it has said something. */
async function says(child: ChildProcess, text: string): Promise<void> {
  let said = "";
  await new Promise<void>((resolve, reject) => {
    child.stderr?.on("data", (piece) => {
      said += piece;
      if (said.includes(text)) resolve();
    });
    child.once("exit", () => reject(new Error(`kv ended without "${text}": ${said}`)));
  });
}

test(
  "an etcd in use moves to a KVCluster, and every key, value and lease is the same",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      const etcd = await startEtcd(t);
      const env = environmentOf(cluster);
      const lease = /lease (\w+)/.exec(await etcd.ctl("lease", "grant", "600"))?.[1] ?? "";
      await etcd.ctl("put", "session/anna", "here", "--lease", lease);
      const puts = Array.from({ length: KEYS }, (_, n) => `put "app/${n}" "value ${n}"`);
      for (let from = 0; from < KEYS; from += 100) {
        const child = run("etcdctl", ["txn"], { env: { ...env, ETCDCTL_ENDPOINTS: etcd.url } });
        child.child.stdin?.end(`\n${puts.slice(from, from + 100).join("\n")}\n\n\n`);
        await child;
      }
      const to = cluster.nodes.map(({ etcdAddress }) => `http://${etcdAddress}`).join();
      const command = [programOf("cli/src/kv.ts"), "copy-etcd", etcd.url, to, "--follow"];
      const copy = spawn(process.execPath, command, { env, stdio: ["ignore", "pipe", "pipe"] });
      t.after(() => copy.kill("SIGKILL"));
      await says(copy, "press Ctrl-C");

      const leader = await cluster.leader();
      for (let n = 0; n < 40; n += 1) {
        if (n === 10) await leader.kill();
        if (n === 20) await etcd.ctl("compact", String(KEYS / 100));
        if (n === 30) leader.start();
        await etcd.ctl("put", `app/${n}`, `changed ${n}`);
        await etcd.ctl("del", `app/${100 + n}`);
      }
      copy.kill("SIGINT");
      const [code] = await once(copy, "exit");
      assert.equal(code, 0);

      const there = { ...env, ETCDCTL_ENDPOINTS: to.replaceAll("http://", "") };
      const user = ["--user", `mover:${env["KV_TOKEN"]}`];
      const get = ["get", "--prefix", "", "-w", "json"];
      const copied = await run("etcdctl", [...user, ...get], { env: there, maxBuffer: 2 ** 28 });
      const [expected, found] = [contentOf(await etcd.ctl(...get)), contentOf(copied.stdout)];
      assert.equal(expected.size, KEYS + 1 - 40);
      assert.deepEqual(found, expected);
    },
    { servesEtcd: true },
  ),
);
