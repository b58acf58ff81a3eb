import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type Backend,
  reject,
  respondOk,
  startBackend,
  until,
} from "../../../client/testing/http/backend.ts";
import { lead, problemOf, startBalancer, startPair } from "../../testing/balancer.ts";

test("a request and its response pass unchanged, with the client's address added", async () => {
  const a = await startBackend("a");
  let seen: NodeJS.Dict<string | string[]> = {};
  a.behaviour = (request, response, body) => {
    seen = request.headers;
    response.writeHead(201, { etag: '"7"', "x-kv-revision": "7", connection: "keep-alive" });
    response.end(Buffer.concat([body, Buffer.from([0, 255])]));
  };
  const balancer = await startBalancer([a]);
  const response = await fetch(`${balancer.address}/v1/kv/a%2Fb?x=1`, {
    method: "PUT",
    body: Buffer.from([1, 2, 0]),
    headers: { authorization: "Bearer t", "x-forwarded-for": "10.0.0.9", te: "trailers" },
  });
  assert.equal(response.status, 201);
  assert.deepEqual([...new Uint8Array(await response.arrayBuffer())], [1, 2, 0, 0, 255]);
  assert.deepEqual(
    [response.headers.get("etag"), response.headers.get("x-kv-revision")],
    ['"7"', "7"],
  );
  assert.deepEqual(a.received, ["PUT /v1/kv/a%2Fb?x=1"]);
  assert.equal(seen["authorization"], "Bearer t");
  assert.equal(seen["x-forwarded-for"], "10.0.0.9, 127.0.0.1");
  assert.equal(seen["x-forwarded-host"], new URL(balancer.address).host);
  assert.equal(seen["te"], undefined);
});

test("bodies larger than the buffer are streamed whole, both ways", async () => {
  const a = await startBackend("a");
  a.behaviour = (_request, response, body) => response.end(body);
  // Copying the body can delay a health check, which must not mark the node down.
  const balancer = await startBalancer([a], {
    bufferedBodyBytesMax: 1_000,
    checkTimeoutMs: 30_000,
  });
  const body = Buffer.alloc(3_000_000, "kv");
  const response = await fetch(`${balancer.address}/v1/kv/big`, { method: "PUT", body });
  assert.ok(Buffer.from(await response.arrayBuffer()).equals(body));
});

test("a response is forwarded while the node is still writing it", async () => {
  const a = await startBackend("a");
  let finish = (): void => assert.fail("nothing was requested");
  a.behaviour = (_request, response) => {
    response.write("first ");
    finish = () => response.end("last");
  };
  const balancer = await startBalancer([a]);
  const response = await fetch(`${balancer.address}/v1/watch`);
  const reader = response.body?.getReader();
  assert.ok(reader);
  assert.equal(Buffer.from((await reader.read()).value ?? []).toString(), "first ");
  finish();
  assert.equal(Buffer.from((await reader.read()).value ?? []).toString(), "last");
});

test("reads are spread over the nodes, and writes follow the current leader", async () => {
  const nodes = [await startBackend("a"), await startBackend("b"), await startBackend("c")];
  const [a, b, c] = nodes as [Backend, Backend, Backend];
  lead(b, nodes);
  const balancer = await startBalancer(nodes);
  for (let i = 0; i < 10; i += 1) await fetch(`${balancer.address}/v1/kv/k`, { method: "PUT" });
  assert.deepEqual([a.received.length, b.received.length, c.received.length], [0, 10, 0]);
  // Send reads concurrently, because sequential ones might all avoid a node that was slow once.
  await Promise.all(Array.from({ length: 60 }, () => fetch(`${balancer.address}/v1/kv/k`)));
  for (const node of nodes) assert.ok(node.received.includes("GET /v1/kv/k"), node.name);
  await fetch(`${balancer.address}/v1/cluster`);
  assert.equal(b.received.at(-1), "GET /v1/cluster", "the leader knows most of the members");
  lead(c, nodes);
  await until("the balancer knows", () => balancer.status().leader === c.url);
  const before = c.received.length;
  for (let i = 0; i < 10; i += 1) await fetch(`${balancer.address}/v1/kv/k`, { method: "PUT" });
  assert.equal(c.received.length - before, 10);
});

test("in a sharded store, the balancer spreads writes over all shards, but sends membership requests to shard 0", async () => {
  const [a, b] = [await startBackend("a"), await startBackend("b")];
  for (const node of [a, b]) lead(node, [node]);
  const balancer = await startBalancer([a, b], { checkTimeoutMs: 30_000 }, [b]);
  assert.ok(balancer.status().nodes.every(({ isLeader }) => isLeader));
  const remove = (path: string) => fetch(`${balancer.address}${path}`, { method: "DELETE" });
  for (let i = 0; i < 5; i += 1) await remove("/v1/kv/k");
  assert.ok(a.received.length > 0 && b.received.length > 0);
  a.behaviour = reject("NO_LEADER");
  for (let i = 0; i < 3; i += 1) assert.equal((await remove("/v1/cluster/members/2")).status, 503);
  assert.equal((await remove("/v1/kv/k")).status, 200);
});

test("SHARD_UNAVAILABLE is passed on without trying another node", async () => {
  const { a, b, balancer } = await startPair({ checkTimeoutMs: 30_000 });
  for (const node of [a, b]) node.behaviour = reject("SHARD_UNAVAILABLE");
  const problem = await problemOf(await fetch(`${balancer.address}/v1/kv/k`));
  assert.equal(problem["code"], "SHARD_UNAVAILABLE");
  assert.equal(a.received.length + b.received.length, 1);
});

test("a dead node fails no request: reads and writes go to the live node", async () => {
  const { a, b, balancer } = await startPair();
  lead(a, [a, b]);
  await until("a leads", () => balancer.status().leader === a.url);
  await a.kill();
  for (const method of ["PUT", "GET", "POST", "DELETE", "GET", "PUT"]) {
    const response = await fetch(`${balancer.address}/v1/kv/k`, { method });
    assert.equal(response.status, 200, method);
  }
  assert.equal(b.received.length, 6);
  await until("a is seen gone", () =>
    balancer.status().nodes.some(({ url, health }) => url === a.url && health === "unreachable"),
  );
});

test("a node that recovers gets requests again", async () => {
  const { a, b, balancer } = await startPair();
  await a.kill();
  await until("a is seen gone", () =>
    balancer.status().nodes.some(({ url, health }) => url === a.url && health === "unreachable"),
  );
  const revived = await startBackend("a", Number(new URL(a.url).port));
  await until("a is back", () => balancer.status().nodes.every(({ health }) => health === "ready"));
  b.readiness = "unready";
  await until("b is out", () => balancer.status().nodes.some(({ health }) => health === "unready"));
  assert.equal((await fetch(`${balancer.address}/x`)).status, 200);
  assert.equal(revived.received.length, 1);
});

test("a write whose connection broke isn't retried, because its outcome is unknown", async () => {
  const { a, b, balancer } = await startPair();
  for (const node of [a, b]) node.behaviour = (request) => request.socket.destroy();
  for (const method of ["PUT", "POST", "DELETE", "PATCH"]) {
    const before = a.received.length + b.received.length;
    const response = await fetch(`${balancer.address}/v1/kv/k`, { method });
    assert.equal(response.status, 504, method);
    const problem = await problemOf(response);
    assert.deepEqual(
      [problem["code"], problem["outcome"], problem["retryable"]],
      ["OUTCOME_UNKNOWN", "unknown", false],
    );
    assert.equal(a.received.length + b.received.length - before, 1, method);
    await until("both are back", () => balancer.status().nodes.every((n) => n.health === "ready"));
  }
});

test("a read whose connection broke is served by another node", async () => {
  const { a, b, balancer } = await startPair();
  a.behaviour = (request) => request.socket.destroy();
  for (let i = 0; i < 10; i += 1) {
    const response = await fetch(`${balancer.address}/v1/kv/k`);
    assert.equal(await response.text(), "GET /v1/kv/k 0");
  }
  assert.equal(b.received.length, 10);
});

test("a read whose connection breaks on every node fails with an error", async () => {
  const { a, b, balancer } = await startPair();
  for (const node of [a, b]) node.behaviour = (request) => request.socket.destroy();
  const response = await fetch(`${balancer.address}/v1/kv/k`);
  assert.equal(response.status, 502);
  assert.equal((await problemOf(response))["code"], "NODE_LOST");
});

test("a response that the node aborts is aborted for the client too, instead of looking complete", async () => {
  const a = await startBackend("a");
  a.behaviour = (_request, response) => {
    response.writeHead(200, { "content-length": "100" });
    response.write("half", () => response.destroy());
  };
  const balancer = await startBalancer([a]);
  const response = await fetch(`${balancer.address}/v1/kv/k`);
  await assert.rejects(response.text());
});

test("a retryable 503 is retried on another node, including a write with its body", async () => {
  const { a, b, balancer } = await startPair();
  lead(a, [a, b]);
  await until("a leads", () => balancer.status().leader === a.url);
  a.behaviour = reject("SHUTTING_DOWN");
  const response = await fetch(`${balancer.address}/v1/kv/k`, { method: "PUT", body: "12345" });
  assert.equal(await response.text(), "PUT /v1/kv/k 5");
  assert.deepEqual([a.received.length, b.received.length], [1, 1]);
  assert.equal(balancer.status().totals.retried, 1);
});

test("a 503 that is not retryable, or of unknown outcome, is passed on as it is", async () => {
  const { a, b, balancer } = await startPair();
  for (const fields of [{ retryable: false }, { outcome: "unknown" }]) {
    for (const node of [a, b]) node.behaviour = reject("OVERLOADED", fields);
    const before = a.received.length + b.received.length;
    const response = await fetch(`${balancer.address}/v1/kv/k`, { method: "PUT", body: "1" });
    assert.equal(response.status, 503);
    assert.equal((await problemOf(response))["detail"], "OVERLOADED");
    assert.equal(a.received.length + b.received.length - before, 1);
  }
});

test("a write isn't retried after a 503 without a problem document", async () => {
  const { a, b, balancer } = await startPair();
  for (const node of [a, b]) {
    node.behaviour = (_request, response) => {
      response.writeHead(503, { "content-length": "4" });
      response.end("oops");
    };
  }
  const response = await fetch(`${balancer.address}/v1/kv/k`, { method: "PUT", body: "1" });
  assert.deepEqual([response.status, await response.text()], [503, "oops"]);
  assert.equal(a.received.length + b.received.length, 1);
});

test("if every node rejects a request, the balancer returns the last node's error to the client", async () => {
  const { a, b, balancer } = await startPair();
  for (const node of [a, b]) node.behaviour = reject("OVERLOADED");
  const response = await fetch(`${balancer.address}/v1/kv/k`, { method: "PUT", body: "1" });
  assert.equal((await problemOf(response))["code"], "OVERLOADED");
  assert.deepEqual([a.received.length, b.received.length], [1, 1]);
});

test("the balancer doesn't retry a request on another node once it has started streaming the request's body", async () => {
  const [a, b] = [await startBackend("a"), await startBackend("b")];
  const balancer = await startBalancer([a, b], { bufferedBodyBytesMax: 10 });
  for (const node of [a, b]) node.behaviour = reject("NO_LEADER");
  const response = await fetch(`${balancer.address}/v1/kv/k`, {
    method: "PUT",
    body: Buffer.alloc(100),
  });
  assert.equal(response.status, 503);
  assert.equal(a.received.length + b.received.length, 1);
});

test("a streamed body goes to another node if the first refuses the connection", async () => {
  const [a, b] = [await startBackend("a"), await startBackend("b")];
  lead(a, [a, b]);
  const balancer = await startBalancer([a, b], {
    bufferedBodyBytesMax: 10,
    checkIntervalMs: 60_000,
  });
  await a.kill();
  const response = await fetch(`${balancer.address}/v1/kv/k`, {
    method: "PUT",
    body: Buffer.alloc(100),
  });
  assert.equal(await response.text(), "PUT /v1/kv/k 100");
});

test("a slow node gets fewer requests, and doesn't delay later ones", async () => {
  const { a, b, balancer } = await startPair({ checkTimeoutMs: 30_000 });
  const held: (() => void)[] = [];
  a.behaviour = (_request, response) => held.push(() => response.end("late"));
  const waiting = Array.from({ length: 20 }, () => fetch(`${balancer.address}/v1/kv/k`));
  await until("twenty arrived", () => a.received.length + b.received.length === 20);
  for (let i = 0; i < 20; i += 1) {
    const response = await fetch(`${balancer.address}/v1/kv/k`);
    assert.equal(await response.text(), "GET /v1/kv/k 0");
  }
  for (const release of held) release();
  await Promise.all(waiting.map(async (response) => (await response).text()));
});

test("an unresponsive node is detected, and its pending requests are failed or retried", async () => {
  // Use a long health check timeout, so a pause of this process can't mark a healthy node down.
  const { a, b, balancer } = await startPair({ checkTimeoutMs: 500 });
  lead(a, [a, b]);
  await until("a leads", () => balancer.status().leader === a.url);
  a.behaviour = () => {};
  const write = fetch(`${balancer.address}/v1/kv/k`, { method: "PUT", body: "1" });
  await a.gotRequests(1);
  b.behaviour = () => {};
  const read = fetch(`${balancer.address}/v1/kv/r`);
  await until("the read arrived", () => a.received.length + b.received.length === 2);
  b.behaviour = respondOk;
  // Both nodes stop responding. The read is retried on the one that recovers.
  a.readiness = "silent";
  const problem = await problemOf(await write);
  assert.equal(problem["code"], "OUTCOME_UNKNOWN");
  if (b.received.length === 1) b.readiness = "silent";
  else assert.equal((await read).status, 200);
  a.readiness = "ready";
  a.behaviour = respondOk;
  assert.equal(await (await read).text(), "GET /v1/kv/r 0");
});

test("with no node available, the balancer responds at once with a 503 problem document", async () => {
  const { a, b, balancer } = await startPair();
  await Promise.all([a.kill(), b.kill()]);
  await until("both are seen gone", () =>
    balancer.status().nodes.every(({ health }) => health === "unreachable"),
  );
  const startedMs = performance.now();
  const response = await fetch(`${balancer.address}/v1/kv/k`, { method: "PUT", body: "1" });
  assert.ok(performance.now() - startedMs < 5_000);
  assert.equal(response.status, 503);
  assert.equal(response.headers.get("retry-after"), "1");
  const problem = await problemOf(response);
  assert.deepEqual([problem["code"], problem["retryable"]], ["NO_NODE", true]);
  assert.equal((await fetch(`${balancer.address}/livez`)).status, 200);
  assert.equal((await fetch(`${balancer.address}/readyz`)).status, 503);
});

test("nodes that are reachable but not ready still get requests if no node is ready", async () => {
  const { a, b, balancer } = await startPair();
  a.readiness = "unready";
  b.readiness = "unready";
  await until("both are unready", () =>
    balancer.status().nodes.every(({ health }) => health === "unready"),
  );
  assert.equal((await fetch(`${balancer.address}/v1/kv/k?consistency=stale`)).status, 200);
});
