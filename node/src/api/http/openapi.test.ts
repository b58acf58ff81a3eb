import assert from "node:assert/strict";
import { test } from "node:test";
import { Validator } from "@seriousme/openapi-schema-validator";
import { describeApi } from "../../../../scripts/generators/openapi.ts";
import { makeApi, problemOf } from "../../../testing/api/http/api.ts";
import { apiRoutes } from "./create.ts";
import { ApiServer } from "./http-server.ts";
import { jsonResponse, route } from "./route.ts";

const document = JSON.parse(JSON.stringify(await describeApi()));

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
