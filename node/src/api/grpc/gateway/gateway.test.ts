/** The gateway's connections, limits and TLS. tests/integration/etcd compares it with etcd's. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect as connectHttp2 } from "node:http2";
import { json, text } from "node:stream/consumers";
import { test } from "node:test";
import { connect as connectTls } from "node:tls";
import { generatePassword } from "../../../../../client/src/password.ts";
import { createCa, issueCertificate, validForDays } from "../../../../../local/src/index.ts";
import { makeServer } from "../../../../testing/api/grpc/etcd.ts";
import { base64, GatewayClient } from "../../../../testing/api/grpc/gateway.ts";
import { makeApiWith, until } from "../../../../testing/api/http/api.ts";
import { makeDirectory } from "../../../../testing/auth/auth.ts";
import type { CertificateSource } from "../../../tls/index.ts";
import { PIPELINED_MAX } from "./http1.ts";

const key = base64("a");
const range = { key, range_end: base64("b") };
const largeValue = base64("v".repeat(1_000_000));

async function listen(flags: readonly string[] = [], certificate: CertificateSource | null = null) {
  const api = await makeApiWith(flags, certificate);
  const server = makeServer(api);
  const address = await server.listen("127.0.0.1", 0);
  let closed: Promise<void> | null = null;
  const close = (): Promise<void> => (closed ??= server.close());
  return {
    ...api,
    address,
    close,
    memory: api.setup.service.memory,
    connect: () => new GatewayClient(address, { authorization: api.bearer() }),
    [Symbol.asyncDispose]: async () => {
      await close();
      await until(() => api.setup.service.memory.usage().every(({ bytes }) => bytes === 0));
      await api[Symbol.asyncDispose]();
    },
  };
}

test("over TLS, a certificate identifies clients of any protocol, but not browsers", async () => {
  const ca = await createCa("CA", validForDays(1));
  const pair = await issueCertificate(ca, ["127.0.0.1"], validForDays(1));
  const own = { cert: pair.cert, key: Buffer.from(pair.key), identityCa: ca.cert };
  await using server = await listen([], { current: () => own, start: () => undefined });
  const tls = { host: "127.0.0.1", port: Number(server.address.split(":")[1]), ca: ca.cert };
  for (const alpn of [{}, { ALPNProtocols: ["http/1.1"] }]) {
    using client = new GatewayClient(connectTls({ ...tls, ...pair, ...alpn }));
    assert.equal((await client.call("auth/status", { padding: "x".repeat(20_000) })).enabled, true);
  }
  using anonymous = new GatewayClient(connectTls(tls));
  assert.equal((await anonymous.call("auth/status")).message, "etcdserver: user name is empty");
  using browser = new GatewayClient(connectTls({ ...tls, ...pair }), { origin: "null" });
  assert.equal((await browser.call("auth/status")).code, 7);

  const session = connectHttp2(`https://${server.address}`, { ...tls, ...pair });
  const post = { ":method": "POST", ":path": "/v3/auth/status" };
  assert.partialDeepStrictEqual(await json(session.request(post).end("{}")), { enabled: true });
  const fromBrowser = session.request({ ...post, origin: "https://example.com" }).end();
  assert.partialDeepStrictEqual(await json(fromBrowser), { code: 7 });
  session.close();
});

test("errors have the fields of old and new versions of etcd, and are counted", async () => {
  await using server = await listen();
  using client = new GatewayClient(server.address, { authorization: "wrong" });
  const message = "etcdserver: invalid auth token";
  assert.deepEqual(await client.call("kv/range", range), { error: message, code: 16, message });
  assert.deepEqual(await client.call("lease/keepalive", { ID: 1 }), {
    error: { code: 16, grpc_code: 16, http_code: 401, http_status: "Unauthorized", message },
  });
  assert.match((await client.call("maintenance/snapshot")).message, /kv snapshot save/);
  assert.deepEqual(server.finished, ["TOKEN_INVALID", "TOKEN_INVALID", "GRPC_12"]);
});

test("a request that is too large changes nothing, and its connection stays usable", async () => {
  await using server = await listen();
  using client = server.connect();
  const tooLarge = { code: 3, message: "etcdserver: request is too large" };
  const padding = "x".repeat(2 * server.config.limits.bodyBytesMax);
  assert.partialDeepStrictEqual(await client.call("kv/put", { key, padding }), tooLarge);
  const login = { name: "a", password: largeValue };
  assert.partialDeepStrictEqual(await client.call("auth/authenticate", login), tooLarge);
  assert.equal((await client.call("kv/range", range)).kvs, undefined);
});

test("an unfinished request counts against the memory budget until it times out", async () => {
  const limits = ["bodyMs", "requestMaxMs", "requestDefaultMs"];
  await using server = await listen(limits.map((name) => `--timeouts.${name}=500`));
  const headers = { authorization: server.bearer(), "content-length": "2000000" };
  using client = new GatewayClient(server.address, headers);
  using slowHeaders = server.connect();
  slowHeaders.socket.write("POST /v3/");
  client.send("kv/put", `{"value":"${largeValue}`);
  await until(() => server.memory.uploads.bytes > largeValue.length);
  await assert.rejects(client.head());
  await assert.rejects(slowHeaders.head());
});

test("a JSON gateway call gets status 429 if the node's memory budget has no room for it", async (t) => {
  await using server = await listen();
  using client = server.connect();
  t.mock.method(server.memory.streams, "tryReserve", () => false);
  assert.equal((await client.send("kv/put", { key }).response()).status, 429);
});

test("pipelined requests run in order, up to a limit", async () => {
  await using server = await listen();
  using client = server.connect();
  const put = { key, value: largeValue };
  client.send("kv/put", put).send("kv/range", range).send("kv/put", put);
  await client.response();
  assert.partialDeepStrictEqual(JSON.parse((await client.response()).text).kvs, [put]);
  assert.equal((await client.response()).status, 200);
  await client.send("watch", { create_request: range }).head();
  await client.chunk();
  for (let count = 0; count <= PIPELINED_MAX; count += 1) client.send("GET /version");
  await assert.rejects(client.chunk());
});

test("each watch response is sent as one HTTP chunk, even if its revision is too large to buffer at once", async () => {
  await using server = await listen();
  using watcher = server.connect();
  using writer = server.connect();
  await watcher.send("watch", { create_request: { ...range, prev_kv: true } }).head();
  await watcher.chunk();
  const events = async () => JSON.parse(await watcher.chunk()).result.events;
  for (let count = 0; count < 12; count += 1) {
    await writer.call("kv/put", { key: base64(`a${count}`), value: largeValue });
    assert.equal((await events())[0].kv.value, largeValue);
  }
  await writer.call("kv/deleterange", range);
  // Wait until the node buffers watch events, which it does because the client isn't reading.
  await until(() => server.memory.watches.bytes > 0);
  assert.equal((await events()).length, 12);
});

test("a streaming response doesn't use chunked encoding for HTTP/1.0 clients, such as nginx by default", async () => {
  await using server = await listen();
  using client = server.connect();
  const headers = `authorization: ${server.bearer()}\r\ncontent-length: 8`;
  client.socket.write(`POST /v3/lease/keepalive HTTP/1.0\r\n${headers}\r\n\r\n{"ID":7}`);
  assert.match(await text(client.socket), /\r\n\r\n\{"result":.*"ID":"7"\}\}\n$/);
});

test("a client that disconnects leaves the queue of a lock", async () => {
  await using server = await listen();
  using holder = server.connect();
  using waiter = server.connect();
  await holder.call("lock/lock", { name: key });
  waiter.send("lock/lock", { name: key });
  while ((await holder.call("kv/range", range)).count !== "2");
  waiter.socket.destroy();
  while ((await holder.call("kv/range", range)).count !== "1");
});

test("a shutdown ends streams, finishes requests and closes idle connections", async () => {
  await using server = await listen(["--timeouts.shutdownGraceMs=3600000"]);
  using watcher = server.connect();
  using idle = server.connect();
  using busy = server.connect();
  await watcher.send("watch", { create_request: range }).head();
  await watcher.chunk();
  for (const client of [idle, busy]) await client.call("GET /version");
  const closed = Promise.all([server.close(), once(idle.socket, "close")]);
  const { status, headers } = await busy.send("kv/put", { key }).response();
  assert.deepEqual([status, headers["connection"]], [200, "close"]);
  assert.equal(JSON.parse(await watcher.chunk()).error.grpc_code, 14);
  assert.equal(await watcher.chunk(), "");
  await closed;
});

test("a removed node fails its probes, closes its connections and accepts no more", async () => {
  await using server = await listen();
  using client = server.connect();
  assert.equal((await client.call("GET /health")).health, "true");
  server.node.phaseNow = "removed";
  assert.deepEqual(await client.call("GET /health"), { health: "false", reason: "REMOVED" });
  const { status, headers } = await client.send("kv/range", range).response();
  assert.deepEqual([status, headers["connection"]], [503, "close"]);
  using late = server.connect();
  await assert.rejects(late.call("GET /version"));
});

test("a user that is added with a bcrypt hash can log in, unless the hash costs too much", async () => {
  await using server = await listen([]);
  using admin = new GatewayClient(server.address, { authorization: server.bearer() });
  const add = (cost: string) => {
    const hash = `$2a$${cost}$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW`;
    return admin.send("auth/user/add", { name: "app", hashedPassword: btoa(hash) }).response();
  };
  for (const cost of ["03", "13", "31"]) assert.equal((await add(cost)).status, 400);
  assert.equal((await add("05")).status, 200);
  using app = server.connect();
  const login = await app.call("auth/authenticate", { name: "app", password: "U*U" });
  assert.ok(login.token, JSON.stringify(login));
});

test("lease renewals alone keep a login valid, since Patroni sends nothing else", async (t) => {
  using directory = makeDirectory();
  const { password, hash } = await generatePassword();
  const grants = [{ prefix: "a", verbs: ["read", "write"] }];
  const file = JSON.stringify({
    policies: [{ name: "all", match: { iss: "kvcluster-users" }, grants }],
  });
  await using server = await listen([`--auth.policiesFile=${directory.write("policies", file)}`]);
  using admin = new GatewayClient(server.address, { authorization: server.bearer() });
  await admin.call("auth/user/add", { name: "app", hashedPassword: btoa(hash) });
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  using other = server.connect();
  const { token } = await other.call("auth/authenticate", { name: "app", password });
  const headers = { authorization: token, "user-agent": "Patroni/3.0.2" };
  using patroni = new GatewayClient(server.address, headers);
  const statusOf = async (route: string) => (await patroni.send(route, range).response()).status;
  const { loginLifetimeMs } = server.config.auth;
  for (const route of ["lease/keepalive", "lease/keepalive", "kv/range"]) {
    t.mock.timers.tick(loginLifetimeMs);
    assert.equal(await statusOf(route), 200);
  }
  t.mock.timers.tick(2 * loginLifetimeMs);
  assert.equal(await statusOf("lease/keepalive"), 401);
});
