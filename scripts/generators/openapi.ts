/**
 * Generates docs/reference/openapi.yaml from the routes' schemas, with `@fastify/swagger`. Nodes
 * don't ship that package.
 */
import { STATUS_CODES } from "node:http";
import swagger from "@fastify/swagger";
import { errorTable, PROBLEM_MEDIA_TYPE, problemSchema } from "@kvcluster/protocol";
import fastify, { type FastifyInstance, type FastifySchema } from "fastify";
import { stringify } from "yaml";
import { apiRoutes, type Route } from "../../node/src/api/http/index.ts";
import { version } from "../../node/src/server/version.ts";
import type { Generator } from "../generator.ts";

const ORIGIN = "# Made by scripts/generators/openapi.ts from node/src/api/http. Do not edit.\n";

interface Schema {
  readonly title?: string;
  readonly description?: string;
  /** The definitions of a recursive schema. One of them is named after the schema's title. */
  readonly $defs?: Readonly<Record<string, object>>;
}

/** Registers a schema that has a title as a component, and returns a reference to it. */
function share(app: FastifyInstance, schema: Schema): object {
  const { title, $defs } = schema;
  if (title === undefined) return schema;
  for (const [$id, part] of Object.entries($defs ?? { [title]: schema })) {
    if (app.getSchema($id) === undefined) app.addSchema({ ...part, $id });
  }
  return { $ref: title };
}

/** Derives an operation ID: `GET /v1/cluster/members/{id}` → `getV1ClusterMembersId`. */
function operationId({ method, path }: Route): string {
  const words = path.split(/[^a-zA-Z0-9]+/).filter((word) => word !== "");
  const capitalized = words.map((word) => word.charAt(0).toUpperCase() + word.slice(1));
  return method.toLowerCase() + capitalized.join("");
}

function permissionOf({ access }: Route): string {
  if (access === "token") return "Requires a token with any grant.";
  return access === "readOrWrite"
    ? "Requires `read` on the keys it reads and `write` on those it changes, in both branches."
    : `Requires the verb \`${access}\`.`;
}

function operationOf(app: FastifyInstance, route: Route): FastifySchema {
  const { body, response } = route.schema;
  const responses = Object.entries<Schema>(response).map(([status, schema]) => [
    status,
    { description: schema.description ?? STATUS_CODES[status], ...share(app, schema) },
  ]);
  return {
    ...route.schema,
    operationId: operationId(route),
    ...(route.access === "public" ? { security: [] } : { description: permissionOf(route) }),
    ...(body === undefined ? {} : { body: share(app, body) }),
    ...(route.bodyType === "value" ? { consumes: ["application/octet-stream"] } : {}),
    response: {
      ...Object.fromEntries(responses),
      default: {
        description: "A problem document (RFC 9457)",
        content: { [PROBLEM_MEDIA_TYPE]: { schema: { $ref: "Problem" } } },
      },
    },
  };
}

/** The OpenAPI 3.1 document of the HTTP API. */
export async function describeApi(): Promise<object> {
  await using app = fastify({ exposeHeadRoutes: false });
  // This fastify instance serves no requests, so its schema compilers are stubs.
  app.setValidatorCompiler(() => () => true).setSerializerCompiler(() => JSON.stringify);
  await app.register(swagger, {
    exposeHeadRoutes: true,
    convertConstToEnum: false,
    refResolver: { buildLocalReference: (schema) => String(schema["$id"]) },
    openapi: {
      openapi: "3.1.0",
      info: {
        title: "KVCluster",
        version,
        description: "A strongly consistent, encrypted, Raft-replicated key-value store.",
        license: { name: "Apache-2.0", identifier: "Apache-2.0" },
      },
      servers: [{ url: "/" }],
      security: [{ token: [] }],
      components: {
        securitySchemes: { token: { type: "http", scheme: "bearer", bearerFormat: "JWT" } },
      },
    },
  });
  const codes = Object.entries(errorTable).map(([code, { status }]) => `\`${code}\` ${status}`);
  share(app, { ...problemSchema, description: `Codes: ${codes.join(", ")}` });
  for (const route of apiRoutes) {
    const { method, url } = route;
    app.route({ method, url, schema: operationOf(app, route), handler: () => undefined });
  }
  await app.ready();
  return app.swagger();
}

export const generator: Generator = {
  name: "openapi",
  generate: async () => {
    const text = stringify(await describeApi(), { lineWidth: 100, aliasDuplicateObjects: false });
    return [{ path: "docs/reference/openapi.yaml", content: ORIGIN + text }];
  },
};
