/** Tests Patroni (PostgreSQL failover) with KVCluster as its etcd, through the JSON gateway. */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { chownSync, globSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { eventually } from "../harness/polling.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";
import { fromDebian } from "./install.test-kit.ts";
import { DEADLINE, onSite, readWrite, type Site } from "./site.test-kit.ts";

const LEADS = /the leader with the lock/;

/** Returns the user or group ID to run PostgreSQL as, since it won't run as root. */
function ownerId(flag: "-u" | "-g"): number {
  return Number(execFileSync("id", process.getuid?.() === 0 ? [flag, "postgres"] : [flag]));
}

async function startPatroni(site: Site, name: string, hosts: readonly string[]) {
  const [api, sql] = [`127.0.0.1:${await choosePort()}`, `127.0.0.1:${await choosePort()}`];
  const binaries = dirname(globSync("/usr/lib/postgresql/*/bin/initdb")[0] ?? "");
  const config = site.write(`${name}.yaml`, {
    scope: "shop",
    name,
    restapi: { listen: api, connect_address: api },
    // Without `use_proxies`, Patroni 3 lists the members before it logs in, which etcd rejects too.
    etcd3: { hosts, use_proxies: true, username: "patroni", password: site.passwordOf("patroni") },
    bootstrap: {
      dcs: { loop_wait: 2 },
      pg_hba: ["host all all 127.0.0.1/32 trust", "host replication all 127.0.0.1/32 trust"],
    },
    postgresql: {
      listen: sql,
      connect_address: sql,
      data_dir: join(site.directory, name),
      bin_dir: binaries,
      parameters: { unix_socket_directories: "" },
      authentication: { superuser: { username: "postgres" }, replication: { username: "standby" } },
    },
  });
  const [uid, gid] = [ownerId("-u"), ownerId("-g")];
  for (const path of [site.directory, config]) chownSync(path, uid, gid);
  const query = async (statement: string): Promise<string> => {
    const args = [`postgresql://postgres@${sql}`, "-XAtc", statement];
    return (await promisify(execFile)(join(binaries, "psql"), args)).stdout.trim();
  };
  return { patroni: site.start(["/usr/bin/patroni", config], { uid, gid }), query };
}

test(
  "two Patroni instances bootstrap, and fail over while the store's leader is killed",
  DEADLINE,
  async (t) => {
    fromDebian("patroni", "python3-etcd", "python3-psycopg2", "postgresql");
    const users = { patroni: readWrite("/service/shop/") };
    await onSite(t, { users, auth: { loginLifetimeMs: 15_000, clockSkewMs: 0 } }, async (site) => {
      const { cluster, endpoints } = site;
      const first = await startPatroni(site, "first", endpoints);
      await first.patroni.prints(LEADS);
      const second = await startPatroni(site, "second", endpoints);
      await first.query("CREATE TABLE orders AS SELECT 1 AS id");
      await eventually("the standby has the row", () => second.query("TABLE orders"));

      // Check that the primary keeps its lock past its token's TTL, by only renewing its lease.
      await first.patroni.prints(/(the leader with the lock.*?){12}/s);
      assert.doesNotMatch(first.patroni.output, /demot|failed to update leader lock/i);
      assert.doesNotMatch(second.patroni.output, LEADS);

      // Kill Patroni's primary and the store's leader, to which Patroni's standby is connected.
      const [, used] = await second.patroni.prints(/^.*Selected new etcd server http:\/\/(\S+)/s);
      const leader = cluster.nodes.find(({ etcdAddress }) => etcdAddress === used) ?? assert.fail();
      if ((await cluster.leader()) !== leader) {
        await cluster.change("move the leader", (admin) => admin.transferLeader(leader.name));
      }
      await Promise.all([(await cluster.leader([leader])).kill(), first.patroni.stop()]);
      await second.patroni.prints(LEADS);
      await eventually("the standby is promoted", () =>
        second.query("INSERT INTO orders VALUES (2)"),
      );
      assert.equal((await cluster.client().get("/service/shop/leader"))?.text(), "second");

      // Restart the killed store node first: Patroni 3.0.2 exits if its first etcd host is down.
      await cluster.start(leader);
      const again = await startPatroni(site, "first", endpoints);
      const follows = async () => (await again.query("TABLE orders")) === "1\n2";
      await eventually("the old primary follows the new one", follows);
    });
  },
);
