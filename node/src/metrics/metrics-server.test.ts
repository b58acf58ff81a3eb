import assert from "node:assert/strict";
import { connect } from "node:net";
import { test } from "node:test";
import { leaderStatus, makeSources, parseExposition } from "../../testing/metrics/metrics.ts";
import { Metrics } from "./metrics.ts";
import {
  type MetricsServer,
  type MetricsServerOptions,
  startMetricsServer,
} from "./metrics-server.ts";

const health: MetricsServerOptions["health"] = {
  check: (path, verbose) => ({
    status: path === "/readyz" ? 503 : 200,
    body: JSON.stringify({ path, verbose }),
  }),
};

interface Running extends AsyncDisposable {
  readonly server: MetricsServer;
  readonly errors: Error[];
  readonly url: string;
}

async function start(render?: () => Promise<string>): Promise<Running> {
  const metrics = new Metrics(makeSources(() => leaderStatus));
  const errors: Error[] = [];
  const server = await startMetricsServer({
    host: "127.0.0.1",
    port: 0,
    page: { contentType: metrics.contentType, render: render ?? (() => metrics.render()) },
    health,
    onError: (error) => errors.push(error),
  });
  const url = `http://127.0.0.1:${server.port}`;
  return { server, errors, url, [Symbol.asyncDispose]: () => server.close() };
}

test("/metrics is served with its content type, and without a body for HEAD", async () => {
  await using running = await start();
  const response = await fetch(`${running.url}/metrics`);
  assert.equal(response.status, 200);
  assert.match(response.headers.get("content-type") ?? "", /^text\/plain; version=0\.0\.4/);
  assert.ok(parseExposition(await response.text()).has("kvcluster_keys"));
  const head = await fetch(`${running.url}/metrics`, { method: "HEAD" });
  assert.equal(await head.text(), "");
  assert.ok(Number(head.headers.get("content-length")) > 1000);
});

test("the health check endpoints respond with the status that the node reports", async () => {
  await using running = await start();
  const live = await fetch(`${running.url}/livez?verbose`);
  assert.deepEqual([live.status, await live.json()], [200, { path: "/livez", verbose: true }]);
  const ready = await fetch(`${running.url}/readyz`);
  assert.deepEqual([ready.status, await ready.json()], [503, { path: "/readyz", verbose: false }]);
});

test("the metrics port rejects other paths and methods, and closes the connection if a request has a body", async () => {
  await using running = await start();
  assert.equal((await fetch(`${running.url}/v1/kv/a`)).status, 404);
  assert.equal((await fetch(`${running.url}/metrics/`)).status, 404);
  const post = await fetch(`${running.url}/metrics`, { method: "POST", body: "x" });
  assert.equal(post.status, 405);
  assert.equal(post.headers.get("allow"), "GET, HEAD");
  assert.equal(post.headers.get("connection"), "close");
});

test("a failure to render the metrics returns 500, and its cause is only logged", async () => {
  await using running = await start(() => Promise.reject(new Error("disk on fire")));
  const response = await fetch(`${running.url}/metrics`);
  assert.equal(response.status, 500);
  assert.doesNotMatch(await response.text(), /fire/);
  assert.match(String(running.errors[0]?.cause), /disk on fire/);
});

test("the metrics server fails to start if its port is in use", async () => {
  await using running = await start();
  const again = startMetricsServer({
    host: "127.0.0.1",
    port: running.server.port,
    page: { contentType: "text/plain", render: () => Promise.resolve("") },
    health,
    onError: () => {},
  });
  await assert.rejects(again, /EADDRINUSE/);
});

test("closing the metrics server doesn't wait for idle connections", async () => {
  const running = await start();
  const socket = connect(running.server.port, "127.0.0.1");
  const closed = new Promise((resolve) => socket.once("close", resolve));
  await new Promise((resolve) => socket.once("connect", resolve));
  socket.on("error", () => {});
  await running.server.close();
  await closed;
});
