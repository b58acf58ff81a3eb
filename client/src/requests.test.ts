import assert from "node:assert/strict";
import { test } from "node:test";
import { reject, startBackend } from "../testing/http/backend.ts";
import { KVStoreClient } from "./client.ts";
import { textOf } from "./encoding.ts";
import { batchBody, conditionHeaders, deletePath, keyPath, listPath } from "./requests.ts";

test("keys with arbitrary bytes are encoded in paths and queries", () => {
  assert.equal(keyPath("users/ann e?#%"), "/v1/kv/users/ann%20e%3F%23%25");
  assert.equal(keyPath(new Uint8Array([0, 0xff, 0x2f])), "/v1/kv/%00%FF/");
  assert.equal(keyPath("a/../b"), "/v1/kv/a%2F..%2Fb");
  assert.equal(deletePath({ prefix: "a/ü" }), "/v1/kv?prefix=a%2F%C3%BC");
  assert.equal(deletePath({ start: "a", end: "b" }), "/v1/kv?start=a&end=b");
  assert.equal(deletePath({ all: true }), "/v1/kv?all=true");
});

test("write conditions are sent as the conditional headers of RFC 9110", () => {
  assert.deepEqual(conditionHeaders({ ifRevision: 5 }, null), { "if-match": '"5"' });
  const ifMatch = { "if-match": '"1a2b3c4d-5"' };
  assert.deepEqual(conditionHeaders({ ifRevision: 5 }, "1a2b3c4d"), ifMatch);
  assert.deepEqual(conditionHeaders({ ifAbsent: true }, "1a2b3c4d"), { "if-none-match": "*" });
  assert.deepEqual(conditionHeaders({ ifExists: true }, "1a2b3c4d"), { "if-match": "*" });
  assert.deepEqual(conditionHeaders({}, "1a2b3c4d"), {});
});

test("a compare-and-set can't succeed on a different cluster than the one from which the client read the revision", async () => {
  const backend = await startBackend("a");
  await using client = new KVStoreClient({ endpoints: backend.url });
  const conditions: unknown[] = [];
  const become = (etag: string): void => {
    backend.behaviour = (request, response, body) => {
      const condition = request.headers["if-match"];
      conditions.push(condition);
      response.setHeader("etag", etag);
      const conflict = { status: 412, retryable: false, revision: 3 };
      if (condition === etag) response.end('{"revision":4,"created":false}');
      else reject("CONDITION_FAILED", conflict)(request, response, body);
    };
  };
  const replace = () => client.compareAndSet("k", 3, { value: "v" });
  become('"3"');
  assert.equal((await replace()).type, "set", "no cluster is known yet");
  become('"aaaaaaaa-3"');
  assert.deepEqual(await replace(), { type: "conflict", revision: 3 });
  assert.equal((await replace()).type, "set");
  become('"bbbbbbbb-3"');
  assert.deepEqual(await replace(), { type: "conflict", revision: 3 });
  assert.equal((await replace()).type, "set", "the conflict named the new cluster");
  const [a, b] = ['"aaaaaaaa-3"', '"bbbbbbbb-3"'];
  assert.deepEqual(conditions, ['"3"', '"3"', a, a, b]);
});

test("a page requests no more keys than remain of the limit, or than the page size allows", () => {
  const limitOf = (path: string): string | null =>
    new URLSearchParams(path.split("?")[1]).get("limit");
  assert.equal(limitOf(listPath({}, null, Number.POSITIVE_INFINITY)), "1000");
  assert.equal(limitOf(listPath({ pageSize: 10 }, null, 3)), "3");
  assert.equal(limitOf(listPath({ pageSize: 5_000 }, null, 9_000)), "1000");
  const stale = listPath(
    { prefix: "p", consistency: "stale", maxStalenessMs: 50, revision: 8, keysOnly: true },
    "a+b/=",
    1,
  );
  const parameters = new URLSearchParams(stale.split("?")[1]);
  assert.deepEqual(Object.fromEntries(parameters), {
    prefix: "p",
    consistency: "stale",
    maxStaleness: "50",
    limit: "1",
    keysOnly: "true",
    continue: "a+b/=",
  });
  // Send `revision` only for the first page: the node rejects it along with a continue token.
  assert.equal(listPath({ revision: 8 }, null, 1), "/v1/kv?prefix=&revision=8&limit=1");
});

test("a list with a delimiter sends it in the query", () => {
  const path = listPath({ prefix: "a/", delimiter: "/" }, null, 7);
  assert.equal(path, "/v1/kv?prefix=a%2F&delimiter=%2F&limit=7");
});

test("a batch carries keys as text or base64 and values in base64", () => {
  const body = batchBody(
    [
      { type: "put", key: "a", value: "1" },
      { type: "put", key: new Uint8Array([0xff]), value: new Uint8Array([0]) },
      { type: "delete", key: "b" },
    ],
    () => ({}),
  );
  assert.deepEqual(JSON.parse(Buffer.from(body).toString()), {
    operations: [
      { type: "put", key: "a", value: "MQ==" },
      { type: "put", keyBase64: "/w==", value: "AA==" },
      { type: "delete", key: "b" },
    ],
  });
});

test("a list goes through its pages, in order, and stops at its limit", async () => {
  const backend = await startBackend("a");
  const keys = Array.from({ length: 7 }, (_, i) => `k${i}`);
  backend.behaviour = (request, response) => {
    const query = new URL(request.url ?? "", "http://x").searchParams;
    const from = Number(query.get("continue") ?? 0);
    const to = from + Math.min(Number(query.get("limit")), 3);
    const items = keys.slice(from, to).map((key, i) => ({
      key,
      value: Buffer.from(String(from + i)).toString("base64"),
      modRevision: 1,
      createRevision: 1,
      version: 1,
    }));
    const next = to < keys.length ? { continue: String(to) } : {};
    const prefixes = query.has("delimiter") ? { prefixes: [{ key: "a/" }] } : {};
    response.end(JSON.stringify({ revision: 4, items, ...prefixes, ...next }));
  };
  await using client = new KVStoreClient({ endpoints: backend.url });
  const listed = await Array.fromAsync(client.list({ prefix: "k" }), (entry) => entry.keyText());
  assert.deepEqual(listed, keys);
  const limited = await Array.fromAsync(client.list({ limit: 5 }), (entry) => entry.text());
  assert.deepEqual(limited, ["0", "1", "2", "3", "4"]);
  const before = backend.received.length;
  for await (const page of client.pages({})) {
    assert.deepEqual([page.entries.length, page.revision], [3, 4]);
    break;
  }
  assert.equal(backend.received.length - before, 1, "a page is fetched when it is wanted");
  for await (const page of client.pages({ delimiter: "/", limit: 4 })) {
    assert.deepEqual(page.prefixes.map(textOf), ["a/"]);
  }
  assert.equal(backend.received.length - before, 2, "prefixes count towards the limit");
});
