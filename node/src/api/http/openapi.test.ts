import assert from "node:assert/strict";
import { test } from "node:test";
import { type ErrorCode, errorTable } from "@kvcluster/protocol";
import { Validator } from "@seriousme/openapi-schema-validator";
import { describeApi } from "../../../../scripts/generators/openapi.ts";
import { sampleOf } from "../../../../tests/integration/auth-matrix/samples.test-kit.ts";
import { makeApi, problemOf } from "../../../testing/api/http/api.ts";
import { ApiError } from "../../service/index.ts";
import { apiRoutes } from "./create.ts";
import { ApiServer } from "./http-server.ts";
import { problemResponse } from "./response/problem.ts";
import { jsonResponse, route } from "./route.ts";

const document = JSON.parse(JSON.stringify(describeApi()));

test("the API description is valid OpenAPI 3.1", async () => {
  const outcome = await new Validator().validate(structuredClone(document));
  assert.deepEqual(outcome.errors ?? [], []);
  assert.equal(outcome.valid, true);
});

test("the OpenAPI document has every registered route and no other", async () => {
  await using api = await makeApi();
  const documented = Object.entries(document.paths).flatMap(([path, operations]) =>
    Object.keys(Object(operations)).map((method) => `${method.toUpperCase()} ${path}`),
  );
  const declared = apiRoutes.map(({ method, path }) => `${method} ${path}`);
  assert.deepEqual(documented.sort(), declared.sort());
  for (const { method, url } of apiRoutes) {
    assert.ok(api.server.app.hasRoute({ method, url }), `${method} ${url}`);
  }
});

test("operation ids are unique, references resolve, every parameter is described", () => {
  const text = JSON.stringify(document);
  for (const [, name = ""] of text.matchAll(/"#\/components\/schemas\/([A-Za-z]+)"/g)) {
    assert.ok(name in document.components.schemas, name);
  }
  const ids = [...text.matchAll(/"operationId":"([^"]+)"/g)].map(([, id]) => id);
  assert.equal(new Set(ids).size, ids.length);
  assert.equal(ids.length, apiRoutes.length);
  for (const { path, method } of apiRoutes) {
    const parameters: { name: string; in: string; description?: string }[] =
      document.paths[path][method.toLowerCase()].parameters;
    const named = parameters.filter((one) => one.in === "path").map(({ name }) => name);
    const inPath = [...path.matchAll(/\{([a-zA-Z]+)\}/g)].map(([, name]) => name);
    assert.deepEqual(named, inPath, `${method} ${path}`);
    for (const { name, description } of parameters) assert.ok(description, `${path} ${name}`);
  }
});

test("a public route has no access to data, and no route is declared twice", async () => {
  await using api = await makeApi();
  const open = route({
    method: "GET",
    url: "/v1/open",
    kind: "admin",
    access: "public",
    mutates: false,
    schema: { summary: "", response: {} },
    handler: async ({ context, service }) => jsonResponse(await service.cluster.status(context)),
  });
  const server = new ApiServer({ ...api.setup, routes: [open] });
  const headers = { authorization: api.bearer() };
  const response = await server.app.inject({ url: "/v1/open", headers });
  assert.equal(problemOf(response).code, "UNAUTHENTICATED");
  await server.close();
  assert.throws(() => new ApiServer({ ...api.setup, routes: [open, open] }), /already declared/);
});

test("no property has a default, which openapi-typescript would make required", () => {
  assert.doesNotMatch(JSON.stringify(document.components.schemas), /"default":/);
});

/** The headers that every response has, or that only HTTP itself, caches and browsers read. */
const UNDECLARED = [
  ...["x-kv-node", "x-request-id", "date", "connection", "transfer-encoding"],
  ...["content-type", "content-length", "cache-control", "x-content-type-options"],
];

function assertHeaders(declared: { headers?: object }, sent: object, name: string): void {
  const expected = Object.keys(declared.headers ?? {}).map((one) => one.toLowerCase());
  const actual = Object.keys(sent).filter((one) => !UNDECLARED.includes(one));
  assert.deepEqual(actual.sort(), expected.sort(), name);
}

test("routes send exactly the headers that they declare", async () => {
  for (const { method, url, path, name, access, schema } of apiRoutes) {
    if (access === "public") continue;
    await using api = await makeApi();
    await api.send({ method: "PUT", url: "/v1/kv/app/a?ttl=60000", payload: "x" });
    const { request } = sampleOf({ method, url: url.replace(":key", "{key}") });
    const target = new URL(String(request.url), "http://node");
    // These parameters bring out the optional headers.
    for (const [parameter, value] of Object.entries({ consistency: "stale", ttl: "60000" })) {
      if (parameter in schema.querystring.properties) target.searchParams.set(parameter, value);
    }
    const response = await api.send({ ...request, url: target.href, payloadAsStream: true });
    response.raw.res.destroy();
    const declared = document.paths[path][method.toLowerCase()].responses[response.statusCode];
    // Some samples fail here, as they need other members, shards or an archive.
    if (declared === undefined) assert.equal(schema.responseHeaders, undefined, name);
    else assertHeaders(declared, response.headers, name);
  }
});

test("errors have exactly the headers that are declared for them", () => {
  const sent = (Object.keys(errorTable) as ErrorCode[]).flatMap((code) => {
    const { headers } = problemResponse(new ApiError(code, "", { revision: 1, age: 0 }), "", null);
    return headers.filter((_, i) => i % 2 === 0).map((name) => [name, code]);
  });
  assertHeaders(document.components.responses.Error, Object.fromEntries(sent), "errors");
});
