import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { until } from "../../../../testing/api/http/api.ts";
import { HOST, type Listening, listen, type Wire } from "../../../../testing/api/http/wire.ts";

/** Flags for timeouts so long that no deadline expires, however busy this machine is. */
const patient = ["--timeouts.requestDefaultMs=60000", "--timeouts.requestMaxMs=60000"];

interface Rest {
  readonly body?: string;
  readonly field?: string;
}

/** Formats a request as text. Its ID is fixed, so that equal requests get equal responses. */
function write(auth: string, line: string, { body, field }: Rest = {}): string {
  const length = body === undefined ? [] : [`Content-Length: ${body.length}`];
  const more = field === undefined ? length : [...length, field];
  const head = [`${line} HTTP/1.1`, HOST, auth, "X-Request-Id: test", ...more];
  return `${head.join("\r\n")}\r\n\r\n${body ?? ""}`;
}

function json(body: object): Rest {
  return {
    body: JSON.stringify(body),
    field: "Content-Type: application/json",
  };
}

const getOfA = { type: "get", key: "a" };
const getOfLarge = { type: "get", key: "large" };
const putOfA = { type: "put", key: "a", value: "MQ==" };

const last = `GET /livez HTTP/1.1\r\n${HOST}\r\nX-Request-Id: last\r\nConnection: close\r\n\r\n`;

/** Opens a connection that node:http serves, by sending a probe, which the fast path hands over. */
async function openWithNode(on: Listening): Promise<Wire> {
  const wire = await on.open();
  wire.send("GET /livez HTTP/1.1", HOST);
  await wire.until(1);
  wire.received = "";
  return wire;
}

/** Returns all responses until the connection ends, without their Date values. */
async function responsesOn(wire: Wire): Promise<string> {
  wire.socket.write(last);
  await wire.untilClosed();
  return wire.received.replaceAll(/^Date: .*$/gm, "Date");
}

/** Waits a few turns of the event loop, until the server has read what was sent. */
async function arrival(): Promise<void> {
  for (let turn = 0; turn < 20; turn += 1) await setImmediate();
}

test("the fast path's responses are byte for byte the same as those of node:http", async () => {
  const flags = ["--limits.valueBytesMax=200000", "--limits.keyBytesMax=64", ...patient];
  await using plain = await listen(...flags);
  await using other = await listen(...flags);
  const large = "v".repeat(60_000);
  const requests: readonly ((auth: string) => string)[] = [
    (auth) => write(auth, "PUT /v1/kv/a", { body: "1" }),
    (auth) => write(auth, "PUT /v1/kv/a", { body: "" }),
    (auth) =>
      write(auth, "PUT /v1/kv/a?timeout=1000", { body: "3", field: "Content-Type: text/plain" }),
    (auth) => write(auth, "PUT /v1/kv/a", { body: "4", field: "If-None-Match: *" }),
    (auth) => write(auth, "PUT /v1/kv/a", { body: "5", field: "Content-Encoding: gzip" }),
    (auth) => write(auth, `PUT /v1/kv/${"a".repeat(65)}`, { body: "6" }),
    (auth) => write(auth, "PUT /v1/kv/%FF", { body: "\x00\xff\r\n\r\n" }),
    (auth) => write(auth, "PUT /v1/kv/large", { body: large }),
    (auth) => write(auth, "GET /v1/kv/a"),
    (auth) => write(auth, "GET /v1/kv/%ff"),
    (auth) => write(auth, "GET /v1/kv/large"),
    (auth) => write(auth, "GET /v1/kv/a", { field: "If-None-Match: *" }),
    (auth) => write(auth, "GET /v1/kv/a", { field: 'If-Match: "9"' }),
    (auth) => write(auth, "GET /v1/kv/a?consistency=stale"),
    (auth) => write(auth, "GET /v1/kv/a?nonsense=%C3%A9"),
    (auth) => write(auth, "GET /v1/kv/none"),
    (auth) => write(auth, "GET /v1/kv/"),
    (auth) => write(auth, "POST /v1/txn", json({ success: [{ ...putOfA, returnPrevious: true }] })),
    (auth) => write(auth, "POST /v1/txn?timeout=9999", json({ success: [getOfA, putOfA] })),
    (auth) => write(auth, "POST /v1/txn", json({ success: [putOfA, putOfA] })),
    (auth) => write(auth, "POST /v1/txn", json({ success: [{ ...putOfA, value: "?" }] })),
    // This transaction's response is sent in several pieces.
    (auth) => write(auth, "POST /v1/txn", json({ success: Array(6).fill(getOfLarge) })),
    (auth) => write(auth, "POST /v1/txn", json({ success: [] })),
    (auth) => write(auth, "POST /v1/txn", { body: "{", field: "Content-Type: application/json" }),
    (auth) => write(auth, "POST /v1/txn", { body: "{}" }),
    (auth) => write(auth, "POST /v1/txn", { body: "" }),
    (auth) => write(auth, "POST /v1/txn?nonsense=1", json({ success: [putOfA] })),
    (auth) => write(auth, "POST /v1/batch", json({ operations: [putOfA] })),
    () => write("X-A: b", "POST /v1/txn", json({ success: [putOfA] })),
    () => write("X-A: b", "GET /v1/kv/a"),
    () => write("Authorization: Bearer a.b.c", "PUT /v1/kv/a", { body: "7" }),
  ];
  await using fast = await plain.open();
  await using slow = await openWithNode(other);
  for (const [n, request] of requests.entries()) {
    fast.socket.write(request(plain.auth), "latin1");
    slow.socket.write(request(other.auth), "latin1");
    await Promise.all([fast.until(n + 1), slow.until(n + 1)]);
  }
  assert.equal(await responsesOn(fast), await responsesOn(slow));
  assert.deepEqual(plain.api.finished, other.api.finished.slice(1), "metrics");
});

test("wherever a stream of requests is split, the fast path responds like node:http", async () => {
  await using on = await listen(...patient);
  await on.api.send({ method: "PUT", url: "/v1/kv/a", payload: "value" });
  // The puts are rejected and change nothing, so all connections can run concurrently.
  const rejected = { body: "1", field: "If-None-Match: *" };
  const text =
    write(on.auth, "PUT /v1/kv/a", rejected) +
    write(on.auth, "GET /v1/kv/a") +
    write(on.auth, "PUT /v1/kv/a", rejected);
  const slow = await openWithNode(on);
  slow.socket.write(text);
  const expected = await responsesOn(slow);
  assert.deepEqual(slow.statuses, [412, 200, 412, 200]);
  // Split the text at every position, except inside a token.
  const cuts = Array.from(text.matchAll(/Bearer \S+|./gs), async ({ index }) => {
    const fast = await on.open();
    fast.socket.write(text.slice(0, index));
    await arrival();
    fast.socket.write(text.slice(index));
    assert.equal(await responsesOn(fast), expected, `cut at ${index}`);
  });
  assert.ok(cuts.length > 200);
  await Promise.all(cuts);
});

test("pipelined requests are served in order, and the time that they spend queued counts against their deadlines", async () => {
  await using on = await listen();
  const { memory } = on.api.node;
  const { promise, resolve } = Promise.withResolvers<void>();
  memory.gate = promise;
  await using wire = await on.open();
  wire.socket.write(write(on.auth, "PUT /v1/kv/a", { body: "1" }));
  await until(() => memory.waiting === 1);
  wire.socket.write(write(on.auth, "PUT /v1/kv/b", { body: "1", field: "X-KV-Timeout-Ms: 50" }));
  wire.socket.write(write(on.auth, "PUT /v1/kv/c", { body: "1" }));
  await arrival();
  const arrivedMs = performance.now();
  await until(() => performance.now() > arrivedMs + 100);
  assert.ok(on.api.server.uploadBytes > 500, "it takes memory");
  resolve();
  await wire.until(3);
  assert.equal(on.api.server.uploadBytes, 0);
  assert.match(wire.received, /201 Created.*"code":"DEADLINE_EXCEEDED".*201 Created/s);
  assert.equal(memory.proposals, 2);
});

test("a client that pipelines too many bytes gets Connection: close", async () => {
  await using on = await listen();
  const { memory } = on.api.node;
  const { promise, resolve } = Promise.withResolvers<void>();
  memory.gate = promise;
  await using wire = await on.open();
  wire.socket.write(write(on.auth, "PUT /v1/kv/a", { body: "1" }));
  await until(() => memory.waiting === 1);
  await new Promise<void>((sent) => {
    wire.socket.write(write(on.auth, "PUT /v1/kv/b", { body: "1" }).repeat(2_000), () => sent());
  });
  await arrival();
  resolve();
  await wire.untilClosed();
  assert.deepEqual(wire.statuses, [201]);
  assert.match(wire.received, /connection: close/i);
  assert.equal(memory.proposals, 1);
});

test("pipelined bytes count against the memory budget for uploads", async () => {
  const bytesMax = 8_000_000;
  await using on = await listen(`--limits.memoryBudgetBytes=${3 * bytesMax}`, ...patient);
  const { memory } = on.api.node;
  const { promise, resolve } = Promise.withResolvers<void>();
  memory.gate = promise;
  const wires = await Promise.all(Array.from({ length: 100 }, () => on.open()));
  for (const wire of wires) wire.socket.write(write(on.auth, "PUT /v1/kv/a", { body: "1" }));
  await until(() => memory.waiting === wires.length);
  const ahead = write(on.auth, "PUT /v1/kv/b", { body: "1".repeat(100_000) });
  await Promise.all(
    wires.map((wire) => new Promise<void>((sent) => wire.socket.write(ahead, () => sent()))),
  );
  await arrival();
  assert.ok(on.api.server.uploadBytes <= bytesMax);
  resolve();
  await until(() => wires.every((wire) => wire.closed || wire.statuses.length === 2));
  const ended = wires.filter((wire) => wire.closed);
  assert.ok(ended.length > 0 && ended.length < wires.length, `${ended.length} connections ended`);
  for (const wire of ended) assert.match(wire.received, /connection: close/i);
  for (const wire of wires) wire.socket.destroy();
  assert.equal(on.api.server.uploadBytes, 0);
});

test("a client that sends nothing gets a timeout error", async () => {
  await using on = await listen("--timeouts.headersMs=100");
  await using wire = await on.open();
  await wire.untilClosed();
  assert.match(wire.received, /^HTTP\/1\.1 408 .*"code":"REQUEST_TIMEOUT"/s);
});
