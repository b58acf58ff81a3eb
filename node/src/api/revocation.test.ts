/** Shows that removing a tenant never lets it, or its successor, reach anything new. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { generatePassword } from "../../../client/src/password.ts";
import { putOf, rangeOf } from "../../testing/api/grpc/requests.ts";
import { makeApi, until } from "../../testing/api/http/api.ts";
import { endpoints, type Sample, startApis, type TestNode } from "../../testing/api/methods.ts";
import { ISSUER, makeDirectory } from "../../testing/auth/auth.ts";
import { deadlineIn } from "../runtime/index.ts";

const { hash, password } = await generatePassword();
const red = { passwords: [hash], roles: ["root"], namespace: "red/" };

const named = (name: string) => endpoints.find((one) => one.name === name) ?? assert.fail(name);

const reads: Readonly<Record<string, Sample>> = {
  "GET /v1/kv/{key}": { path: "/v1/kv/a" },
  "GET /v1/kv": { path: "/v1/kv?prefix=" },
  "POST /v1/txn": { body: JSON.stringify({ success: [{ type: "get", key: "a" }] }) },
  "/etcdserverpb.KV/Range": { message: rangeOf("a") },
  "/etcdserverpb.KV/Put": { message: putOf("a", "x", { prevKv: true }) },
  "/etcdserverpb.KV/Txn": {
    message: { success: [{ request: { $case: "requestRange", value: rangeOf("a") } }] },
  },
};
const revocations = {
  "its user is deleted": { method: "DELETE" },
  "its role is revoked": { method: "PUT", payload: { ...red, roles: ["other"] } },
} as const;

for (const [what, revocation] of Object.entries(revocations)) {
  test(`a request that waits for a lagging node gets no later data if ${what}`, async () => {
    await using node = await startApis();
    const permissions = [{ key: "other", verbs: ["read", "write"] }];
    await node.send({ method: "PUT", url: "/v1/roles/other", payload: { permissions } });
    await node.send({ method: "PUT", url: "/v1/users/red", payload: red });
    const login = { name: "red", password };
    const { token } = (
      await node.send({ method: "POST", url: "/v1/login", payload: login })
    ).json();
    const { memory } = node.node;
    const leaks: string[] = [];
    for (const [name, sample] of Object.entries(reads)) {
      await node.send({ method: "PUT", url: "/v1/users/red", payload: red });
      const endpoint = named(name);
      const [caughtUp, { barriers }] = [Promise.withResolvers<void>(), memory];
      memory.gate = caughtUp.promise;
      const call = node.call(endpoint, `Bearer ${token}`, sample);
      await until(() => memory.barriers > barriers || memory.waiting > 0);
      memory.gate = Promise.resolve();
      await node.send({ ...revocation, url: "/v1/users/red" });
      await node.send({ method: "PUT", url: "/v1/kv/red/a", payload: "secret" });
      caughtUp.resolve();
      if (/secret|c2VjcmV0/.test(await call.read())) leaks.push(name);
      else if (endpoint.rules.mutates) {
        assert.match(`${await call.head} ${call.received}`, /OUTCOME_UNKNOWN|timed out/, name);
      }
    }
    assert.deepEqual(leaks, []);
  });
}

const grants = [{ prefix: "", verbs: ["read", "write"] }] as const;

test("a lost namespace is stored, and voids its clients' grants until it's released", async () => {
  using directory = makeDirectory();
  const own = { name: "red", match: { iss: ISSUER, sub: "red" }, namespace: "red/", grants: [] };
  const file = directory.write("policies", JSON.stringify({ policies: [own] }));
  await using node = await startApis(`--auth.policiesFile=${file}`);
  const { users, userSync } = node.setup.service;
  const headers = { authorization: node.bearer(grants, "red") };
  const statusWith = async (policies: object): Promise<number> => {
    directory.write("policies", JSON.stringify(policies));
    await node.auth.reload();
    return (await node.send({ method: "GET", url: "/v1/kv?prefix=", headers })).statusCode;
  };
  await users.saveBindings();
  await until(() => node.auth.authorizer.wantedBindings() === null);
  const stored = (await userSync.current(deadlineIn(1000))).directory;
  assert.deepEqual([stored.records?.bindings[0]?.namespace, stored.roles], ["red/", []]);
  const watch = node.call(named("GET /v1/watch"), headers.authorization, {
    path: "/v1/watch?prefix=",
  });
  await watch.head;
  assert.equal(await statusWith({ policies: [] }), 403);
  await node.send({ method: "PUT", url: "/v1/kv/red/a", payload: "secret" });
  assert.match(await watch.read(), /FORBIDDEN/);
  node.auth.authorizer.setUsers(null);
  assert.equal(await statusWith({ policies: [] }), 403);
  const other = { authorization: node.bearer(grants, "other") };
  assert.equal((await node.send({ url: "/v1/kv/a", headers: other })).statusCode, 503);
  node.auth.authorizer.setUsers(stored);
  assert.equal(await statusWith({ policies: [{ ...own, name: "renamed" }] }), 200);
  assert.equal(await statusWith({ policies: [], releasedNamespaces: ["red/"] }), 200);
  assert.deepEqual(node.auth.authorizer.wantedBindings(), []);
});

for (const isStored of [false, true]) {
  const store = isStored ? "is out of reach" : "never got its record";
  test(`a policy that is removed during a restart frees no client if the store ${store}`, async () => {
    using directory = makeDirectory();
    const own = { name: "red", match: { iss: ISSUER, sub: "red" }, namespace: "red/", grants: [] };
    const file = directory.write("policies", JSON.stringify({ policies: [own] }));
    await using before = await makeApi(`--auth.policiesFile=${file}`);
    const save = await before.auth.keepBindings(`${directory.path}/bindings`);
    if (isStored) {
      await before.setup.service.users.saveBindings();
      await until(() => before.auth.authorizer.wantedBindings() === null);
      await save();
    }
    await using after = await makeApi();
    const { authorizer } = after.auth;
    if (isStored) authorizer.setUsers(null);
    await after.auth.keepBindings(`${directory.path}/bindings`);
    assert.deepEqual(authorizer.authenticate(after.bearer(undefined, "red")).grants, []);
    // The store may have released a binding that it had, so only the others are stored again.
    authorizer.setUsers({ revision: 3, users: [], roles: [] });
    assert.equal(authorizer.wantedBindings()?.length, isStored ? undefined : 1);
  });
}

test("a new node catches up before it lets a former tenant with admin write", async () => {
  await using api = await makeApi();
  const { memory } = api.node;
  const caughtUp = Promise.withResolvers<void>();
  [memory.staleness, memory.gate] = [null, caughtUp.promise];
  const headers = { authorization: api.bearer(undefined, "red") };
  const put = api.send({ method: "PUT", url: "/v1/users/mine", headers, payload: { roles: [] } });
  await until(() => memory.barriers > 0);
  const match = JSON.stringify({ iss: ISSUER, sub: "red" });
  const bindings = [{ source: "policy red", match, namespace: "red/" }];
  const records = { bindings, floors: [], vacated: [] };
  api.auth.authorizer.setUsers({ revision: 2, users: [], roles: [], records });
  caughtUp.resolve();
  await put;
  assert.equal(api.auth.authorizer.hasUser("mine"), false);
});

function pastReads(key: string, at: number): readonly (readonly [string, Sample])[] {
  const value = { ...rangeOf(key), revision: BigInt(at) };
  return [
    ["GET /v1/kv/{key}", { path: `/v1/kv/${key}?revision=${at}` }],
    ["GET /v1/kv", { path: `/v1/kv?prefix=${key}&revision=${at}` }],
    // The next revision is that of the delete.
    ["GET /v1/watch", { path: `/v1/watch?prefix=${key}&previous=true&revision=${at + 1}` }],
    ["/etcdserverpb.KV/Range", { message: value }],
    [
      "/etcdserverpb.KV/Txn",
      { message: { success: [{ request: { $case: "requestRange", value } }] } },
    ],
  ];
}

/** Deletes a tenant, sends a request, and checks that only the tenant's past looks compacted. */
async function assertHiddenAfter(succession: Parameters<TestNode["send"]>[0]): Promise<void> {
  await using node = await startApis();
  const put = (url: string, payload: string | object) => node.send({ method: "PUT", url, payload });
  await put("/v1/users/red", red);
  await put("/v1/users/inner", { roles: [], namespace: "red/inner/" });
  for (const key of ["red/inner/a", "red0/a", "red/a"]) await put(`/v1/kv/${key}`, "secret");
  const inRed = node.bearer(grants, "red", "red/");
  const swap = () =>
    node.send({
      ...{ method: "POST", url: "/v1/txn" },
      headers: { authorization: inRed, "idempotency-key": "0123456789abcdef" },
      payload: { success: [{ type: "put", key: "a", value: "c2VjcmV0", returnPrevious: true }] },
    });
  const { revision } = (await swap()).json();
  await node.send({ method: "DELETE", url: "/v1/users/red" });
  await node.send({ method: "DELETE", url: "/v1/kv/red/a" });
  await node.send(succession);
  const onPrefix = node.bearer([{ prefix: "re", verbs: ["read"] }]);
  for (const [token, key] of [
    [inRed, "a"],
    [onPrefix, "red/a"],
  ] as const) {
    for (const [name, sample] of pastReads(key, revision)) {
      const call = node.call(named(name), token, sample);
      assert.match(`${await call.head} ${await call.read()}`, /compacted/, name);
    }
  }
  assert.equal((await swap()).json().code, "OUTCOME_UNKNOWN");
  const success = [
    { request: { $case: "requestPut", value: putOf("b", "new") } },
    { request: { $case: "requestRange", value: { ...rangeOf("a"), revision: BigInt(revision) } } },
  ];
  const mixed = node.call(named("/etcdserverpb.KV/Txn"), inRed, { message: { success } });
  assert.match(`${await mixed.head} ${await mixed.read()}`, /has been compacted/);
  assert.equal((await node.send({ method: "GET", url: "/v1/kv/red/b" })).statusCode, 404);
  const read = (authorization: string, key: string, at = revision) =>
    node.send({ method: "GET", url: `/v1/kv/${key}?revision=${at}`, headers: { authorization } });
  assert.equal((await read(inRed, "a", revision + 1)).statusCode, 404);
  assert.equal((await read(onPrefix, "red/inner/a")).body, "secret");
  assert.equal((await read(onPrefix, "red0/a")).body, "secret");
  assert.equal((await read(node.bearer(grants), "red/a")).body, "secret");
}

test("an administrator can hide a deleted tenant's history", () =>
  assertHiddenAfter({ method: "DELETE", url: "/v1/tenants/history?prefix=red/" }));

test("only a deleted tenant's past looks compacted once its prefix gets a new user", () =>
  assertHiddenAfter({ method: "PUT", url: "/v1/users/next", payload: red }));
