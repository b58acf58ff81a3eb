/** Tests that a request with several keys is authorized or rejected as a whole. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { BatchOperation, Grant, ListPage } from "@kvcluster/protocol";
import type { LightMyRequestResponse } from "fastify";
import { everything, type Matrix, makeMatrix, tokenFor } from "./matrix.test-kit.ts";

const root = tokenFor(everything);
const app: Grant = { prefix: "app/", verbs: ["read", "write"] };

async function seed(matrix: Matrix): Promise<void> {
  for (const key of ["a", "app.", "app/1", "app/2", "app/3", "app0", "b/1", "b/2", "b/3"]) {
    const url = `/v1/kv/${encodeURIComponent(key)}`;
    const put = await matrix.send({ method: "PUT", url, payload: `secret of ${key}` }, root);
    assert.equal(put.statusCode, 201);
  }
}

function range(start: string, end: string): string {
  return `start=${encodeURIComponent(start)}&end=${encodeURIComponent(end)}`;
}

function keysOf(response: LightMyRequestResponse): (string | undefined)[] {
  assert.equal(response.statusCode, 200, response.body);
  return response.json<ListPage>().items.map((item) => item.key);
}

function assertForbidden(response: LightMyRequestResponse, what: string): void {
  assert.equal(response.statusCode, 403, `${what}: ${response.body}`);
  assert.equal(response.json<{ code: string }>().code, "FORBIDDEN", what);
}

function batchOf(operations: readonly BatchOperation[]) {
  return {
    method: "POST",
    url: "/v1/batch",
    payload: JSON.stringify({ operations }),
    headers: { "content-type": "application/json" },
  } as const;
}

test("a batch with one unauthorized operation, at any position, is rejected as a whole", async () => {
  await using matrix = await makeMatrix();
  await seed(matrix);
  const proposals = matrix.node.memory.proposals;
  const inside = (n: number): BatchOperation => ({ type: "put", key: `app/${n}`, value: "eA==" });
  const outside: readonly BatchOperation[] = [
    { type: "put", key: "b/1", value: "eA==" },
    { type: "delete", key: "b/1" },
    { type: "delete", key: "app" },
    { type: "put", key: "app0", value: "eA==" },
    { type: "put", keyBase64: Buffer.from("b/1").toString("base64"), value: "eA==" },
    { type: "delete", keyBase64: Buffer.from([0x61, 0x70, 0x70, 0xff]).toString("base64") },
  ];
  for (const operation of outside) {
    for (const at of [0, 1, 2]) {
      const operations = [inside(1), inside(2)].toSpliced(at, 0, operation);
      const response = await matrix.send(batchOf(operations), tokenFor([app]));
      assertForbidden(response, JSON.stringify(operations));
    }
  }
  assert.equal(matrix.node.memory.proposals, proposals, "nothing was proposed");
  const good = await matrix.send(batchOf([inside(1), inside(2)]), tokenFor([app]));
  assert.equal(good.statusCode, 200, good.body);
});

test("a batch may span prefixes when each of its keys is granted", async () => {
  await using matrix = await makeMatrix();
  await seed(matrix);
  const both = tokenFor([app, { prefix: "b/", verbs: ["write"] }]);
  const operations: BatchOperation[] = [
    { type: "delete", key: "app/1" },
    { type: "delete", key: "b/1" },
  ];
  assert.equal((await matrix.send(batchOf(operations), both)).statusCode, 200);
  const readOnly = tokenFor([app, { prefix: "b/", verbs: ["read"] }]);
  assertForbidden(await matrix.send(batchOf(operations), readOnly), "read is not write");
});

test("an empty batch doesn't bypass authorization", async () => {
  await using matrix = await makeMatrix();
  const response = await matrix.send(batchOf([]), tokenFor([]));
  assert.ok(response.statusCode === 403 || response.statusCode === 400, response.body);
});

test("listing or deleting a range that extends beyond the granted prefix is rejected", async () => {
  await using matrix = await makeMatrix();
  await seed(matrix);
  const proposals = matrix.node.memory.proposals;
  const token = tokenFor([app]);
  /** Open-ended key ranges. They're valid in a list, but a delete with one is always rejected. */
  const open = [range("app/2", ""), range("", "app/2"), "start=app/2", "end=app/2", "prefix="];
  const outside = [
    ...open,
    range("app/2", "app0\0"),
    range("app/2", "b/2"),
    range("app.", "app/2"),
    range("a", "b"),
    "prefix=app",
    "prefix=a",
    "prefix=b/",
    "prefix=app%00",
    "prefix=app%2E",
    "prefix=app%FF",
  ];
  for (const query of outside) {
    if (query.startsWith("prefix=")) {
      const tree = await matrix.send({ url: `/v1/kv?${query}&delimiter=/` }, token);
      assertForbidden(tree, `the tree of ${query}`);
    }
    for (const method of ["GET", "DELETE"] as const) {
      const response = await matrix.send({ method, url: `/v1/kv?${query}` }, token);
      if (method === "DELETE" && open.includes(query))
        assert.equal(response.statusCode, 400, query);
      else assertForbidden(response, `${method} ${query}`);
      assert.doesNotMatch(response.body, /secret of/);
    }
  }
  const all = await matrix.send({ method: "DELETE", url: "/v1/kv?all=true" }, token);
  assertForbidden(all, "DELETE all=true");
  assert.equal(matrix.node.memory.proposals, proposals, "nothing was deleted");
});

test("a range inside the granted prefix is served, up to the prefix's exact bounds", async () => {
  await using matrix = await makeMatrix();
  await seed(matrix);
  const list = async (query: string) =>
    keysOf(await matrix.send({ url: `/v1/kv?${query}` }, tokenFor([app])));
  assert.deepEqual(await list("prefix=app/"), ["app/1", "app/2", "app/3"]);
  assert.deepEqual(await list("prefix=app%2F"), ["app/1", "app/2", "app/3"]);
  assert.deepEqual(await list(range("app/", "app0")), ["app/1", "app/2", "app/3"]);
  assert.deepEqual(await list(range("app/2", "app/3")), ["app/2"]);
  assert.deepEqual(await list("prefix=app/2"), ["app/2"]);
});

test("a continue token grants no access to keys outside the caller's prefix", async () => {
  await using matrix = await makeMatrix();
  await seed(matrix);
  const first = await matrix.send({ url: "/v1/kv?prefix=b/&limit=1" }, root);
  const next = encodeURIComponent(first.json<ListPage>().continue ?? "");
  assert.notEqual(next, "");
  const token = tokenFor([app]);
  const follow = (query: string, as: string) =>
    matrix.send({ url: `/v1/kv?${query}&continue=${next}` }, as);
  assertForbidden(await follow("prefix=b/", token), "its own range");
  const moved = await follow("prefix=app/", token);
  assert.equal(moved.json<{ code: string }>().code, "INVALID_CONTINUE");
  assert.deepEqual(keysOf(await follow("prefix=b/", root)), ["b/2", "b/3"]);
});

test("each page of a list is authorized separately, so revoking a grant ends the list", async () => {
  await using matrix = await makeMatrix();
  await seed(matrix);
  const first = await matrix.send({ url: "/v1/kv?prefix=app/&limit=1" }, tokenFor([app]));
  const next = encodeURIComponent(first.json<ListPage>().continue ?? "");
  const other = tokenFor([{ prefix: "b/", verbs: ["read"] }]);
  const second = await matrix.send({ url: `/v1/kv?prefix=app/&limit=1&continue=${next}` }, other);
  assertForbidden(second, "the second page");
});

test("a response of 403 is the same whether the key exists or not", async () => {
  await using matrix = await makeMatrix();
  await seed(matrix);
  const responses = await Promise.all(
    ["/v1/kv/b%2F1", "/v1/kv/b%2F9"].map((url) => matrix.send({ url }, tokenFor([app]))),
  );
  const plain = responses.map(({ body, statusCode, headers }) => ({
    statusCode,
    body: body.replace(/b\/[19]/, "b/?").replace(/"requestId":"[^"]*"/, ""),
    revision: headers["x-kv-revision"],
    etag: headers["etag"],
  }));
  assert.deepEqual(plain[0], plain[1]);
});

test("a grant's prefix is matched by bytes, even if it ends inside a UTF-8 character", async () => {
  await using matrix = await makeMatrix();
  const put = (key: string, grants: readonly Grant[]) =>
    matrix.send({ method: "PUT", url: `/v1/kv/${key}`, payload: "x" }, tokenFor(grants));
  const cafe: Grant = { prefix: "café/", verbs: ["write"] };
  assert.equal((await put("caf%C3%A9/a", [cafe])).statusCode, 201);
  assertForbidden(await put("cafe%CC%81/a", [cafe]), "the decomposed form");
  assertForbidden(await put("caf%E9/a", [cafe]), "the latin1 byte");
  const slash: Grant = { prefix: "a/b", verbs: ["write"] };
  assert.equal((await put("a%2Fb", [slash])).statusCode, 201);
  assert.equal((await put("a/b", [slash])).statusCode, 200);
  assertForbidden(await put("a%252Fb", [slash]), "decoded once, not twice");
});
