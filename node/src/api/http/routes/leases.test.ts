import assert from "node:assert/strict";
import { test } from "node:test";
import { headers } from "@kvcluster/protocol";
import type { InjectOptions } from "fastify";
import { makeApi, problemOf } from "../../../../testing/api/http/api.ts";

function grant(body: object): InjectOptions {
  return {
    method: "POST",
    url: "/v1/leases",
    payload: body,
  };
}

function put(url: string): InjectOptions {
  return { method: "PUT", url: `/v1/kv/${url}`, payload: "1" };
}

test("a lease is created, used, renewed and ended over HTTP", async () => {
  await using api = await makeApi();
  const created = await api.send(grant({ ttlMs: 5000 }));
  assert.equal(created.statusCode, 201);
  const { id, ttlMs } = created.json();
  assert.equal(ttlMs, 5000);
  const url = `/v1/leases/${id}`;
  for (const key of ["b", "a"]) {
    const written = await api.send(put(`${key}?lease=${id}`));
    // The response has no lease header, because the request itself named the lease.
    assert.equal(written.headers[headers.lease], undefined);
  }
  assert.deepEqual((await api.send({ url })).json(), {
    id,
    ttlMs,
    remainingMs: 5000,
    creator: "test at 127.0.0.1",
    keys: [{ key: "a" }, { key: "b" }],
  });
  assert.deepEqual((await api.send({ url: "/v1/leases" })).json(), { leases: [{ id, ttlMs }] });
  const renewal = await api.send({ method: "POST", url: `${url}/renew` });
  assert.deepEqual(renewal.json(), { remainingMs: 5000 });
  // Rewrite both keys, so that one is detached from the lease and the other keeps it.
  await api.send(put("a"));
  await api.send(put("b?lease=kept"));
  const ended = await api.send({ method: "DELETE", url });
  assert.equal(ended.json().deleted, 1);
  assert.equal((await api.send({ url: "/v1/kv/a" })).statusCode, 200);
  assert.equal((await api.send({ url: "/v1/kv/b" })).statusCode, 404);
  for (const gone of [{ url }, { method: "POST", url: `${url}/renew` }] as const) {
    assert.equal(problemOf(await api.send(gone)).code, "LEASE_NOT_FOUND");
  }
});

test("a write with a ttl makes a lease for its key", async () => {
  await using api = await makeApi();
  const written = await api.send(put("a?ttl=3000"));
  const lease = written.headers[headers.lease];
  const { ttlMs, keys } = (await api.send({ url: `/v1/leases/${lease}` })).json();
  assert.deepEqual({ ttlMs, keys }, { ttlMs: 3000, keys: [{ key: "a" }] });
});

test("leases are limited, and a rejected write with a ttl leaves none behind", async () => {
  await using api = await makeApi("--limits.leasesMax=2");
  await api.send(put("a?ttl=3000"));
  for (let attempt = 0; attempt < 3; attempt += 1) {
    const rejected = await api.send({ ...put("a?ttl=3000"), headers: { "if-none-match": "*" } });
    assert.equal(problemOf(rejected).code, "CONDITION_FAILED");
  }
  api.setup.service.quotas.follow([{ prefix: "full/", keys: 0 }]);
  for (let attempt = 0; attempt < 3; attempt += 1) {
    assert.equal(problemOf(await api.send(put("full/a?ttl=3000"))).code, "QUOTA_EXCEEDED");
  }
  assert.equal((await api.send(grant({ ttlMs: 5000 }))).statusCode, 201);
  for (const request of [grant({ ttlMs: 5000 }), put("b?ttl=3000")]) {
    const { code, detail } = problemOf(await api.send(request));
    assert.equal(code, "TOO_MANY_LEASES");
    assert.match(detail ?? "", /has 2 leases, and limits\.leasesMax is 2: revoke some/);
  }
});

test("batches and transactions can attach keys to leases, and compare a key's lease", async () => {
  await using api = await makeApi();
  await api.send(grant({ id: "7", ttlMs: 5000 }));
  const put = { type: "put", value: "MQ==", lease: "7" };
  const send = (url: string, payload: object): ReturnType<typeof api.send> =>
    api.send({ method: "POST", url, payload });
  await send("/v1/batch", { operations: [{ ...put, key: "a" }] });
  const compare = [{ key: "a", target: "lease", operator: "=", operand: 7 }];
  const success = [
    { ...put, key: "a", lease: "kept" },
    { ...put, key: "b" },
  ];
  const { succeeded } = (await send("/v1/txn", { compare, success })).json();
  assert.equal(succeeded, true);
  assert.equal((await api.send({ method: "DELETE", url: "/v1/leases/7" })).json().deleted, 2);
  const late = await send("/v1/txn", { success: [{ ...put, key: "a" }] });
  assert.equal(problemOf(late).code, "LEASE_NOT_FOUND");
});

test("a transaction compares all 64 bits of a lease's ID", async () => {
  await using api = await makeApi();
  const id = "18446744073709551615";
  await api.send(grant({ id, ttlMs: 5000 }));
  await api.send(put(`a?lease=${id}`));
  for (const [operand, isSame] of [
    [id, true],
    // As JavaScript numbers, the two IDs would be equal.
    ["18446744073709551614", false],
    ["0", false],
  ] as const) {
    const compare = [{ key: "a", target: "lease", operator: "=", operand }];
    const response = await api.send({ method: "POST", url: "/v1/txn", payload: { compare } });
    assert.equal(response.json().succeeded, isSame, operand);
  }
  const compare = [{ key: "missing", target: "lease", operator: "=", operand: "0" }];
  const response = await api.send({ method: "POST", url: "/v1/txn", payload: { compare } });
  assert.equal(response.json().succeeded, true);
});

test("a client can't renew, revoke or attach keys to an empty lease of a client that has different key permissions", async () => {
  await using api = await makeApi();
  await api.send(grant({ id: "18446744073709551615", ttlMs: 5000 }));
  const url = "/v1/leases/18446744073709551615";
  const authorization = api.bearer([{ prefix: "app/", verbs: ["read", "write"] }]);
  await api.node.memory.propose({
    type: "grantLease",
    lease: 7n,
    ttlMs: 5000,
    owner: "x",
    leasesMax: 9,
  });
  assert.equal((await api.send({ url, headers: { authorization } })).statusCode, 200);
  const leased = { type: "put", key: "app/a", value: "", lease: "7" };
  for (const request of [
    { method: "DELETE", url: "/v1/leases/7" },
    { method: "POST", url: "/v1/leases/7/renew" },
    put("app/a?lease=7"),
    { method: "POST", url: "/v1/txn", payload: { success: [leased] } },
  ] as const) {
    const rejected = await api.send({ ...request, headers: { authorization } });
    assert.equal(problemOf(rejected).code, "FORBIDDEN", `${request.url}`);
  }
  const retried = { ...put("app/a?lease=7"), headers: { authorization, "idempotency-key": "a" } };
  for (const attempt of ["first attempt", "retry"])
    assert.equal(problemOf(await api.send(retried)).code, "FORBIDDEN", attempt);
  assert.equal((await api.send(put("app/a?lease=7"))).statusCode, 201);
});

test("a forbidden lease revocation doesn't reveal the key that the caller can't write", async () => {
  await using api = await makeApi();
  await api.send(grant({ id: "7", ttlMs: 5000 }));
  await api.send(put("secret?lease=7"));
  const headers = { authorization: api.bearer([{ prefix: "app/", verbs: ["write"] }]) };
  const rejected = await api.send({ method: "DELETE", url: "/v1/leases/7", headers });
  assert.equal(problemOf(rejected).code, "FORBIDDEN");
  assert.doesNotMatch(rejected.body, /secret/);
});

test("a lagging node doesn't mistake a lease ID's former owner for its current one", async () => {
  await using api = await makeApi();
  await api.send(grant({ id: "7", ttlMs: 5000 }));
  const { memory } = api.node;
  const catchUp = memory.readBarrier.bind(memory);
  memory.readBarrier = async (deadline) => {
    memory.readBarrier = catchUp;
    await memory.propose({ type: "revokeLease", lease: 7n });
    await memory.propose({ type: "grantLease", lease: 7n, ttlMs: 5000, owner: "x", leasesMax: 9 });
    return await catchUp(deadline);
  };
  const authorization = api.bearer([{ prefix: "app/", verbs: ["read", "write"] }]);
  const rejected = await api.send({ ...put("app/a?lease=7"), headers: { authorization } });
  assert.equal(problemOf(rejected).code, "FORBIDDEN");
});

test("ending a lease needs the right to write its keys", async () => {
  await using api = await makeApi();
  await api.send(grant({ id: "7", ttlMs: 5000 }));
  await api.send(put("secret?lease=7"));
  const authorization = api.bearer([{ prefix: "app/", verbs: ["read", "write"] }]);
  const end = { method: "DELETE", url: "/v1/leases/7" } as const;
  assert.equal(problemOf(await api.send({ ...end, headers: { authorization } })).code, "FORBIDDEN");
  assert.equal((await api.send(end)).statusCode, 200);
});

test("invalid lease IDs and TTLs are rejected", async () => {
  await using api = await makeApi();
  for (const [request, code] of [
    [grant({ ttlMs: 999 }), "INVALID_BODY"],
    [grant({ ttlMs: 5000, id: "0" }), "INVALID_PARAMETER"],
    [grant({ ttlMs: 5000, id: "18446744073709551616" }), "INVALID_PARAMETER"],
    [{ url: "/v1/leases/x" }, "INVALID_PARAMETER"],
    [put("a?ttl=1"), "INVALID_PARAMETER"],
    [put("a?ttl=5000&lease=7"), "INVALID_PARAMETER"],
  ] as const) {
    assert.equal(problemOf(await api.send(request)).code, code, JSON.stringify(request));
  }
});

test("only an administrator learns who created a lease", async () => {
  await using api = await makeApi();
  await api.send(grant({ id: "7", ttlMs: 5000 }));
  const headers = { authorization: api.bearer([{ prefix: "", verbs: ["read", "write"] }]) };
  const lease = (await api.send({ url: "/v1/leases/7", headers })).json();
  assert.deepEqual(Object.keys(lease), ["id", "ttlMs", "remainingMs", "keys"]);
});
