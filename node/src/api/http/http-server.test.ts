import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { useLoopClock } from "../../../../tests/loop-clock.test-kit.ts";
import { until } from "../../../testing/api/http/api.ts";
import { HOST, listen, listenSecurely, Wire } from "../../../testing/api/http/wire.ts";

test("requests pipelined on one connection get their responses in order", async () => {
  await using on = await listen();
  await using wire = await on.open();
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 1");
  wire.socket.write("1");
  wire.send("GET /v1/kv/a HTTP/1.1", HOST, on.auth).send("GET /v1/kv/b HTTP/1.1", HOST, on.auth);
  await wire.until(3);
  assert.deepEqual(wire.statuses, [201, 200, 404]);
  assert.equal(wire.closed, false);
});

test("a chunked body is stored as a value, and an absolute-form request target is accepted", async () => {
  await using on = await listen();
  await using wire = await on.open();
  wire.send("PUT http://any.host/v1/kv/a HTTP/1.1", HOST, on.auth, "Transfer-Encoding: chunked");
  wire.socket.write("3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n");
  wire.send("GET /v1/kv/a HTTP/1.1", HOST, on.auth);
  await wire.until(2);
  assert.match(wire.received, /abcde$/);
});

test("a write of HTTP/1.0 without a length is rejected instead of storing nothing", async () => {
  await using on = await listen();
  await using wire = await on.open();
  wire.send("PUT /v1/kv/a HTTP/1.0", on.auth).socket.write("value");
  await wire.until(1);
  assert.deepEqual(wire.statuses, [400]);
  assert.equal(on.api.node.memory.proposals, 0);
});

test("bytes that aren't HTTP get a problem document, and the connection is closed", async () => {
  await using on = await listen();
  for (const bytes of ["hello", "GET / HTTP/9.9", "FOO /v1/kv/a HTTP/1.1", "GET /a b HTTP/1.1"]) {
    await using wire = await on.open();
    wire.send(bytes, HOST);
    await wire.untilClosed();
    assert.deepEqual(wire.statuses, [400], bytes);
    assert.match(wire.received, /application\/problem\+json/);
    assert.match(wire.received, /"code":"BAD_REQUEST"/);
  }
});

test("headers above the size limit get HEADERS_TOO_LARGE", async () => {
  await using on = await listen();
  await using wire = await on.open();
  wire.send("GET /livez HTTP/1.1", HOST, `X-Filler: ${"a".repeat(40_000)}`);
  await wire.untilClosed();
  assert.deepEqual(wire.statuses, [431]);
  assert.match(wire.received, /"code":"HEADERS_TOO_LARGE"/);
});

test("headers that arrive too slowly get REQUEST_TIMEOUT", async () => {
  await using on = await listen("--timeouts.headersMs=100");
  await using wire = await on.open();
  wire.socket.write("GET /livez HTTP/1.1\r\nX-");
  await wire.untilClosed();
  assert.deepEqual(wire.statuses, [408]);
  assert.match(wire.received, /"code":"REQUEST_TIMEOUT"/);
});

test("a body that arrives too slowly gets REQUEST_TIMEOUT, and nothing is written", async () => {
  await using on = await listen("--timeouts.headersMs=100", "--timeouts.bodyMs=200");
  await using wire = await on.open();
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 10");
  wire.socket.write("12345");
  await wire.untilClosed();
  assert.deepEqual(wire.statuses, [408]);
  assert.equal(on.api.node.memory.proposals, 0);
  await until(() => on.api.server.inFlight === 0);
});

for (const [name, start] of Object.entries({ TCP: listen, TLS: listenSecurely })) {
  test(`over ${name}, a PUT that got a 408 isn't applied if its remaining bytes arrive afterwards`, async () => {
    // The limit for headers also applies to the TLS handshake, which must finish.
    await using on = await start("--timeouts.headersMs=800", "--timeouts.bodyMs=800");
    const request = ["PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 2", "", "12"].join(
      "\r\n",
    );
    for (const sent of [0, 10, request.length - 1]) {
      await using wire = await on.open();
      wire.socket.once("data", () => wire.socket.write(request.slice(sent)));
      wire.socket.write(request.slice(0, sent));
      await wire.untilClosed();
      assert.deepEqual(wire.statuses, [408]);
      await using later = await on.open();
      await later.send("GET /v1/kv/a HTTP/1.1", HOST, on.auth).until(1);
      assert.equal(on.api.node.memory.proposals, 0, `after ${sent} bytes`);
    }
  });
}

test("an Expect header other than 100-continue gets EXPECTATION_FAILED", async () => {
  await using on = await listen();
  await using wire = await on.open();
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Expect: a miracle", "Content-Length: 0");
  await wire.until(1);
  assert.deepEqual(wire.statuses, [417]);
  assert.match(wire.received, /"code":"EXPECTATION_FAILED"/);
  await using patient = await on.open();
  patient.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Expect: 100-continue", "Content-Length: 1");
  await patient.until(1);
  patient.socket.write("x");
  await patient.until(2);
  assert.deepEqual(patient.statuses, [100, 201]);
});

test("an oversized value is rejected by its Content-Length or, in a chunked upload, once it passes the limit", async () => {
  await using on = await listen("--limits.valueBytesMax=10");
  await using declared = await on.open();
  declared.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 999999999");
  await declared.until(1);
  assert.deepEqual(declared.statuses, [413]);
  assert.match(declared.received, /connection: close/i);
  await declared.untilClosed();
  await using chunked = await on.open();
  chunked.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Transfer-Encoding: chunked");
  chunked.socket.write(`8\r\n12345678\r\n8\r\n12345678\r\n`);
  await chunked.until(1);
  assert.match(chunked.received, /"code":"VALUE_TOO_LARGE"/);
  assert.equal(on.api.node.memory.proposals, 0);
});

test("a request without a token is rejected before its body is read", async () => {
  await using on = await listen();
  await using wire = await on.open();
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, "Content-Length: 1000000");
  await wire.until(1);
  assert.deepEqual(wire.statuses, [401]);
  assert.match(wire.received, /www-authenticate: Bearer/i);
  await wire.untilClosed();
});

test("compressed transfer codings are rejected", async () => {
  await using on = await listen();
  await using wire = await on.open();
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Transfer-Encoding: gzip, chunked");
  wire.socket.write("0\r\n\r\n");
  await wire.until(1);
  assert.deepEqual(wire.statuses, [415]);
});

test("a client that disconnects during its upload leaves no state behind", async () => {
  await using on = await listen();
  const wire = await on.open();
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 100");
  wire.socket.write("half");
  await until(() => on.api.server.inFlight === 1);
  wire.socket.destroy();
  await until(() => on.api.server.inFlight === 0);
  assert.equal(on.api.node.memory.proposals, 0);
});

test("a request whose client disconnects isn't counted as a timeout", async () => {
  await using on = await listen();
  const { promise, resolve } = Promise.withResolvers<void>();
  on.api.node.memory.gate = promise;
  const accepted = once(on.api.server.app.server, "connection");
  const wire = await on.open();
  const [socket] = await accepted;
  wire.send("GET /v1/kv?prefix=a HTTP/1.1", HOST, on.auth);
  await until(() => on.api.node.memory.barriers === 1);
  wire.socket.resetAndDestroy();
  await new Promise((closed) => socket.once("close", closed));
  resolve();
  await until(() => on.api.server.inFlight === 0);
  assert.equal(on.api.finished.at(-1), "CANCELED");
});

test("requests beyond the in-flight limit get OVERLOADED, but health probes don't", async () => {
  await using on = await listen("--limits.requestsInFlightMax=1");
  const { promise, resolve } = Promise.withResolvers<void>();
  on.api.node.memory.gate = promise;
  await using first = await on.open();
  first.send("GET /v1/kv/a HTTP/1.1", HOST, on.auth);
  await until(() => on.api.node.memory.barriers === 1);
  await using second = await on.open();
  second.send("GET /v1/kv/a HTTP/1.1", HOST, on.auth).send("GET /livez HTTP/1.1", HOST);
  await second.until(2);
  assert.deepEqual(second.statuses, [503, 200]);
  assert.match(second.received, /"code":"OVERLOADED"/);
  resolve();
  await first.until(1);
  assert.deepEqual(first.statuses, [404]);
});

test("at the connection limit, anonymous connections are evicted before authenticated ones", async () => {
  for (const start of [listen, listenSecurely]) {
    await using on = await start("--limits.connectionsMax=1");
    await using client = await on.open();
    await client.send("GET /v1/kv/a HTTP/1.1", HOST, on.auth).until(1);
    await using stranger = await on.open();
    await stranger.send("GET /livez HTTP/1.1", HOST).until(1);
    await using next = await on.open();
    await stranger.untilClosed();
    await client.send("GET /v1/kv/a HTTP/1.1", HOST, on.auth).until(2);
    await next.send("GET /v1/kv/a HTTP/1.1", HOST, on.auth).until(1);
    await client.untilClosed();
  }
});

test("a draining node still serves, but makes its clients reconnect", async () => {
  await using on = await listen();
  await using idle = await on.open();
  on.api.node.phaseNow = "draining";
  await idle.untilClosed();
  await using busy = await on.open();
  busy.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 1");
  busy.socket.write("1");
  await busy.untilClosed();
  assert.deepEqual(busy.statuses, [201]);
  assert.match(busy.received, /connection: close/i);
});

test("a closing server serves its open connections, and accepts no new ones", async () => {
  useLoopClock();
  await using on = await listen();
  const { promise, resolve } = Promise.withResolvers<void>();
  on.api.node.memory.gate = promise;
  await using busy = await on.open();
  busy.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 1");
  busy.socket.write("1");
  await until(() => on.api.server.inFlight === 1);
  await using idle = await on.open();
  idle.send("GET /livez HTTP/1.1", HOST);
  await idle.until(1);
  await using late = await on.open();
  late.socket.write(`GET /v1/kv/a HTTP/1.1\r\n${HOST}\r\n`);
  const closed = on.api.server.close();
  await idle.untilClosed();
  await assert.rejects(Wire.open(on.address), { code: "ECONNREFUSED" });
  resolve();
  await busy.until(1);
  assert.deepEqual(busy.statuses, [201]);
  assert.match(busy.received, /connection: close/i);
  await late.untilClosed();
  await closed;
});

test("shutdown notifies a client before closing its connection", async () => {
  await using on = await listen();
  await using wire = await on.open();
  wire.send("GET /livez HTTP/1.1", HOST);
  await wire.until(1);
  const closed = on.api.server.close();
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 0");
  await wire.untilClosed();
  assert.deepEqual(wire.statuses, [200, 201]);
  assert.match(wire.received, /connection: close/i);
  await closed;
});

test("a closing server serves a client that pauses between its requests", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  await using on = await listen();
  await using wire = await on.open();
  wire.send("GET /livez HTTP/1.1", HOST);
  await wire.until(1);
  const closed = on.api.server.close();
  await until(() => !on.api.server.app.server.listening);
  t.mock.timers.tick(500);
  await setImmediate();
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 0");
  await wire.untilClosed();
  assert.deepEqual(wire.statuses, [200, 201]);
  assert.match(wire.received, /connection: close/i);
  await closed;
});

test("a closing server serves a request that arrived while the process was paused", async (t) => {
  t.mock.timers.enable({ apis: ["setInterval"] });
  await using on = await listen();
  await using wire = await on.open();
  wire.send("GET /livez HTTP/1.1", HOST);
  await wire.until(1);
  const closed = on.api.server.close();
  await setImmediate();
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 0");
  // The timer that closes idle connections fires before the request is read.
  t.mock.timers.tick(1_000);
  await wire.untilClosed();
  assert.deepEqual(wire.statuses, [200, 201]);
  await closed;
});

test("a closing server serves the connections in its accept queue", async () => {
  await using on = await listen();
  const clients = Array.from({ length: 10 }, async (_, n) => {
    await using wire = await on.open();
    wire.send(`PUT /v1/kv/${n} HTTP/1.1`, HOST, on.auth, "Content-Length: 0");
    await wire.untilClosed();
    return wire.statuses.join();
  });
  // Let the server accept some connections, so it closes while the rest are in its accept queue.
  await setImmediate();
  await on.api.server.close();
  assert.deepEqual(await Promise.all(clients), Array(10).fill("201"));
});

test("a closing server keeps accepting connections while clients are still arriving", async () => {
  useLoopClock();
  await using on = await listen();
  const closed = on.api.server.close();
  const noticedMs = performance.now() + 300;
  let connectedMs = performance.now();
  // Stop early after a long gap, as on a busy machine, since the server may have closed by then.
  while (performance.now() < Math.min(noticedMs, connectedMs + 100)) {
    connectedMs = performance.now();
    await using wire = await on.open();
    wire.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 0");
    await wire.untilClosed();
    assert.match(wire.statuses.join(), /^20[01]$/);
  }
  await closed;
  await assert.rejects(Wire.open(on.address), { code: "ECONNREFUSED" });
});

test("a closing server cuts the connections that are still busy after the grace period", async () => {
  await using on = await listen("--timeouts.shutdownGraceMs=50");
  const { promise, resolve } = Promise.withResolvers<void>();
  on.api.node.memory.gate = promise;
  await using stuck = await on.open();
  stuck.send("GET /v1/kv/a HTTP/1.1", HOST, on.auth);
  await until(() => on.api.server.inFlight === 1);
  await on.api.server.close();
  await stuck.untilClosed();
  assert.deepEqual(stuck.statuses, []);
  resolve();
});

test("a closing server doesn't wait for a connection that hasn't sent a whole request", async () => {
  useLoopClock();
  await using on = await listen("--timeouts.shutdownGraceMs=60000");
  await using silent = await on.open();
  await using half = await on.open();
  half.socket.write("GET /livez HTTP/1.1\r\nHos");
  await using other = await on.open();
  other.send("GET /livez HTTP/1.1", HOST);
  await other.until(1);
  const begin = performance.now();
  await on.api.server.close();
  assert.ok(performance.now() - begin < 10_000);
  await silent.untilClosed();
  await half.untilClosed();
});

test("a closing server lets a large response reach its slow reader", async () => {
  useLoopClock();
  await using on = await listen(
    "--limits.valueBytesMax=30000000",
    "--limits.bodyBytesMax=60000000",
    "--raft.uncommittedBytesMax=100000000",
  );
  const payload = Buffer.alloc(30_000_000, "x");
  await on.api.send({ method: "PUT", url: "/v1/kv/big", payload });
  await using slow = await on.open();
  slow.socket.pause();
  slow.send("GET /v1/kv/big HTTP/1.1", HOST, on.auth);
  await until(() => on.api.finished.length === 2);
  const closed = on.api.server.close();
  slow.socket.resume();
  await slow.untilClosed();
  assert.ok(
    slow.received.length > payload.length,
    `${slow.received.length} ${slow.received.slice(0, 200)}`,
  );
  await closed;
});

test("a backup is closed if its client disconnects, and too many backups get OVERLOADED", async () => {
  await using on = await listen("--limits.snapshotStreamsMax=1");
  const { api } = on;
  const payload = Buffer.alloc(1_000_000, 1);
  for (let i = 0; i < 20; i += 1) {
    await api.send({ method: "PUT", url: `/v1/kv/k${i}`, payload });
  }
  const wire = await on.open();
  wire.socket.pause();
  wire.send("GET /v1/maintenance/snapshot HTTP/1.1", HOST, on.auth);
  await until(() => api.node.openSnapshots === 1);
  const rejected = await api.send({ url: "/v1/maintenance/snapshot" });
  assert.equal(rejected.json().code, "OVERLOADED");
  wire.socket.destroy();
  await until(() => api.node.openSnapshots === 0 && api.server.inFlight === 0);
  const again = await api.send({ url: "/v1/maintenance/snapshot" });
  assert.equal(again.statusCode, 200);
});

test("thousands of pipelined requests end their connection before they're parsed", async () => {
  await using on = await listen();
  await using wire = await on.open();
  let requests = 0;
  on.api.server.app.server.on("request", () => {
    requests += 1;
  });
  wire.socket.write(`GET /v1/access HTTP/1.1\r\n${HOST}\r\n\r\n`.repeat(2000));
  await until(() => wire.closed);
  assert.ok(requests < 100, `${requests} requests`);
});
