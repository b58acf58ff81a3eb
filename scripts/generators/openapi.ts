/** Generates docs/reference/openapi.yaml from the routes' schemas. */
import { STATUS_CODES } from "node:http";
import { errorTable, PROBLEM_MEDIA_TYPE, problemSchema } from "@kvcluster/protocol";
import { stringify } from "yaml";
import { apiRoutes, type Route } from "../../node/src/api/http/index.ts";
import { errorHeaders, responseHeaders } from "../../node/src/api/http/response/headers.ts";
import { version } from "../../node/src/server/version.ts";
import type { Generator } from "../generator.ts";
import {
  type Components,
  capitalize,
  convert,
  mapValues,
  type Schema,
} from "../openapi-schemas.ts";

const ORIGIN = "# Made by scripts/generators/openapi.ts from node/src/api/http. Do not edit.\n";

interface ResponseSchema extends Schema {
  /** The schemas by media type, if the response isn't JSON. */
  readonly content?: Readonly<Record<string, { readonly schema: Schema }>>;
}

/** Derives an operation ID: `GET /v1/cluster/members/{id}` → `getV1ClusterMembersId`. */
function operationId({ method, path }: Route): string {
  const words = path.split(/[^a-zA-Z0-9]+/).map(capitalize);
  // Release 0.1.0 had this suffix, and generated clients take their names from the ID.
  return method.toLowerCase() + words.join("") + (method === "HEAD" ? "-head" : "");
}

function permissionOf({ access }: Route): string {
  if (access === "token") return "Requires a token with any grant.";
  return access === "readOrWrite"
    ? "Requires `read` on the keys it reads and `write` on those it changes, in both branches."
    : `Requires the verb \`${access}\`.`;
}

function parametersOf({ schema }: Route, schemas: Components): object[] {
  const places = { query: schema.querystring, path: schema.params, header: schema.headers };
  return Object.entries(places).flatMap(([place, fields]) =>
    // Generators take `format: binary` for a file, which they send in base64 or not at all.
    Object.entries<Schema>(fields?.properties ?? {}).map(
      ([name, { description, format, ...rest }]) => ({
        name,
        in: place,
        required: place === "path",
        description,
        schema: convert(rest, schemas),
      }),
    ),
  );
}

function requestBodyOf(
  { schema, bodyType, emptyBody }: Route,
  schemas: Components,
): object | undefined {
  if (schema.body === undefined) return undefined;
  const type = bodyType === "value" ? "application/octet-stream" : "application/json";
  const content = { [type]: { schema: convert(schema.body, schemas) } };
  return { required: emptyBody === undefined, content };
}

function headersOf(names: readonly string[]): object {
  return Object.fromEntries(names.map((name) => [name, { $ref: `#/components/headers/${name}` }]));
}

function contentOf(response: ResponseSchema, schemas: Components): object | undefined {
  if (response.type === "null") return undefined;
  const content = response.content ?? { "application/json": { schema: response } };
  return mapValues(content, ({ schema }) => ({ schema: convert(schema, schemas) }));
}

function responsesOf({ method, schema }: Route, schemas: Components): object {
  const responses = Object.entries<ResponseSchema>(schema.response).map(([status, response]) => [
    status,
    {
      description: response.description ?? STATUS_CODES[status],
      headers: schema.responseHeaders && headersOf(schema.responseHeaders),
      content: contentOf(response, schemas),
    },
  ]);
  const bodiless = { description: "An error, without a body", headers: headersOf(errorHeaders) };
  return {
    ...Object.fromEntries(responses),
    ...(method === "HEAD" ? { "4XX": bodiless, "5XX": bodiless } : {}),
    // ogen returns problems as Go errors only if all operations have the same default.
    default: { $ref: "#/components/responses/Error" },
  };
}

function operationOf(route: Route, schemas: Components): object {
  return {
    operationId: operationId(route),
    summary: route.schema.summary,
    ...(route.access === "public" ? { security: [] } : { description: permissionOf(route) }),
    parameters: parametersOf(route, schemas),
    requestBody: requestBodyOf(route, schemas),
    responses: responsesOf(route, schemas),
  };
}

/** The OpenAPI 3.1 document of the HTTP API. */
export function describeApi(): object {
  const schemas: Components = {};
  const codes = Object.entries(errorTable).map(([code, { status }]) => `\`${code}\` ${status}`);
  const problem = convert({ ...problemSchema, description: `Codes: ${codes.join(", ")}` }, schemas);
  const paths: Record<string, object> = {};
  for (const route of apiRoutes) {
    const { path, method } = route;
    paths[path] = { ...paths[path], [method.toLowerCase()]: operationOf(route, schemas) };
  }
  return {
    openapi: "3.1.0",
    info: {
      title: "KVCluster",
      version,
      description:
        "A strongly consistent, encrypted, Raft-replicated key-value store. " +
        "Every response also has the headers X-KV-Node and X-Request-Id.",
      license: { name: "Apache-2.0", identifier: "Apache-2.0" },
    },
    servers: [{ url: "/" }],
    security: [{ token: [] }],
    paths,
    components: {
      securitySchemes: { token: { type: "http", scheme: "bearer", bearerFormat: "JWT" } },
      headers: mapValues(responseHeaders, ([type, description]) => ({
        description,
        schema: convert({ type }, schemas),
      })),
      responses: {
        Error: {
          description: "A problem document (RFC 9457)",
          headers: headersOf(errorHeaders),
          content: { [PROBLEM_MEDIA_TYPE]: { schema: problem } },
        },
      },
      schemas,
    },
  };
}

export const generator: Generator = {
  name: "openapi",
  generate: async () => {
    const text = stringify(describeApi(), { lineWidth: 100, aliasDuplicateObjects: false });
    return [{ path: "docs/reference/openapi.yaml", content: ORIGIN + text }];
  },
};
