import assert from "node:assert/strict";
import { test } from "node:test";
import { type Backend, reject, startBackend } from "../../../client/testing/http/backend.ts";
import { kv } from "../../testing/cli.ts";
import { statsOf } from "./bench.ts";

async function startStore(): Promise<{ node: Backend; env: NodeJS.ProcessEnv }> {
  const node = await startBackend("a");
  node.behaviour = ({ method, url = "" }, response) => {
    if (url === "/v1/leases") response.end('{"id":"7","ttlMs":60000}');
    else if (method === "PUT") response.end('{"revision":5,"created":true}');
    else if (method === "DELETE") response.end('{"revision":6,"deleted":1}');
    else {
      response.writeHead(200, { etag: '"1"', "x-kv-create-revision": "1", "x-kv-version": "1" });
      response.end("v");
    }
  };
  return { node, env: { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_TIMEOUT_MS: "20000" } };
}

test("each percentile is one of the measured latencies", () => {
  const latencies = Array.from({ length: 100 }, (_, i) => 100 - i);
  const stats = { requests: 100, perSecond: 50, p50Ms: 50, p99Ms: 99, maxMs: 100 };
  assert.deepEqual(statsOf(latencies, 2_000), stats);
  assert.equal(statsOf([], 0).p99Ms, 0);
});

test("kv bench stays within its limits and leaves no keys behind", async () => {
  const { node, env } = await startStore();
  const limits = [
    "--time",
    "1h",
    "--count",
    "50",
    "--bytes",
    "200",
    "--size",
    "10",
    "--clients",
    "4",
  ];
  const { code, out, err } = await kv(["bench", ...limits, "--json"], { env });
  assert.equal(code, 0, err);
  assert.match(err, /^This puts the load of 4 clients on http:/);
  const { put, get, valueBytes } = JSON.parse(out);
  assert.deepEqual([put.requests, get.requests, valueBytes], [20, 50, 10]);
  const puts = node.received.filter((line) => line.startsWith("PUT"));
  assert.ok(puts.every((line) => /^PUT \/v1\/kv\/kv-bench(%2F|\/)\w{16}.*lease=7/.test(line)));
  assert.equal(node.received.at(-1), "DELETE /v1/leases/7");
});

test("kv bench asks for confirmation, and cleans up after Ctrl-C and after a failure", async () => {
  const { node, env } = await startStore();
  const rejected = await kv(["bench"], { env, isTerminal: true, stdin: "n\n" });
  assert.match(rejected.err, /Continue\? \[y\/N\] .*nothing was changed/s);
  assert.deepEqual(node.received, []);

  const ended = kv(["bench", "--time", "1h", "--clients", "2"], { env });
  await node.gotRequests(10);
  process.emit("SIGINT");
  const { code, out, err } = await ended;
  assert.equal(code, 0, err);
  assert.match(out, /^put +\d+/m);
  assert.doesNotMatch(out, /^get/m);
  assert.equal(node.received.at(-1), "DELETE /v1/leases/7");

  const { behaviour } = node;
  const full = reject("STORAGE_FULL", { status: 507, retryable: false });
  node.behaviour = (request, ...rest) =>
    (request.method === "PUT" ? full : behaviour)(request, ...rest);
  assert.notEqual((await kv(["bench"], { env })).code, 0);
  assert.equal(node.received.at(-1), "DELETE /v1/leases/7");

  node.behaviour = (request, ...rest) =>
    (request.method === "POST" ? behaviour : full)(request, ...rest);
  assert.match((await kv(["bench"], { env })).err, /STORAGE_FULL/, "not how cleaning up failed");
});
