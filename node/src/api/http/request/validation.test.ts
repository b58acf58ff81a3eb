import assert from "node:assert/strict";
import { test } from "node:test";
import Type from "typebox";
import { problemOf } from "../../../../testing/api/http/api.ts";
import { listen } from "../../../../testing/api/http/wire.ts";
import { binary } from "../route.ts";
import { parseQuery } from "./validation.ts";

const properties = {
  key: binary("A key"),
  limit: Type.Integer({ minimum: 1, maximum: 9 }),
  count: Type.Boolean(),
  only: Type.Enum(["put", "delete"]),
};

function parse(query: string): unknown {
  return parseQuery(query, { type: "object", properties });
}

test("query parameters get the types of their schemas", () => {
  assert.deepEqual(parse("key=%ff+a&limit=9&count&only=put"), {
    key: Buffer.from([0xff, 0x20, 0x61]),
    limit: 9,
    count: true,
    only: "put",
  });
});

test("an unknown, repeated or malformed parameter is rejected by name", () => {
  const messages = {
    "constructor=1": /^unknown parameter "constructor"/,
    "__proto__=1": /^unknown parameter "__proto__"/,
    "count=false&count=false": /^parameter count is given twice/,
    "key=&key=": /^parameter key is given twice/,
    "limit=10": /^parameter limit must be a whole number from 1 to 9/,
    "limit=1e0": /^parameter limit must be a whole number/,
    "count=1": /^parameter count must be true or false/,
    "only=get": /^parameter only must be put or delete/,
    "only=%ff": /^parameter only is not percent-encoded UTF-8/,
  };
  for (const [query, message] of Object.entries(messages)) {
    assert.throws(() => parse(query), { code: "INVALID_PARAMETER", message }, query);
  }
  assert.throws(() => parse("key=%f"), { code: "INVALID_KEY" });
});

test("the fast path validates headers as fastify does", async () => {
  await using on = await listen();
  let viaFastify = 0;
  on.api.server.app.server.on("request", () => (viaFastify += 1));
  const headers = { authorization: on.api.bearer(), "x-kv-timeout-ms": "0", "x-request-id": "a" };
  const fast = await fetch(`http://${on.address}/v1/kv/a`, { headers });
  const problem = problemOf(await on.api.send({ url: "/v1/kv/a", headers }));
  assert.equal(problem.code, "INVALID_HEADER");
  assert.deepEqual(await fast.json(), problem);
  assert.equal(viaFastify, 0);
});
