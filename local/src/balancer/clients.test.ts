/** Tests the balancer with ordinary HTTP clients, which don't retry. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { closeAfterUpload } from "@kvcluster/protocol";
import {
  type Backend,
  reject,
  respondOk,
  startBackend,
  until,
} from "../../../client/testing/http/backend.ts";
import { lead, startBalancer, startPair } from "../../testing/balancer.ts";
import type { Balancer } from "./balancer.ts";
import { upstreamConnections } from "./settings.ts";

function healthOf(balancer: Balancer, { url }: Backend): string | undefined {
  return balancer.status().nodes.find((node) => node.url === url)?.health;
}

test("the balancer lets a request in flight finish on a node that has stopped accepting connections", async () => {
  // Allow many health check timeouts, so a busy machine can't make the node seem unresponsive.
  const { a, b, balancer } = await startPair({ silentChecksMax: 1_000 });
  lead(a, [a, b]);
  await until("a leads", () => balancer.status().leader === a.url);
  const { promise: finished, resolve: finish } = Promise.withResolvers<void>();
  a.behaviour = (...exchange) => void finished.then(() => respondOk(...exchange));
  const write = fetch(`${balancer.address}/v1/kv/k`, { method: "PUT", body: "1" });
  await a.gotRequests(1);
  a.server.close();
  a.server.closeIdleConnections();
  await until("a is seen going", () => healthOf(balancer, a) === "unreachable");
  finish();
  assert.equal(await (await write).text(), "PUT /v1/kv/k 1");
});

test("the balancer stops using a node that is shutting down as soon as one of its responses has Connection: close", async () => {
  const { a, b, balancer } = await startPair({ checkIntervalMs: 60_000, checkTimeoutMs: 60_000 });
  a.readiness = "unready";
  a.behaviour = (request, response, body) => {
    response.setHeader("connection", "close");
    respondOk(request, response, body);
  };
  const get = async (): Promise<string> => (await fetch(`${balancer.address}/v1/kv/k`)).text();
  while (a.received.length === 0) await get();
  await until("a is left alone", () => healthOf(balancer, a) === "unready");
  const before = b.received.length;
  for (let i = 0; i < 10; i += 1) await get();
  assert.deepEqual([a.received.length, b.received.length], [1, before + 10]);
});

test("the balancer stops sending writes to a leader as soon as it misses one health check", async () => {
  const { a, b, balancer } = await startPair({ silentChecksMax: 1_000 });
  lead(a, [a, b]);
  await until("a leads", () => balancer.status().leader === a.url);
  a.readiness = "silent";
  await until("a missed a check", () => healthOf(balancer, a) === "unready");
  await fetch(`${balancer.address}/v1/kv/k`, { method: "PUT" });
  assert.deepEqual([a.received, b.received], [[], ["PUT /v1/kv/k"]]);
  a.readiness = "ready";
  await until("a is back", () => healthOf(balancer, a) === "ready");
});

test("a node whose connections are all in use isn't mistaken for an unresponsive one", async () => {
  const a = await startBackend("a");
  const { promise: finished, resolve: finish } = Promise.withResolvers<void>();
  a.behaviour = (...exchange) => void finished.then(() => respondOk(...exchange));
  const balancer = await startBalancer([a], { checkTimeoutMs: 1_000, silentChecksMax: 1 });
  const count = upstreamConnections.connectionsPerEndpointMax;
  const responses: Promise<Response>[] = [];
  while (responses.length < count) {
    // Requests are sent in groups, because a busy machine would be slow to accept all at once.
    for (let i = 0; i < 64; i += 1) responses.push(fetch(`${balancer.address}/v1/kv/k`));
    await a.gotRequests(responses.length);
  }
  const before = a.checks;
  await until("it was checked again", () => a.checks > before + 2);
  assert.equal(healthOf(balancer, a), "ready");
  finish();
  for (const response of await Promise.all(responses)) assert.equal(response.status, 200);
});

test("HEAD is retried on another node whenever GET would be", async () => {
  const { a, b, balancer } = await startPair();
  a.behaviour = reject("OVERLOADED");
  b.behaviour = respondOk;
  for (let i = 0; i < 10; i += 1) {
    const response = await fetch(`${balancer.address}/v1/kv/k`, { method: "HEAD" });
    assert.equal(response.status, 200);
  }
  assert.ok(a.received.length > 0);
});

test("writes that a client pipelines reach the nodes one after the other", async () => {
  const { a, b, balancer } = await startPair();
  const finish: (() => void)[] = [];
  for (const node of [a, b]) {
    node.behaviour = (...exchange) => void finish.push(() => respondOk(...exchange));
  }
  const { hostname, port } = new URL(balancer.address);
  const socket = connect(Number(port), hostname).setEncoding("latin1");
  const put = (body: string): string =>
    `PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
  let received = "";
  socket.on("data", (text) => {
    received += String(text);
  });
  socket.write(put("1") + put("22"));
  await until("the first arrived", () => finish.length === 1);
  const { requests } = balancer.status().totals;
  await until("the second arrived too", () => requests === 2);
  assert.equal(a.received.length + b.received.length, 1);
  finish[0]?.();
  await until("the second was passed on", () => finish.length === 2);
  finish[1]?.();
  await until("both have a response", () => /k 1.*k 2/s.test(received));
  socket.destroy();
});

test("pipelined requests count toward the limit of pending requests", async () => {
  const a = await startBackend("a");
  a.behaviour = () => undefined;
  const balancer = await startBalancer([a], { requestsMax: 10 });
  const { hostname, port } = new URL(balancer.address);
  const socket = connect(Number(port), hostname);
  socket.write("GET /v1/kv/k HTTP/1.1\r\nHost: x\r\n\r\n".repeat(50));
  await until("all arrived", () => balancer.status().totals.requests === 50);
  assert.equal(balancer.status().totals.rejectedOverloaded, 40);
  assert.equal(balancer.status().requestsUnderWay, 10);
  socket.destroy();
  await until("they are forgotten", () => balancer.status().requestsUnderWay === 0);
});

test("a client that sends a rejected upload to its end learns why it was rejected", async () => {
  const a = await startBackend("a");
  const balancer = await startBalancer([a], { checkIntervalMs: 60_000 });
  a.server.removeAllListeners("request").on("request", (request, response) => {
    closeAfterUpload(request);
    response.writeHead(413, { connection: "close", "content-length": 3 }).end("no!");
  });
  const { hostname, port } = new URL(balancer.address);
  const socket = connect(Number(port), hostname).setEncoding("latin1");
  socket.pause();
  const length = 8_000_000;
  socket.write(`PUT /v1/kv/k HTTP/1.1\r\nHost: x\r\nContent-Length: ${length}\r\n\r\n`);
  if (!socket.write(Buffer.alloc(length))) await once(socket, "drain");
  let received = "";
  for await (const text of socket) received += String(text);
  assert.match(received, /^HTTP\/1\.1 413 /);
});
