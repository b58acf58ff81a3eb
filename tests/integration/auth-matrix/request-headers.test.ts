/**
 * Tests headers that make a request conditional or change its effect. Every route must honor or
 * reject them, because ignoring one could overwrite or delete what the caller wanted to protect.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { everything, type Matrix, makeMatrix, tokenFor } from "./matrix.test-kit.ts";
import { sampleOf } from "./samples.test-kit.ts";

/**
 * Conditions that don't hold for the sample key `app/a` at revision 1, and the response to each.
 */
const honored: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  "GET /v1/kv/{key}": { "if-match": 412, "if-none-match": 304 },
  "HEAD /v1/kv/{key}": { "if-match": 412, "if-none-match": 304 },
  "PUT /v1/kv/{key}": { "if-match": 412, "if-none-match": 412 },
  "DELETE /v1/kv/{key}": { "if-match": 412 },
};

const headers: Readonly<Record<string, string>> = {
  "if-match": '"9"',
  "if-none-match": "*",
  "if-unmodified-since": "Thu, 01 Jan 1970 00:00:00 GMT",
  "content-range": "bytes 0-1/2",
  // No route accepts this malformed idempotency key.
  "idempotency-key": "two words",
};

async function write(matrix: Matrix): Promise<void> {
  const request = { method: "PUT", url: "/v1/kv/app/a", payload: "before" } as const;
  const response = await matrix.send(request, tokenFor(everything));
  assert.equal(response.statusCode, 201);
}

test("a request with an unmet precondition header changes nothing: each route honors the header or returns 400", async () => {
  await using matrix = await makeMatrix();
  await write(matrix);
  const routes = matrix.routes.filter(({ url }) => url.startsWith("/v1") && url !== "/v1/login");
  assert.ok(routes.length >= 20);
  for (const route of routes) {
    const name = `${route.method} ${route.url}`;
    for (const [header, value] of Object.entries(headers)) {
      const { request } = sampleOf(route);
      const conditional = { ...request, headers: { ...request.headers, [header]: value } };
      const response = await matrix.send(conditional, tokenFor(everything));
      const expected = honored[name]?.[header] ?? 400;
      assert.equal(response.statusCode, expected, `${name} with ${header}: ${response.body}`);
      if (expected !== 400 || route.method === "HEAD") continue;
      const { code, detail } = response.json<{ code: string; detail: string }>();
      const isRejected = code === "UNSUPPORTED_HEADER" || code === "INVALID_HEADER";
      const isNamed = isRejected && detail.toLowerCase().includes(header);
      assert.ok(isNamed || name === "DELETE /v1/kv/{key}", `${name}, ${header}: ${detail}`);
    }
  }
  const after = await matrix.send({ url: "/v1/kv/app/a" }, tokenFor(everything));
  assert.equal(after.body, "before");
  assert.equal(matrix.node.memory.store.summary.revision, 1);
  assert.equal(matrix.node.phaseNow, "serving");
});

test("a mutating route that takes no body rejects a request with a body", async () => {
  await using matrix = await makeMatrix();
  await write(matrix);
  for (const route of matrix.routes.filter(({ method }) => method !== "GET" && method !== "HEAD")) {
    if (route.url === "/v1/login") continue;
    const { request } = sampleOf(route);
    if (request.payload !== undefined) continue;
    const response = await matrix.send({ ...request, payload: "{}" }, tokenFor(everything));
    assert.equal(response.json<{ code: string }>().code, "INVALID_BODY", route.url);
  }
  assert.equal(matrix.node.memory.proposals, 1);
  assert.equal(matrix.node.phaseNow, "serving");
});
