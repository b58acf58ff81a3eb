/** Tests slow responses and the deadlines that apply to them. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { type Backend, startBackend } from "../testing/http/backend.ts";
import { KVStoreClient } from "./client.ts";
import type { ClientLimits } from "./options.ts";

function open(nodes: readonly Backend[], limits: Partial<ClientLimits> = {}): KVStoreClient {
  const endpoints = nodes.map(({ url }) => url);
  const client = new KVStoreClient({ endpoints, auth: { token: "t" }, limits });
  after(() => client.close());
  return client;
}

test("a large value may take longer than the attempt timeout if its bytes keep arriving", async () => {
  const node = await startBackend("a");
  const pieces = 30;
  node.behaviour = (_request, response) => {
    response.writeHead(200, { etag: '"5"', "x-kv-create-revision": "4", "x-kv-version": "2" });
    const send = (left: number): void => {
      response.write("piece ");
      if (left === 1) response.end();
      else setTimeout(send, 100, left - 1);
    };
    send(pieces);
  };
  const limits = { readAttemptTimeoutMs: 2_000, timeoutMs: 60_000 };
  const entry = await open([node], limits).get("k");
  assert.equal(entry?.text(), "piece ".repeat(pieces));
  assert.equal(node.received.length, 1);
});

test("a read is retried on another node if the first stalls in the middle of a value", async () => {
  const [a, b] = [await startBackend("a"), await startBackend("b")];
  for (const node of [a, b]) {
    node.behaviour = (_request, response) => {
      const isFirst = a.received.length + b.received.length === 1;
      response.writeHead(200, { etag: '"5"', "x-kv-create-revision": "4", "x-kv-version": "2" });
      response.write("half");
      if (!isFirst) response.end(" and half");
    };
  }
  const limits = { readAttemptTimeoutMs: 500, timeoutMs: 30_000 };
  assert.equal((await open([a, b], limits).get("k"))?.text(), "half and half");
});

test("a call doesn't time out immediately if its timeout exceeds the longest delay that Node's timers support", async () => {
  const node = await startBackend("a");
  node.behaviour = (_request, response) => {
    setTimeout(() => response.end('{"revision":7,"created":false}'), 50);
  };
  for (const timeoutMs of [Number.POSITIVE_INFINITY, 2 ** 31, 2 ** 53]) {
    assert.equal((await open([node]).set("k", "v", { timeoutMs })).revision, 7);
    assert.equal((await open([node], { timeoutMs }).set("k", "v")).revision, 7);
  }
  const tooLong = { probeTimeoutMs: 2 ** 31 };
  assert.throws(() => open([node], tooLong), /limits.probeTimeoutMs must be a number from 0 to/);
});

test("an attempt that the deadline cuts short doesn't hide the previous attempt's error", async () => {
  const node = await startBackend("a");
  node.behaviour = (_request, response) => {
    if (node.received.length === 1) response.writeHead(502).end();
  };
  const client = open([node], { timeoutMs: 2_000, readAttemptTimeoutMs: 60_000 });
  const message = /: deadline; before that: GET .*status 502/;
  await assert.rejects(client.get("k"), { code: "DEADLINE_EXCEEDED", message });
});
