/** Runs the configurations of docs/operations/proxies.md in front of three nodes. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import type { IncomingMessage, OutgoingHttpHeaders } from "node:http";
import { type ClientHttp2Session, connect } from "node:http2";
import { request } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import * as etcd from "@kvcluster/protocol/etcd";
import { createCa, issueCertificate, validForDays } from "../../../local/src/index.ts";
import { frame, TestCall } from "../../../node/testing/api/grpc/etcd.ts";
import { base64 } from "../../../node/testing/api/grpc/gateway.ts";
import { putOf, watchOf } from "../../../node/testing/api/grpc/requests.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { runScenario, type TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually, pause } from "../harness/polling.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";
import { fromCondaForge, fromDebian } from "./install.test-kit.ts";
import { DEADLINE, Program } from "./site.test-kit.ts";

/** How long streams stay idle: longer than the 60 s default timeouts of nginx and Traefik. */
const IDLE_MS = 65_000;
const largeValue = "v".repeat(1_500_000);
const page = readFileSync(join(import.meta.dirname, "../../../docs/operations/proxies.md"), "utf8");

/** Returns the command of each proxy, to run in the directory of its files. */
function install(): Readonly<Record<string, readonly string[]>> {
  fromDebian("haproxy");
  const nginx = fromCondaForge("nginx=1.31.1", "nginx");
  // Set nginx's user to root, because its default group doesn't exist on Debian.
  const inForeground = "daemon off; master_process off; user root; pid /etc/kv/nginx.pid;";
  return {
    nginx: [nginx, "-c", "/etc/kv/nginx.conf", "-e", "stderr", "-g", inForeground],
    HAProxy: ["/usr/sbin/haproxy", "-f", "/etc/kv/haproxy.cfg"],
    Caddy: [fromCondaForge("caddy=2.11.2", "caddy"), "run", "--config", "/etc/kv/Caddyfile"],
    Traefik: [fromCondaForge("traefik=3.7.1", "traefik"), "--configFile=/etc/kv/traefik.yaml"],
  };
}

interface Setup {
  readonly cluster: TestCluster;
  /** The directory that contains the certificates. */
  readonly directory: string;
  readonly ca: string;
}

/** A client of one proxy. */
class Client implements Disposable {
  readonly etcdUrl: string;
  readonly apiUrl: string;
  readonly #ca: string;
  readonly #headers: OutgoingHttpHeaders;
  readonly #leaving = new AbortController();
  #session: ClientHttp2Session | null = null;

  constructor(ports: readonly number[], ca: string, token: string | null) {
    this.etcdUrl = `https://127.0.0.1:${ports[0]}`;
    this.apiUrl = `https://127.0.0.1:${ports[1]}`;
    this.#ca = ca;
    this.#headers = token === null ? {} : { authorization: `Bearer ${token}` };
  }

  /** Opens a gRPC call through the proxy. */
  open(method: string, headers: OutgoingHttpHeaders = {}) {
    if (this.#session === null || this.#session.closed || this.#session.destroyed) {
      this.#session = connect(this.etcdUrl, { ca: this.#ca }).on("error", () => undefined);
    }
    const grpc = { ":method": "POST", "content-type": "application/grpc", te: "trailers" };
    const all = { ":path": `/etcdserverpb.${method}`, ...grpc, ...this.#headers, ...headers };
    return this.#session.request(all, { signal: this.#leaving.signal });
  }

  /** Sends a request with HTTP/1.1. */
  async send(method: string, url: string, body = ""): Promise<IncomingMessage> {
    const options = { method, ca: this.#ca, headers: this.#headers, signal: this.#leaving.signal };
    const sent = request(url, { ...options, agent: false }).on("error", () => undefined);
    const [response] = await once(sent.end(body), "response");
    return response;
  }

  /** Returns the body of a successful response. */
  async ask(method: string, url: string, body = ""): Promise<string> {
    const response = await this.send(method, url, body);
    const received = await text(response);
    assert.ok((response.statusCode ?? 0) < 300, `${url}: ${response.statusCode} ${received}`);
    return received;
  }

  [Symbol.dispose](): void {
    this.#leaving.abort();
    this.#session?.destroy();
  }
}

/** Writes a proxy's configuration from the docs, with this test's paths and addresses. */
function configure(name: string, { cluster, directory }: Setup, ports: readonly number[]): void {
  const section = page.split(/^## /m).find((one) => one.startsWith(`${name}\n`)) ?? "";
  for (const [, file = "", content = ""] of section.matchAll(/^# \/etc\/kv\/(\S+)\n(.*?)^```/gms)) {
    const local = content
      .replaceAll("/etc/kv", directory)
      .replace(/10\.0\.0\.(\d):(\d+)|(?:\*|(?<=")|(\/\/)):(2379|8443)/g, (...found) => {
        const [, number, nodePort, slashes, ownPort] = found;
        const node = cluster.nodes[Number(number) - 1];
        if (node) return nodePort === "2379" ? node.etcdAddress : new URL(node.clientAddress).host;
        return `${slashes ?? "127.0.0.1"}:${ports[ownPort === "2379" ? 0 : 1]}`;
      })
      // Caddy takes the address to listen on from an option.
      .replace("admin off", "admin off\n\tdefault_bind 127.0.0.1");
    writeFileSync(join(directory, file), local);
  }
}

/** Returns a function that waits until the response includes a text. */
function follow(what: string, response: IncomingMessage): (part: string) => Promise<unknown> {
  let received = "";
  response.on("error", () => undefined);
  response.on("data", (piece) => {
    received += String(piece);
  });
  return (part) => eventually(`${what} has ${part}`, () => received.includes(part));
}

/** Watches a key with all three APIs. Returns a function that changes it and checks the events. */
async function watch(client: Client, key: string): Promise<() => Promise<void>> {
  const grpc = new TestCall(client.open("Watch/Watch"), [etcd.WatchRequest, etcd.WatchResponse]);
  assert.ok((await grpc.send(watchOf(key, "")).next())?.created);
  const body = JSON.stringify({ create_request: { key: base64(key) } });
  const json = follow("the gateway", await client.send("POST", `${client.etcdUrl}/v3/watch`, body));
  const events = follow(
    "the API",
    await client.send("GET", `${client.apiUrl}/v1/watch?key=${key}`),
  );
  await Promise.all([json("created"), events("progress")]);
  return async () => {
    await client.ask("PUT", `${client.apiUrl}/v1/kv/${key}`, "changed");
    assert.equal((await grpc.next())?.events.length, 1);
    await Promise.all([json(base64("changed")), events(base64("changed"))]);
  };
}

async function putValues(client: Client, prefix: string): Promise<void> {
  const put = new TestCall(client.open("KV/Put"), [etcd.PutRequest, etcd.PutResponse]);
  assert.notEqual(
    await put
      .send(putOf(`${prefix}/grpc`, largeValue))
      .end()
      .next(),
    null,
  );
  const body = JSON.stringify({ key: base64(`${prefix}/json`), value: base64(largeValue) });
  await client.ask("POST", `${client.etcdUrl}/v3/kv/put`, body);
  const keys = `${client.apiUrl}/v1/kv/${prefix}`;
  await client.ask("PUT", `${keys}/http`, largeValue);
  for (const name of ["grpc", "json", "http"]) {
    assert.ok((await client.ask("GET", `${keys}/${name}`)) === largeValue, name);
  }
  await client.ask("PUT", `${keys}//a%2Fb%20%25%3B%3F`, "unchanged");
  const range = JSON.stringify({ key: base64(`${prefix}//a/b %;?`) });
  const found = JSON.parse(await client.ask("POST", `${client.etcdUrl}/v3/kv/range`, range));
  assert.equal(found.kvs?.[0].value, base64("unchanged"));
}

/** Sends several MiB of lease renewals on one stream, padding each with an unknown field. */
async function renewLease(client: Client): Promise<void> {
  const { ID } = JSON.parse(
    await client.ask("POST", `${client.etcdUrl}/v3/lease/grant`, '{"TTL":30}'),
  );
  const padding = Buffer.concat([Buffer.from([0x7a, 0x80, 0x7d]), Buffer.alloc(16_000)]);
  const padded = {
    ...etcd.LeaseKeepAliveRequest,
    encode: (one: etcd.LeaseKeepAliveRequest) =>
      Buffer.concat([etcd.LeaseKeepAliveRequest.encode(one), padding]),
  };
  const call = new TestCall(client.open("Lease/LeaseKeepAlive"), [
    padded,
    etcd.LeaseKeepAliveResponse,
  ]);
  for (const endMs = performance.now() + IDLE_MS; performance.now() < endMs; await pause(250)) {
    assert.equal((await call.send({ ID: BigInt(ID) }).next())?.TTL, 30n);
  }
}

/** Sends malformed requests, each several times, so that they reach every node. */
async function misbehave(stranger: Client): Promise<void> {
  const many = Object.fromEntries(Array.from({ length: 130 }, (_, at) => [`x-${at}`, "1"]));
  const body = frame(etcd.PutRequest.encode(putOf("a", "v".repeat(100_000))));
  for (const headers of [many, { long: "a".repeat(40_000) }, { "content-length": "1" }, {}]) {
    const calls = Array.from({ length: 10 }, () => {
      const stream = stranger.open("KV/Put", headers).end(body).resume();
      return new TestCall(stream, [etcd.PutRequest, etcd.PutResponse]).ended;
    });
    for (const { status } of await Promise.all(calls)) assert.notEqual(status, 0);
  }
}

async function check(t: TestContext, [name, command]: [string, readonly string[]], setup: Setup) {
  const { cluster, directory, ca } = setup;
  const ports = [await choosePort(), await choosePort()];
  configure(name, setup, ports);
  const proxy = new Program(
    command.map((word) => word.replace("/etc/kv", directory)),
    { cwd: directory, env: { HOME: directory }, signal: t.signal },
  );
  try {
    using client = new Client(ports, ca, await cluster.adminToken());
    using stranger = new Client(ports, ca, null);
    for (const url of [client.etcdUrl, client.apiUrl]) {
      await eventually(`${name} serves ${url}`, () => client.ask("GET", `${url}/readyz`));
    }
    const expectEvents = await watch(client, `${name}/watched`);
    await putValues(client, name);
    await Promise.all([renewLease(client), misbehave(stranger)]);
    await expectEvents();
  } catch (error) {
    process.stderr.write(`${name}: ${proxy.output.slice(-4_000)}\n`);
    throw error;
  } finally {
    await proxy.stop("SIGKILL");
  }
}

test("the documented proxies pass large values and long streams", {
  ...DEADLINE,
  concurrency: true,
}, async (t) => {
  const commands = install();
  const directory = makeDirectory(t);
  const write = (name: string, content: string): string => {
    writeFileSync(join(directory, name), content, { mode: 0o600 });
    return join(directory, name);
  };
  const ca = await createCa("Proxies", validForDays(1));
  const nodes = await issueCertificate(ca, ["kv.internal", "127.0.0.1"], validForDays(1));
  const own = await issueCertificate(ca, ["127.0.0.1"], validForDays(1));
  write("ca.pem", ca.cert);
  write("proxy.pem", `${own.cert}\n${own.key}`);
  const tls = {
    certificateFile: write("node.pem", nodes.cert),
    keyFile: write("node.key", nodes.key),
  };
  const play = async (cluster: TestCluster): Promise<void> => {
    const setup = { cluster, directory, ca: ca.cert };
    await Promise.all(
      Object.entries(commands).map((proxy) => t.test(proxy[0], (one) => check(one, proxy, setup))),
    );
  };
  await runScenario(t, play, { settings: { tls }, servesEtcd: true, ca: ca.cert });
});
