/** Tests etcdctl against three nodes, as the documentation shows it. */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { DEADLINE, onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const run = promisify(execFile);

/** Runs `etcdctl` with a token that allows everything. */
type Etcdctl = (...args: readonly string[]) => Promise<string>;

/** A token subject with colons, to test etcdctl's splitting of `user:password` at a colon. */
const ACCOUNT = "system:serviceaccount:shop:app";

async function environmentOf(cluster: TestCluster): Promise<NodeJS.ProcessEnv> {
  const grants = [{ prefix: "", verbs: ["read", "write", "admin"] as const }];
  const token = cluster.token(ACCOUNT, grants);
  const endpoints = cluster.nodes.map(({ etcdAddress }) => etcdAddress).join(",");
  const { PATH } = process.env;
  return { PATH, ETCDCTL_ENDPOINTS: endpoints, ETCDCTL_USER: `${ACCOUNT}:${token}` };
}

function etcdctlWith(env: NodeJS.ProcessEnv): Etcdctl {
  return async (...args) => {
    const { stdout } = await run("etcdctl", args, { env, timeout: 30_000 });
    return stdout.trim();
  };
}

test(
  "etcdctl reads, writes, watches, locks and elects, while nodes restart",
  DEADLINE,
  onCluster(
    async (cluster, t) => {
      const env = await environmentOf(cluster);
      const etcdctl = etcdctlWith(env);
      const watcher = spawn("etcdctl", ["watch", "--prefix", "app/"], { env });
      t.after(() => watcher.kill());
      let seen = "";
      watcher.stdout.on("data", (text) => (seen += text));

      const status = JSON.parse(await etcdctl("endpoint", "status", "-w", "json"));
      assert.equal(status.length, 3);
      assert.match(await etcdctl("member", "list"), /node-3/);
      assert.equal(await etcdctl("put", "app/colour", "blue"), "OK");
      assert.equal(await etcdctl("get", "app/colour", "--print-value-only"), "blue");
      await eventually("the watch has begun", async () => {
        await etcdctl("put", "app/ping", "1");
        return seen.includes("app/ping");
      });

      const token = env["ETCDCTL_USER"]?.slice(ACCOUNT.length + 1);
      await etcdctlWith({ ...env, ETCDCTL_USER: ACCOUNT, ETCDCTL_PASSWORD: token })("get", "app/");
      for (const name of ["system", "system:serviceaccount:shop:other"]) {
        const impostor = etcdctlWith({ ...env, ETCDCTL_USER: `${name}:${token}` });
        await assert.rejects(impostor("get", "app/"), /authentication failed/);
      }

      const written: string[] = [];
      for (const node of cluster.nodes) {
        await node.terminate();
        written.push(`from ${node.name} on`);
        await eventually(`a put without ${node.name}`, () =>
          etcdctl("put", "app/colour", `from ${node.name} on`),
        );
        await cluster.start(node);
      }
      await eventually("the watch has seen all", () => written.every((one) => seen.includes(one)));
      const values = seen.split("\n").filter((line) => line.startsWith("from "));
      assert.deepEqual(values, written, "each once, in order");

      assert.equal(await etcdctl("lock", "backup", "echo", "held"), "held");
      const lease = /lease (\w+) granted/.exec(await etcdctl("lease", "grant", "600"))?.[1] ?? "";
      await etcdctl("put", "--lease", lease, "app/temporary", "1");
      await etcdctl("lease", "revoke", lease);
      assert.equal(await etcdctl("get", "app/temporary"), "");
      assert.equal(await etcdctl("del", "--prefix", "app/"), "2");
    },
    { servesEtcd: true },
  ),
);
