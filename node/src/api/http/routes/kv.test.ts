import assert from "node:assert/strict";
import { test } from "node:test";
import { makeApi, problemOf, until } from "../../../../testing/api/http/api.ts";

test("a put returns 201 with the revision as ETag, and 200 when the key existed", async () => {
  await using api = await makeApi();
  const first = await api.send({ method: "PUT", url: "/v1/kv/a", payload: "one" });
  assert.equal(first.statusCode, 201);
  assert.deepEqual(first.json(), { revision: 1, created: true });
  assert.equal(first.headers["etag"], '"01234567-1"');
  const second = await api.send({ method: "PUT", url: "/v1/kv/a", payload: "two" });
  assert.equal(second.statusCode, 200);
  assert.deepEqual(second.json(), { revision: 2, created: false });
});

test("a get returns the exact bytes with ETag and revision headers", async () => {
  await using api = await makeApi();
  const payload = Buffer.from(Array.from({ length: 256 }, (_, i) => i));
  await api.send({ method: "PUT", url: "/v1/kv/x", payload: "x" });
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "old" });
  await api.send({ method: "PUT", url: "/v1/kv/a", payload });
  const got = await api.send({ url: "/v1/kv/a" });
  assert.equal(got.statusCode, 200);
  assert.deepEqual(got.rawPayload, payload);
  assert.equal(got.headers["content-type"], "application/octet-stream");
  assert.equal(got.headers["etag"], '"01234567-3"');
  assert.equal(got.headers["x-kv-revision"], "3");
  assert.equal(got.headers["x-kv-create-revision"], "2");
  assert.equal(got.headers["x-kv-version"], "2");
  assert.equal(got.headers["x-kv-node"], "node-1");
  const head = await api.send({ method: "HEAD", url: "/v1/kv/a" });
  assert.equal(head.statusCode, 200);
  assert.equal(head.headers["content-length"], "256");
  assert.equal(head.rawPayload.length, 0);
});

test("an empty value is stored and returned like any other", async () => {
  await using api = await makeApi();
  await api.send({ method: "PUT", url: "/v1/kv/empty" });
  const got = await api.send({ url: "/v1/kv/empty" });
  assert.equal(got.statusCode, 200);
  assert.equal(got.rawPayload.length, 0);
});

test("keys can have any bytes: raw or encoded slashes, percent, plus, NUL, 0xff, dots", async () => {
  await using api = await makeApi();
  const same = [
    ["a/b", "a%2Fb"],
    ["caf%C3%A9", "caf%c3%a9"],
    ["a+b", "a%2Bb"],
  ] as const;
  for (const [one, other] of same) {
    await api.send({ method: "PUT", url: `/v1/kv/${one}`, payload: one });
    const got = await api.send({ url: `/v1/kv/${other}` });
    assert.equal(got.body, one);
  }
  const keys = ["%00", "%FF%FE", "%25", "%23", "%3F", "a//b", "a%2F..%2Fb", "{key}", "a%20b"];
  for (const key of keys) {
    await api.send({ method: "PUT", url: `/v1/kv/${key}`, payload: key });
  }
  for (const key of keys) {
    assert.equal((await api.send({ url: `/v1/kv/${key}` })).body, key);
  }
});

test("a missing key gets 404 KEY_NOT_FOUND, and an empty or malformed one 400 INVALID_KEY", async () => {
  await using api = await makeApi();
  assert.equal(problemOf(await api.send({ url: "/v1/kv/none" })).code, "KEY_NOT_FOUND");
  for (const url of ["/v1/kv/", "/v1/kv/%", "/v1/kv/%zz", "/v1/kv/a%2"]) {
    assert.equal(problemOf(await api.send({ url })).code, "INVALID_KEY", url);
  }
});

test("the error for a missing key mentions a revision only if the request asked for a specific revision", async () => {
  await using api = await makeApi();
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  // The applied state may be ahead of the revision that this node reports, so the key may have been
  // deleted after that revision (found by tests/integration/linearizability, seed 479522).
  for (const url of ["/v1/kv/none", "/v1/kv/none?consistency=stale"]) {
    assert.doesNotMatch(problemOf(await api.send({ url })).detail, /revision/);
  }
  const past = problemOf(await api.send({ url: "/v1/kv/none?revision=1" }));
  assert.match(past.detail, /at revision 1$/);
});

test("If-Match writes only if the revision is unchanged, and a 412 reports the current one", async () => {
  await using api = await makeApi();
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "2" });
  const stale = await api.send({
    method: "PUT",
    url: "/v1/kv/a",
    headers: { "if-match": '"1"' },
    payload: "3",
  });
  assert.equal(stale.statusCode, 412);
  assert.equal(stale.headers["etag"], '"01234567-2"');
  assert.equal(problemOf(stale).revision, 2);
  assert.equal((await api.send({ url: "/v1/kv/a" })).body, "2");
  const headers = { "if-match": '"2"' };
  const fresh = await api.send({ method: "PUT", url: "/v1/kv/a", headers, payload: "3" });
  assert.equal(fresh.statusCode, 200);
});

test("an ETag doesn't match the same revision of a recreated cluster", async () => {
  await using api = await makeApi();
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "theirs" });
  const etag = String((await api.send({ url: "/v1/kv/a" })).headers["etag"]);
  const foreign = etag.replace("01234567", "89abcdef");
  assert.notEqual(foreign, etag);
  const send = (method: "GET" | "PUT" | "DELETE", header: string, url = "/v1/kv/a") =>
    api.send({ method, url, headers: { [header]: foreign } });
  for (const method of ["PUT", "DELETE", "GET"] as const) {
    const response = await send(method, "if-match");
    assert.deepEqual([response.statusCode, response.headers["etag"]], [412, etag], method);
  }
  assert.equal((await send("PUT", "if-match", "/v1/kv/absent")).statusCode, 412);
  assert.equal((await send("DELETE", "if-match", "/v1/kv/absent")).statusCode, 412);
  assert.deepEqual((await send("GET", "if-none-match")).body, "theirs");
  const ours = { method: "PUT", url: "/v1/kv/a", headers: { "if-match": etag } } as const;
  assert.equal((await api.send(ours)).statusCode, 200);
});

test("If-None-Match: * only creates a key, and If-Match: * only updates one", async () => {
  await using api = await makeApi();
  const create = { method: "PUT", url: "/v1/kv/a", headers: { "if-none-match": "*" } } as const;
  const change = { method: "PUT", url: "/v1/kv/a", headers: { "if-match": "*" } } as const;
  const absent = await api.send({ ...change, payload: "1" });
  assert.equal(problemOf(absent).code, "CONDITION_FAILED");
  assert.equal(absent.headers["etag"], undefined);
  assert.equal((await api.send({ ...create, payload: "1" })).statusCode, 201);
  assert.equal((await api.send({ ...create, payload: "2" })).statusCode, 412);
  assert.equal((await api.send({ ...change, payload: "3" })).statusCode, 200);
});

test("unsupported conditional headers are rejected and change nothing", async () => {
  await using api = await makeApi();
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  const wrong = [
    { "if-match": "1" },
    { "if-match": 'W/"1"' },
    { "if-match": '"1", "2"' },
    { "if-match": '"0"' },
    { "if-none-match": '"1"' },
    { "if-match": "*", "if-none-match": "*" },
  ];
  for (const headers of wrong) {
    const put = await api.send({ method: "PUT", url: "/v1/kv/a", headers, payload: "2" });
    assert.equal(problemOf(put).code, "INVALID_HEADER", JSON.stringify(headers));
  }
  assert.equal(api.node.memory.proposals, 1);
});

test("a conditional get returns 304 without a body, or 412", async () => {
  await using api = await makeApi();
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  const get = (headers: Record<string, string>) => api.send({ url: "/v1/kv/a", headers });
  const unchanged = await get({ "if-none-match": '"9", "1"' });
  assert.equal(unchanged.statusCode, 304);
  assert.equal(unchanged.headers["etag"], '"01234567-1"');
  assert.equal(unchanged.rawPayload.length, 0);
  assert.equal((await get({ "if-none-match": "*" })).statusCode, 304);
  assert.equal((await get({ "if-none-match": '"2"' })).statusCode, 200);
  assert.equal((await get({ "if-match": '"2"' })).statusCode, 412);
  assert.equal((await get({ "if-match": '"1"' })).statusCode, 200);
  assert.equal((await get({ "if-none-match": '"a,b" , W/"1"' })).statusCode, 304);
  assert.equal((await get({ "if-match": 'W/"1"' })).statusCode, 412, "weak ETags never match");
  for (const malformed of ["1", '"1', '"1",', '*, "1"', "", 'w/"1"']) {
    const response = await get({ "if-none-match": malformed });
    assert.equal(problemOf(response).code, "INVALID_HEADER", malformed);
  }
  const absent = await api.send({ url: "/v1/kv/b", headers: { "if-match": "*" } });
  assert.equal(absent.statusCode, 412);
});

test("a delete honors If-Match, and returns 404 if the key doesn't exist", async () => {
  await using api = await makeApi();
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  const remove = (headers: Record<string, string> = {}) =>
    api.send({ method: "DELETE", url: "/v1/kv/a", headers });
  assert.equal((await remove({ "if-match": '"7"' })).statusCode, 412);
  const done = await remove({ "if-match": '"1"' });
  assert.deepEqual(done.json(), { revision: 2, deleted: 1 });
  assert.equal(problemOf(await remove()).code, "KEY_NOT_FOUND");
});

test("a get at a revision returns the old value, 410 if compacted, and 400 if in the future", async () => {
  await using api = await makeApi();
  for (const payload of ["1", "2", "3"]) {
    await api.send({ method: "PUT", url: "/v1/kv/a", payload });
  }
  const past = await api.send({ url: "/v1/kv/a?revision=2" });
  assert.equal(past.body, "2");
  assert.equal(past.headers["etag"], '"01234567-2"');
  const future = await api.send({ url: "/v1/kv/a?revision=9" });
  assert.equal(problemOf(future).code, "REVISION_IN_FUTURE");
  const payload = { revision: 3 };
  const compacted = await api.send({ method: "POST", url: "/v1/compact", payload });
  assert.deepEqual(compacted.json(), { revision: 3, compactRevision: 3 });
  const gone = await api.send({ url: "/v1/kv/a?revision=2" });
  assert.equal(gone.statusCode, 410);
  assert.equal(problemOf(gone).code, "REVISION_COMPACTED");
});

test("concurrent gets share a read barrier, and a stale get of fresh data needs none", async () => {
  await using api = await makeApi();
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  const { memory } = api.node;
  const all = await Promise.all(Array.from({ length: 20 }, () => api.send({ url: "/v1/kv/a" })));
  assert.ok(all.every(({ body }) => body === "1"));
  assert.ok(memory.barriers < 20, `${memory.barriers} barriers for 20 gets`);
  const before = memory.barriers;
  memory.staleness = 41.2;
  const stale = await api.send({ url: "/v1/kv/a?consistency=stale&maxStaleness=100" });
  assert.equal(stale.headers["x-kv-staleness"], "42");
  assert.equal(memory.barriers, before);
  memory.staleness = null;
  const unknown = await api.send({ url: "/v1/kv/a?consistency=stale" });
  assert.equal(unknown.headers["x-kv-staleness"], "unknown");
});

test("data older than maxStaleness is refreshed first, and not served if that fails", async () => {
  await using api = await makeApi();
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  const { memory } = api.node;
  for (const url of ["/v1/kv/a?", "/v1/kv/a?revision=1&", "/v1/kv?prefix=&"]) {
    for (const age of [41, null]) {
      memory.staleness = age;
      const before = memory.barriers;
      const refreshed = await api.send({ url: `${url}consistency=stale&maxStaleness=40` });
      assert.equal(refreshed.headers["x-kv-staleness"], "0", url);
      assert.equal(memory.barriers, before + 1);
    }
    memory.staleness = 41;
    memory.reject("DEADLINE_EXCEEDED");
    const tooOld = await api.send({ url: `${url}consistency=stale&maxStaleness=40` });
    assert.equal(problemOf(tooOld).code, "STALENESS_EXCEEDED");
    memory.rejection = null;
  }
});

test("a get never joins a read barrier that began before the get arrived", async () => {
  await using api = await makeApi();
  const { memory } = api.node;
  await api.send({ method: "PUT", url: "/v1/kv/a", payload: "1" });
  const { promise, resolve } = Promise.withResolvers<void>();
  memory.gate = promise;
  const first = api.send({ url: "/v1/kv/a" });
  await until(() => memory.barriers === 1);
  const second = api.send({ url: "/v1/kv/a" });
  await until(() => memory.barriers === 2);
  resolve();
  await Promise.all([first, second]);
});

test("a value that can't be decrypted gets VALUE_UNREADABLE, and the log omits the value", async () => {
  await using api = await makeApi();
  const value = Buffer.from("not sealed with this ring, secret");
  const command = {
    type: "put",
    key: Buffer.from("k"),
    value,
    condition: { type: "none" },
  } as const;
  await api.node.memory.propose(command);
  const got = await api.send({ url: "/v1/kv/k" });
  assert.equal(problemOf(got).code, "VALUE_UNREADABLE");
  assert.match(api.logged.join(""), /"code":"VALUE_UNREADABLE"/);
  assert.doesNotMatch(api.logged.join(""), /not sealed/);
});
