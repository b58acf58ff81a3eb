/** Tests third-party servers that use etcd's Go client against KVCluster. */
import assert from "node:assert/strict";
import { Resolver } from "node:dns/promises";
import { test } from "node:test";
import { base64, GatewayClient } from "../../../node/testing/api/grpc/gateway.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";
import { fromCondaForge, fromGo } from "./install.test-kit.ts";
import { DEADLINE, onSite, readWrite, type Site } from "./site.test-kit.ts";

async function logIn({ endpoints: [address = ""], passwordOf }: Site, name: string) {
  using client = new GatewayClient(address);
  const { token } = await client.call("auth/authenticate", { name, password: passwordOf(name) });
  return new GatewayClient(address, { authorization: token });
}

/** Returns the body of a successful response. */
async function request(url: string, init: RequestInit = {}): Promise<string> {
  const response = await fetch(url, init);
  const text = await response.text();
  assert.ok(response.ok, `${url}: ${response.status} ${text}`);
  return text;
}

test("flannel's hosts see each other, and keep their subnets", DEADLINE, async (t) => {
  const flannel = fromGo("github.com/flannel-io/flannel v0.28.9", "flannel.go");
  const grant = readWrite("/coreos.com/network/");
  await onSite(t, { users: { host1: grant, host2: grant } }, async (site) => {
    await site.cluster.client().put("/coreos.com/network/config", '{"Network":"10.5.0.0/16"}');
    const start = async (number: number) => {
      const env = site.environmentOf(`host${number}`);
      const host = site.start([flannel, `192.0.2.${number}`], { env });
      return { host, subnet: (await host.prints(/^own (.*)\n/m))[1] };
    };
    const [first, second] = [await start(1), await start(2)];
    await first.host.prints(new RegExp(`^peer ${second.subnet}`, "m"));
    await second.host.prints(new RegExp(`^peer ${first.subnet}`, "m"));
    await first.host.stop();
    assert.equal((await start(1)).subnet, first.subnet);
  });
});

test(
  "CoreDNS serves a record with the TTL of its lease, even if another user owns the lease",
  DEADLINE,
  async (t) => {
    const coredns = fromGo("github.com/coredns/coredns v1.15.0", "coredns.go");
    const prefix = "/skydns/";
    const users = { registrar: readWrite(prefix), coredns: { prefix, verbs: ["read"] as const } };
    await onSite(t, { users }, async (site) => {
      const port = await choosePort();
      const corefile = `example.test:${port} {
      bind 127.0.0.1
      errors
      etcd {
        endpoint ${site.endpoints.join(" ")}
        credentials coredns ${site.passwordOf("coredns")}
      }
    }`;
      await site.start([coredns, "-conf", site.write("Corefile", corefile)]).prints(/CoreDNS-/);
      using registrar = await logIn(site, "registrar");
      const { ID } = await registrar.call("lease/grant", { TTL: 200 });
      const [key, value] = ["/skydns/test/example/a", '{"host":"192.0.2.1"}'].map(base64);
      await registrar.call("kv/put", { key, value, lease: ID });

      const resolver = new Resolver();
      resolver.setServers([`127.0.0.1:${port}`]);
      const [record] = await resolver.resolve4("a.example.test", { ttl: true });
      assert.equal(record?.address, "192.0.2.1");
      // If CoreDNS couldn't read the lease's TTL, the record's TTL would be 300.
      assert.ok(record.ttl > 100 && record.ttl <= 200, `TTL ${record.ttl}`);
      await registrar.call("lease/revoke", { ID });
      await assert.rejects(resolver.resolve4("a.example.test", { ttl: true }), {
        code: "ENOTFOUND",
      });
    });
  },
);

const FILES = 50_000;

test("SeaweedFS deletes a directory of 50,000 files", DEADLINE, async (t) => {
  const weed = fromCondaForge("seaweedfs=4.18", "weed");
  await onSite(t, { users: { seaweedfs: readWrite("seaweedfs.") } }, async (site) => {
    const toml = `[etcd]
      enabled = true
      servers = "${site.endpoints.join()}"
      username = "seaweedfs"
      password = "${site.passwordOf("seaweedfs")}"
      key_prefix = "seaweedfs."`;
    site.write("filer.toml", toml);
    const port = await choosePort();
    const flags = [
      "-ip=127.0.0.1",
      "-dir=.",
      "-master.telemetry=false",
      "-volume.preStopSeconds=0",
    ];
    flags.push("-filer", `-filer.port=${port}`, "-filer.saveToFilerLimit=100");
    for (const name of ["master", "volume"]) flags.push(`-${name}.port=${await choosePort()}`);
    for (const name of ["master", "volume", "filer"]) {
      flags.push(`-${name}.port.grpc=${await choosePort()}`);
    }
    const server = site.start([weed, "server", ...flags]);
    const filer = `http://127.0.0.1:${port}`;
    const put = (path: string) => request(`${filer}/${path}`, { method: "PUT", body: path });
    await eventually("the filer is up", () => put("kept/file"));
    await put("large/0");

    // Create the files by copying one file's key. That takes seconds, and uploading takes minutes.
    using store = await logIn(site, "seaweedfs");
    const keyOf = (index: number): string => base64(`seaweedfs./large\0${index}`);
    const [{ value }] = (await store.call("kv/range", { key: keyOf(0) })).kvs;
    for (let first = 0; first < FILES; first += 100) {
      const keys = Array.from({ length: 100 }, (_, index) => keyOf(first + index));
      await store.call("kv/txn", { success: keys.map((key) => ({ request_put: { key, value } })) });
    }
    assert.equal(await request(`${filer}/large/${FILES - 1}`), "large/0");
    const range = { key: base64("seaweedfs./large\0"), range_end: base64("seaweedfs./large\x01") };
    assert.equal((await store.call("kv/range", range)).kvs.length, FILES);
    await request(`${filer}/large/?recursive=true`, { method: "DELETE" });
    assert.deepEqual(Object.keys(await store.call("kv/range", range)), ["header"]);
    assert.equal(await request(`${filer}/kept/file`), "kept/file");
    await server.stop("SIGKILL");
  });
});

test(
  "Traefik picks up route changes, even after the store's leader is killed",
  DEADLINE,
  async (t) => {
    const traefik = fromCondaForge("traefik=3.7.1", "traefik");
    await onSite(
      t,
      { users: { traefik: { prefix: "traefik", verbs: ["read"] } } },
      async (site) => {
        const { cluster, endpoints } = site;
        const address = `127.0.0.1:${await choosePort()}`;
        const config = site.write("traefik.yaml", {
          global: { checkNewVersion: false },
          entryPoints: { web: { address } },
          ping: { manualRouting: true },
          providers: {
            etcd: { endpoints, username: "traefik", password: site.passwordOf("traefik") },
          },
        });
        const store = cluster.client();
        await store.put("traefik/http/routers/app/service", "ping@internal");
        await store.put("traefik/http/routers/app/rule", "Path(`/first`)");
        site.start([traefik, `--configFile=${config}`]);
        await eventually("the route works", () => request(`http://${address}/first`));
        await (await cluster.leader()).kill();
        await cluster.leader();
        await store.put("traefik/http/routers/app/rule", "Path(`/second`)");
        await eventually("the new route works", () => request(`http://${address}/second`));
        await assert.rejects(request(`http://${address}/first`), /404/);
      },
    );
  },
);

async function startVault(site: Site, vault: string) {
  const [address, peers] = [`127.0.0.1:${await choosePort()}`, `127.0.0.1:${await choosePort()}`];
  const etcd = {
    address: site.endpoints.map((one) => `http://${one}`).join(),
    ha_enabled: "true",
    username: "vault",
    password: site.passwordOf("vault"),
  };
  const config = site.write(`vault-${address}.json`, {
    storage: { etcd },
    listener: { tcp: { address, cluster_address: peers, tls_disable: true } },
    api_addr: `http://${address}`,
    cluster_addr: `https://${peers}`,
    disable_mlock: true,
  });
  const server = site.start([vault, "server", `-config=${config}`]);
  const call = async (path: string, body: object | null = null, token = "") => {
    const init = body === null ? {} : { method: "POST", body: JSON.stringify(body) };
    const headers = { "x-vault-token": token };
    return JSON.parse(
      (await request(`http://${address}/v1/${path}`, { ...init, headers })) || "{}",
    );
  };
  await eventually("Vault is up", () => call("sys/seal-status"));
  return { server, call };
}

test("Vault's standby takes over the secrets when the active server dies", DEADLINE, async (t) => {
  const vault = fromCondaForge("vault=2.0.1", "vault");
  await onSite(t, { users: { vault: readWrite("/vault/") } }, async (site) => {
    const active = await startVault(site, vault);
    const shares = { secret_shares: 1, secret_threshold: 1 };
    const { keys, root_token: token } = await active.call("sys/init", shares);
    await active.call("sys/unseal", { key: keys[0] });
    await eventually("the first server is active", () => active.call("sys/health"));
    await active.call("sys/mounts/secret", { type: "kv" }, token);
    await active.call("secret/app", { color: "blue" }, token);

    const standby = await startVault(site, vault);
    await standby.call("sys/unseal", { key: keys[0] });
    await assert.rejects(standby.call("sys/health"), /"standby":true/);
    await active.server.stop("SIGKILL");
    await eventually("the standby is active", () => standby.call("sys/health"));
    assert.deepEqual((await standby.call("secret/app", null, token)).data, { color: "blue" });
  });
});
