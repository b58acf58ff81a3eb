import assert from "node:assert/strict";
import { test } from "node:test";
import { headers } from "@kvcluster/protocol";
import type { InjectOptions } from "fastify";
import { makeApi, problemOf } from "../../../../testing/api/http/api.ts";

const KEY = { "idempotency-key": '"8e03978e-40d5-43e8-bc93-6894a57f9324"' };

function once(request: InjectOptions): InjectOptions {
  return {
    ...request,
    headers: { ...request.headers, ...KEY },
  };
}

test("a write that is repeated with the same idempotency key takes effect once and gets the same response", async () => {
  const requests: readonly InjectOptions[] = [
    { method: "PUT", url: "/v1/kv/new", payload: "1" },
    { method: "PUT", url: "/v1/kv/new", payload: "1", headers: { "if-none-match": "*" } },
    { method: "PUT", url: "/v1/kv/new?ttl=60000", payload: "1" },
    { method: "DELETE", url: "/v1/kv/old" },
    { method: "DELETE", url: "/v1/kv?prefix=o" },
    {
      method: "POST",
      url: "/v1/batch",
      payload: { operations: [{ type: "delete", key: "old" }] },
    },
    { method: "POST", url: "/v1/leases", payload: { ttlMs: 60_000 } },
  ];
  for (const request of requests) {
    await using api = await makeApi();
    await api.send({ method: "PUT", url: "/v1/kv/old", payload: "1" });
    const first = await api.send(once(request));
    assert.ok(first.statusCode < 300, first.body);
    const { revision } = api.node.memory.store.summary;
    await api.send({ method: "PUT", url: "/v1/kv/other", payload: "1" });
    const second = await api.send(once(request));
    assert.deepEqual([second.statusCode, second.body], [first.statusCode, first.body]);
    assert.equal(second.headers[headers.lease], first.headers[headers.lease]);
    assert.equal(api.node.memory.store.summary.revision, revision + 1);
  }
});

test("a retried transaction returns what the first attempt read", async () => {
  await using api = await makeApi();
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  const request = once({
    method: "POST",
    url: "/v1/txn",
    payload: {
      compare: [{ key: "a", target: "version", operator: "=", operand: 1 }],
      success: [{ type: "put", key: "a", value: "Mg==", returnPrevious: true }],
      failure: [{ type: "put", key: "b", value: "Mg==" }],
    },
  });
  const first = await api.send(request);
  assert.match(first.body, /"succeeded":true.*"value":"MQ=="/);
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "3" });
  assert.equal((await api.send(request)).body, first.body);
  assert.equal((await api.send({ url: "/v1/kv/a" })).body, "3");
});

test("a retried transaction whose comparison failed has no effect, even if it would hold now", async () => {
  await using api = await makeApi();
  const request = once({
    method: "POST",
    url: "/v1/txn",
    payload: {
      compare: [{ key: "a", target: "exists", operator: "=", operand: true }],
      success: [{ type: "put", key: "b", value: "Mg==" }],
    },
  });
  const first = await api.send(request);
  assert.match(first.body, /"succeeded":false/);
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  assert.equal((await api.send(request)).body, first.body);
  assert.equal((await api.send({ url: "/v1/kv/b" })).statusCode, 404);
});

test("a retried conditional write gets the same 412, even if its condition would hold now", async () => {
  await using api = await makeApi();
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  const condition = { "if-none-match": "*" };
  const request = once({ method: "PUT", url: "/v1/kv/a", payload: "2", headers: condition });
  assert.equal((await api.send(request)).statusCode, 412);
  await api.send({ method: "DELETE", url: "/v1/kv/a" });
  assert.equal((await api.send(request)).statusCode, 412);
});

test("a retried write succeeds even after its lease has ended", async () => {
  await using api = await makeApi();
  const lease = { method: "POST", url: "/v1/leases", payload: { ttlMs: 60_000 } } as const;
  const { id } = (await api.send(lease)).json();
  const request = once({ method: "PUT", url: `/v1/kv/a?lease=${id}`, payload: "1" });
  const first = await api.send(request);
  await api.send({ method: "DELETE", url: `/v1/leases/${id}` });
  assert.equal((await api.send(request)).body, first.body);
});

test("a retried write with a ttl succeeds while its lease is expiring", async () => {
  await using api = await makeApi();
  const request = once({ method: "PUT", url: "/v1/kv/a?ttl=5000", payload: "1" });
  const first = await api.send(request);
  // Simulate a lease that has expired but hasn't been deleted yet.
  api.node.memory.lease = () => Promise.resolve(0);
  const second = await api.send(request);
  assert.deepEqual([second.statusCode, second.body], [first.statusCode, first.body]);
  assert.equal(second.headers[headers.lease], first.headers[headers.lease]);
});

test("a request with an idempotency key gets an unpredictable lease ID, so no other client can claim that ID first", async () => {
  for (const request of [
    once({ method: "PUT", url: "/v1/kv/a?ttl=5000", payload: "1" }),
    once({ method: "POST", url: "/v1/leases", payload: { ttlMs: 5000 } }),
  ]) {
    await using api = await makeApi();
    await using other = await makeApi();
    const responses = [await api.send(request), await other.send(request)];
    const [one, two] = responses.map(
      (response) => response.headers[headers.lease] ?? response.json().id,
    );
    assert.match(one, /^\d+$/);
    assert.notEqual(one, two);
  }
});

test("an idempotent transaction that exceeds a quota gets the quota's usage in its error", async () => {
  await using api = await makeApi();
  api.setup.service.quotas.follow([{ prefix: "", keys: 0 }]);
  const payload = { success: [{ type: "put", key: "a", value: "Mg==" }] };
  const response = await api.send(once({ method: "POST", url: "/v1/txn", payload }));
  assert.match(problemOf(response).detail ?? "", /has 0 of 0 keys, and this write adds 1$/);
});

test("an idempotency key can't be reused for another request, but the deadline may differ", async () => {
  await using api = await makeApi();
  const request = once({ method: "PUT", url: "/v1/kv/a?timeout=2000", payload: "1" });
  await api.send(request);
  assert.equal((await api.send({ ...request, url: "/v1/kv/a?timeout=900" })).statusCode, 201);
  for (const other of [{ payload: "2" }, { url: "/v1/kv/b" }, { url: "/v1/kv/a?lease=kept" }]) {
    const response = await api.send({ ...request, ...other });
    assert.equal(response.statusCode, 422);
    assert.equal(problemOf(response).code, "IDEMPOTENCY_KEY_REUSED");
  }
  const bad = { ...request, headers: { "idempotency-key": "two words" } };
  assert.equal(problemOf(await api.send(bad)).code, "INVALID_HEADER");
});
