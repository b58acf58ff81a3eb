import assert from "node:assert/strict";
import type { IncomingMessage, ServerResponse } from "node:http";
import { test } from "node:test";
import { headers, QUEUED_MS_MAX } from "@kvcluster/protocol";
import { breakOff, failure, open, putResponse } from "../testing/client.ts";
import { type Backend, reject, startBackend, until } from "../testing/http/backend.ts";
import { UnknownOutcomeError } from "./errors.ts";

/** Returns an address at which nothing listens. */
async function deadEndpoint(): Promise<string> {
  const backend = await startBackend("dead");
  await backend.kill();
  return backend.url;
}

test("a write that was rejected without effect is retried, preferably on another node", async () => {
  const [a, b] = [await startBackend("a"), await startBackend("b")];
  a.behaviour = reject("SHUTTING_DOWN");
  b.behaviour = putResponse;
  const client = open([a, b]);
  for (let i = 0; i < 10; i += 1) await client.set("k", "v");
  assert.equal(b.received.length, 10);
  assert.ok(a.received.length < 10, "a node that rejects is left alone for a while");
});

test("a client with one endpoint retries a write after NO_LEADER errors until it succeeds", async () => {
  const node = await startBackend("a");
  let rejections = 3;
  node.behaviour = (request, response, body) => {
    rejections -= 1;
    (rejections >= 0 ? reject("NO_LEADER") : putResponse)(request, response, body);
  };
  assert.equal((await open([node]).set("k", "v")).revision, 7);
  assert.equal(node.received.length, 4);
});

test("the number of attempts is limited, and the error has the node's message", async () => {
  const node = await startBackend("a");
  node.behaviour = reject("OVERLOADED");
  const error = await failure(open([node], { limits: { attemptsMax: 3 } }).set("k", "v"));
  assert.deepEqual([error.code, error.status, error.retryable], ["OVERLOADED", 503, true]);
  assert.equal(error.endpoint, node.url);
  assert.equal(node.received.length, 3);
});

test("the retry budget limits retries across all calls", async () => {
  const node = await startBackend("a");
  node.behaviour = reject("OVERLOADED");
  const client = open([node], { limits: { retryBudgetMax: 2, retryBudgetRatio: 0 } });
  for (let i = 0; i < 5; i += 1) await failure(client.get("k"));
  assert.equal(node.received.length, 7);
});

test("retries for a shard that is down leave the retry budget to other calls", async () => {
  const node = await startBackend("a");
  node.behaviour = reject("SHARD_UNAVAILABLE");
  const client = open([node], { limits: { retryBudgetMax: 2, retryBudgetRatio: 0 } });
  for (let i = 0; i < 2; i += 1) await failure(client.get("k"));
  assert.equal(node.received.length, 4);
  node.behaviour = reject("NO_LEADER");
  await failure(client.get("k"));
  assert.equal(node.received.length, 7);
});

test("retrying a write that only waited for a free connection uses no retry budget", async () => {
  const node = await startBackend("a");
  node.behaviour = (request, response) => {
    node.behaviour = putResponse;
    setTimeout(() => putResponse(request, response), 1.1 * QUEUED_MS_MAX);
  };
  const limits = { connectionsPerEndpointMax: 1, retryBudgetMax: 0 };
  const client = open([node], { limits: { ...limits, timeoutMs: 60_000 } });
  await Promise.all(["a", "b", "c"].map((key) => client.set(key, "v")));
  assert.equal(node.received.length, 3);
});

test("requests that expire while they wait for a connection don't close it", async () => {
  const node = await startBackend("a");
  const sockets = new Set<unknown>();
  node.behaviour = (request, response) => {
    sockets.add(request.socket);
    const delayMs = request.url === "/v1/kv/stalled" ? 1.1 * QUEUED_MS_MAX : 0;
    setTimeout(() => putResponse(request, response), delayMs);
  };
  const client = open([node], { limits: { connectionsPerEndpointMax: 1, timeoutMs: 60_000 } });
  const stalled = client.set("stalled", "v");
  await node.gotRequests(1);
  const expired = failure(client.get("expired", { timeoutMs: 100 }));
  await Promise.all([stalled, expired, client.set("queued", "v")]);
  assert.deepEqual(node.received, ["PUT /v1/kv/stalled", "PUT /v1/kv/queued"]);
  assert.equal(sockets.size, 1);
});

test("retrying a timed-out get uses no retry budget, whether the client or the node timed it out", async () => {
  const stalls: Backend["behaviour"][] = [
    () => {},
    (request, response, body) => {
      const timeoutMs = Number(request.headers[headers.timeoutMs]);
      setTimeout(() => reject("DEADLINE_EXCEEDED")(request, response, body), timeoutMs + 1);
    },
  ];
  for (const stall of stalls) {
    const node = await startBackend("a");
    const notFound = reject("KEY_NOT_FOUND", { status: 404, retryable: false });
    node.behaviour = (request, response, body) => {
      node.behaviour = notFound;
      stall(request, response, body);
    };
    const client = open([node], { limits: { readAttemptTimeoutMs: 500, retryBudgetMax: 0 } });
    assert.equal(await client.get("k"), null);
  }
});

test("a timed-out list or lease grant isn't retried if the client's retry budget is used up", async () => {
  const node = await startBackend("a");
  node.behaviour = () => {};
  const client = open([node], { limits: { readAttemptTimeoutMs: 500, retryBudgetMax: 0 } });
  await Promise.all(
    [client.pages({ prefix: "a" }).next(), client.leases.grant({ ttlMs: 60_000 })].map(failure),
  );
  assert.ok(node.received.length <= 2);
});

test("a refused connection fails no request while another node is up", async () => {
  const node = await startBackend("a");
  node.behaviour = putResponse;
  const client = open([await deadEndpoint(), node]);
  for (let i = 0; i < 10; i += 1) await client.set("k", "v");
  assert.equal(node.received.length, 10);
});

test("a call fails with UNREACHABLE if no endpoint is listening", async () => {
  const client = open([await deadEndpoint()], { limits: { attemptsMax: 2 } });
  const error = await failure(client.set("k", "v"));
  assert.deepEqual([error.code, error.retryable], ["UNREACHABLE", true]);
});

test("a read is repeated after a broken connection and after any 5xx", async () => {
  const [a, b] = [await startBackend("a"), await startBackend("b")];
  const response = (_request: IncomingMessage, response: ServerResponse): void => {
    response.writeHead(200, { etag: '"5"', "x-kv-create-revision": "4", "x-kv-version": "2" });
    response.end("value");
  };
  b.behaviour = response;
  const client = open([a, b]);
  for (const behaviour of [breakOff, reject("INTERNAL", { status: 500, retryable: false })]) {
    a.behaviour = behaviour;
    for (let i = 0; i < 5; i += 1) {
      const entry = await client.get("k");
      assert.deepEqual([entry?.text(), entry?.modRevision], ["value", 5]);
      assert.deepEqual([entry?.createRevision, entry?.version], [4, 2]);
    }
  }
});

test("a read is retried on another node if the first doesn't respond", async () => {
  const [a, b] = [await startBackend("a"), await startBackend("b")];
  a.behaviour = () => {};
  b.behaviour = reject("KEY_NOT_FOUND", { status: 404, retryable: false });
  const client = open([a, b], { limits: { readAttemptTimeoutMs: 1_000 } });
  for (let i = 0; i < 4; i += 1) assert.equal(await client.get("k"), null);
  assert.ok(a.received.length <= 1, "asked once at most, then left alone");
});

test("a non-retryable error is thrown unchanged, without another attempt", async () => {
  const node = await startBackend("a");
  const client = open([node]);
  for (const [code, status] of [
    ["FORBIDDEN", 403],
    ["VALUE_TOO_LARGE", 413],
    ["CONDITION_FAILED", 412],
    ["CODE_OF_THE_FUTURE", 418],
  ] as const) {
    node.behaviour = reject(code, { status, retryable: false });
    const before = node.received.length;
    const error = await failure(client.set("k", "v"));
    assert.deepEqual([error.code, error.status, error.retryable], [code, status, false]);
    assert.ok(!(error instanceof UnknownOutcomeError));
    assert.equal(node.received.length - before, 1);
  }
});

test("compareAndSet reports a conflict with the current revision", async () => {
  const node = await startBackend("a");
  let seen: NodeJS.Dict<string | string[]> = {};
  node.behaviour = (request, response, body) => {
    seen = request.headers;
    const fields = { status: 412, retryable: false, revision: 9 };
    reject("CONDITION_FAILED", fields)(request, response, body);
  };
  const client = open([node]);
  const result = await client.compareAndSet("k", 3, { value: "v" });
  assert.deepEqual(result, { type: "conflict", revision: 9 });
  assert.equal(seen["if-match"], '"3"');
  await client.compareAndSet("k", null, { value: "v" });
  assert.equal(seen["if-none-match"], "*");
  node.behaviour = putResponse;
  const set = await client.compareAndSet("k", 3, { value: "v" });
  assert.deepEqual(set, { type: "set", revision: 7, created: false });
});

test("the deadline ends a call; the outcome of a write that was sent is unknown", async () => {
  const node = await startBackend("a");
  node.behaviour = () => {};
  const client = open([node]);
  const read = await failure(client.get("k", { timeoutMs: 1_000 }));
  assert.deepEqual([read.code, read.retryable], ["DEADLINE_EXCEEDED", true]);
  assert.ok(
    (await failure(client.set("k", "v", { timeoutMs: 1_000 }))) instanceof UnknownOutcomeError,
  );
});

test("a deadline that expires between two attempts reports the last attempt's error", async () => {
  const node = await startBackend("a");
  node.behaviour = reject("NO_LEADER");
  const limits = { backoffBaseMs: 4_000, backoffMaxMs: 4_000 };
  const error = await failure(open([node], { limits }).set("k", "v", { timeoutMs: 1_000 }));
  assert.equal(error.code, "NO_LEADER");
});

test("a caller's signal aborts a call, which has no effect if it wasn't sent yet", async () => {
  const node = await startBackend("a");
  node.behaviour = () => {};
  const client = open([node]);
  const early = await failure(client.set("k", "v", { signal: AbortSignal.abort() }));
  assert.equal(early.code, "ABORTED");
  assert.deepEqual(node.received, []);
  const caller = new AbortController();
  const [read, write] = [
    failure(client.get("k", { signal: caller.signal })),
    failure(client.set("k", "v", { signal: caller.signal })),
  ];
  await node.gotRequests(2);
  caller.abort();
  assert.equal((await read).code, "ABORTED");
  assert.ok((await write) instanceof UnknownOutcomeError);
});

test("closing the client fails pending calls and rejects later ones", async () => {
  const node = await startBackend("a");
  node.behaviour = () => {};
  const client = open([node]);
  const read = failure(client.get("k"));
  await node.gotRequests(1);
  await client.close();
  assert.equal((await read).code, "CLOSED");
  assert.equal((await failure(client.get("k"))).code, "CLOSED");
});

test("the client rejects a call with OVERLOADED if it already has the maximum number of calls in progress", async () => {
  const node = await startBackend("a");
  node.behaviour = () => {};
  const client = open([node], { limits: { callsMax: 1 } });
  const first = failure(client.get("k", { timeoutMs: 300 }));
  const second = await failure(client.get("k"));
  assert.deepEqual([second.code, second.retryable], ["OVERLOADED", true]);
  await first;
});

test("a response that exceeds the size limit is aborted", async () => {
  const node = await startBackend("a");
  node.behaviour = (_request, response) => response.end(Buffer.alloc(2_000));
  const error = await failure(open([node], { limits: { responseBytesMax: 1_000 } }).get("k"));
  assert.equal(error.code, "RESPONSE_TOO_LARGE");
  assert.equal(node.received.length, 1);
});

test("a response that doesn't come from a KVCluster fails with BAD_RESPONSE", async () => {
  const node = await startBackend("a");
  const client = open([node]);
  node.behaviour = (_request, response) => response.end("<html>");
  const write = await failure(client.set("k", "v"));
  assert.ok(write instanceof UnknownOutcomeError, "a write with such a response may be done");
  assert.equal((await failure(client.get("k"))).code, "BAD_RESPONSE");
  assert.equal((await failure(client.cluster())).code, "BAD_RESPONSE");
  node.behaviour = (_request, response) => {
    response.statusCode = 404;
    response.end("not found");
  };
  assert.equal((await failure(client.get("k"))).code, "BAD_RESPONSE");
  assert.equal((await failure(client.delete("k"))).code, "BAD_RESPONSE");
});

test("the node is sent a deadline a little shorter than the client's own", async () => {
  const node = await startBackend("a");
  let delivered = 0;
  node.behaviour = (request, response) => {
    delivered = Number(request.headers["x-kv-timeout-ms"]);
    putResponse(request, response);
  };
  await open([node]).set("k", "v", { timeoutMs: 2_000 });
  assert.ok(delivered > 1_500 && delivered < 2_000, String(delivered));
});

test("writes go to the leader once it is known, and to the next one when it moves", async () => {
  const nodes = [await startBackend("a"), await startBackend("b"), await startBackend("c")];
  const lead = (leader: Backend | undefined): void => {
    for (const node of nodes) {
      node.behaviour = putResponse;
      node.role = node === leader ? "leader" : "follower";
      if (leader !== undefined) node.leader = { name: leader.name, clientAddress: leader.url };
    }
  };
  const client = open(nodes, { limits: { leaderRefreshMs: 20 } });
  const leads = (node: Backend | undefined): Promise<void> =>
    until("the client knows", async () => {
      await client.set("k", "v");
      return client.endpoints().some(({ url, isLeader }) => isLeader && url === node?.url);
    });
  for (const leader of [nodes[1], nodes[2]]) {
    lead(leader);
    await leads(leader);
    const before = leader?.received.length ?? 0;
    for (let i = 0; i < 10; i += 1) await client.set("k", "v");
    assert.equal((leader?.received.length ?? 0) - before, 10);
  }
});

test("invalid endpoints and limits are rejected with an error that names them", () => {
  for (const endpoint of ["ftp://h:1", "http://h:1/path", "http://u:p@h:1", ""]) {
    assert.throws(() => open([endpoint]), /not an endpoint/, endpoint);
  }
  assert.throws(() => open([]), /at least one endpoint/);
  assert.throws(() => open(["h:1"], { limits: { callsMax: Number.NaN } }), /limits.callsMax/);
  assert.equal(open(["h:1", "http://h:1/"]).endpoints().length, 1, "the same one twice is one");
});

test("with TLS settings, no token is ever sent in plain text", () => {
  const tls = { ca: "-----BEGIN CERTIFICATE-----" };
  assert.throws(() => open(["http://h:1"], { tls }), /not an endpoint.*want https:/);
  const [endpoint] = open(["h:1"], { tls }).endpoints();
  assert.equal(endpoint?.url, "https://h:1");
});

test("a CA file without certificates doesn't fall back to the public CAs", () => {
  assert.throws(() => open(["h:1"], { tls: { ca: "" } }), /tls\.ca contains no certificate/);
});

test("contradictory conditions and ranges are rejected before anything is sent", async () => {
  const client = open([await deadEndpoint()]);
  const calls = [
    client.set("k", "v", { ifRevision: 1, ifAbsent: true }),
    client.deleteRange({ prefix: "a", start: "b", end: "c" }),
    client.get(""),
  ];
  const codes = (await Promise.all(calls.map(failure))).map(({ code }) => code);
  assert.deepEqual(codes, ["INVALID_ARGUMENT", "INVALID_ARGUMENT", "INVALID_KEY"]);
});
